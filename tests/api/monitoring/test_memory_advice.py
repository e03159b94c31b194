"""A node whose data needs more memory than it has says which limit works."""

import re
import shutil

import pytest
from harness.resident import MIB, peak, pipeline
from harness.rukun_cluster import Cluster

pytestmark = [pytest.mark.embedded("the data is in Redis"),
              pytest.mark.skipif(not shutil.which("prlimit"), reason="no prlimit")]

DATA_MIB = 200


def restart(node, prefix, limit_mib):
    """Returns a function that reads the log of this start."""
    size = len(node.log_text())
    node.prefix, node.extra = prefix, ["--memory-bytes", f"{limit_mib}MiB"]
    node.start()
    return lambda: node.log_text()[size:]


def advised_mib(text, message):
    found = re.search(message + r".*about --memory-bytes=(\d+)MiB", text)
    assert found, text
    return int(found[1])


@pytest.mark.full
@pytest.mark.parametrize("source, fatal, warning", [
    ("log", "fatal error.*to replay the log", "replaying the log needs more memory"),
    ("snapshots", "out of memory while loading the snapshots", "snapshots need more memory")])
def test_the_advised_limit_works(source, fatal, warning):
    with Cluster(size=1, flags=["--snapshot-threshold-bytes", "1GiB"]) as cluster:
        node = cluster.wait_ready()["n1"]
        with node.connect() as rpc:
            rpc.call("cache.configure", cache="c", policy="none", bytes_max=1 << 30)
            pipeline(rpc, (("cache.put", {"cache": "c", "key": f"k{n}", "value": b"x" * 10_000})
                           for n in range(DATA_MIB * MIB // 10_000)), window=100)
        if source == "snapshots":
            assert node.get("/snapshot", timeout=120).status == 200
        node.stop()

        # A container gives no error before it kills the node, so a warning comes first.
        log = restart(node, [], 128)
        cluster.wait_ready()
        assert DATA_MIB < advised_mib(log(), warning) < 4 * DATA_MIB
        assert peak(node) < advised_mib(log(), warning) * MIB
        node.kill()

        log = restart(node, ["prlimit", f"--as={160 * MIB}"], 128)
        node.wait_exit(1, 70)
        limit = advised_mib(log(), fatal)
        assert limit < 4 * DATA_MIB

        restart(node, ["prlimit", f"--as={limit * MIB}"], limit)
        cluster.wait_ready()
        assert node.post("/queue/publish", {"topic": "t", "data": 1}).status == 200
