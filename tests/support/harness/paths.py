"""The source tree and the build under test. RUKUN_BUILD selects another build directory."""

import os
import pathlib

TESTS = pathlib.Path(__file__).resolve().parents[2]
ROOT = TESTS.parent
BUILD = pathlib.Path(os.environ.get("RUKUN_BUILD", ROOT / "build" / "release"))
# Where nodes and Redis servers store their data. None is the usual temporary directory.
DATA = os.environ.get("RUKUN_TEST_DATA") or None


def script_environment() -> dict[str, str]:
    """The environment of a script that imports this package and the Python SDK."""
    return os.environ | {"PYTHONPATH": f"{TESTS}:{TESTS}/support:{BUILD}/bindings/python"}
