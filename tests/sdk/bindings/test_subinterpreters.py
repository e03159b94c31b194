"""The SDK in sub-interpreters. tests/deploy/packages runs the same scenarios with every Python."""

import os
import subprocess
import sys

import pytest
import subinterpreters
from harness.paths import BUILD
from harness.rukun_cluster import Cluster


@pytest.fixture(scope="module")
def environment():
    with Cluster(size=1) as nodes:
        yield os.environ | {"PYTHONPATH": str(BUILD / "bindings/python"),
                            "RUKUN_ENDPOINTS": nodes.wait_ready().nodes[0].rpc}


@pytest.mark.parametrize("scenario", ["restarts", "exceptions", "threads", "shutdown", "lingering"])
def test_scenario(environment, scenario):
    done = subprocess.run([sys.executable, "-B", subinterpreters.__file__, scenario],
                          env=environment, capture_output=True, text=True)
    assert (done.stdout, done.returncode) == ("done\n", 0), done.stderr
    assert "Traceback" not in done.stderr
