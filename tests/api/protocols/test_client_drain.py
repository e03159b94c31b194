"""Runs tests/sdk/client/drain.c, also under sanitizers."""

import subprocess
from collections.abc import Callable

import pytest
from harness.rukun_cluster import BUILD, SLOW, Cluster


@pytest.mark.sanitize
def test_a_drain_and_a_fill(fresh: Callable[..., Cluster]) -> None:
    node = fresh(size=1).wait_ready()["n1"]
    done = subprocess.run([BUILD / "tests/sdk/client/client_drain", node.rpc], text=True,
                          capture_output=True, timeout=60 * SLOW)
    assert (done.returncode, done.stderr) == (0, "")
