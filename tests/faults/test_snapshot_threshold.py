"""The log that a restart replays stays about as large as the last snapshot."""

import pytest
from harness.rukun_cluster import Cluster, wait_until

MIB = 1 << 20


def put(node, first, count):
    with node.connect() as rpc:
        for number in range(first, first + count):
            rpc.call("cache.put", key=f"k{number}", value=bytes([number]) * (MIB // 2))


def snapshot_mib(node):
    """Of the data group's smallest snapshot. The node deletes it once a newer one is in use."""
    try:
        sizes = [path.stat().st_size for path in node.data.glob("snap/00001-*.snap")]
    except FileNotFoundError:
        return 0
    return min(sizes, default=0) // MIB


@pytest.mark.embedded("Redis holds the entries")
def test_a_growing_state_is_saved_each_time_it_doubles():
    with Cluster(size=1, flags=["--groups", "1"]) as cluster:
        node = cluster.wait_ready()["n1"]
        assert node.post("/cache/configure", {"bytes_max": 256 * MIB}).status == 200
        # A snapshot can start late and include later entries, so each round waits for its own.
        for first, count, mib in (0, 34, 16), (34, 36, 32), (70, 74, 64):
            put(node, first, count)
            wait_until(lambda mib=mib: snapshot_mib(node) >= mib)
        assert node.metric("rukun_snapshots_total") <= 6

        # After a restart, the threshold still comes from that snapshot and not from the minimum.
        node.restart()
        cluster.wait_ready()
        put(node, 144, 40)
        assert node.metric("rukun_snapshots_total") == 0
