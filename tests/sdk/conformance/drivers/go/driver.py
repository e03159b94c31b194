"""The driver for the Go SDK. If GOFLAGS has -race, a data race ends it and fails the scenario."""

import pathlib
import subprocess

PROTOCOL = "rpc"
LACKS = {"near": "the Go SDK has no near cache", "empty_fill": "nil is a value",
         "zero_options": "0 in an option struct means unset"}
OFFERS = {"shutdown_timeout", "declarations", "cancel_with_job", "bad_options", "panics",
          "timed_polls"}


def build(directory: pathlib.Path) -> tuple[list[str], dict[str, str]]:
    program = str(directory / "driver")
    subprocess.run(["go", "build", "-tags=rukun_stretch", "-buildvcs=false", "-o", program],
                   cwd=pathlib.Path(__file__).parent, check=True)
    return [program], {"GORACE": "halt_on_error=1 atexit_sleep_ms=0"}
