"""The driver for the TypeScript SDK. An unhandled rejection ends it and fails the scenario."""

import pathlib
import subprocess

from harness.rukun_cluster import ROOT

PROTOCOL = "rpc"
LACKS = {"whole_floats": "JavaScript has one number type, so 1.0 is 1",
         "near": "the TypeScript SDK has no near cache",
         "empty_fill": "a function must return a value"}
OFFERS = {"shutdown_timeout", "declarations", "bad_options", "timed_polls",
          "deferred_iterators", "deferred_promises", "unawaited_calls", "write_order"}


def build(_: pathlib.Path) -> tuple[list[str], dict[str, str]]:
    """The output stays in the repository, where Node can resolve "rukun"."""
    subprocess.run([ROOT / "tests/sdk/build-typescript", pathlib.Path(__file__).parent], check=True)
    return ["node", "--require", str(pathlib.Path(__file__).with_name("stretch.js")),
            str(ROOT / "build/conformance-typescript/main.js")], {}
