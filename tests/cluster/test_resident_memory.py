"""The peak of a node's resident memory, as the kernel reports it, stays within --memory-bytes."""

import pytest
from harness.resident import LIMIT, LIMIT_FLAGS, MIB, peak, pipeline, resident
from harness.rukun_cluster import Cluster

pytestmark = pytest.mark.embedded("the data is in Redis")


def test_cache_values_that_grow():
    """Small messages that stay are allocated between the values that are evicted."""
    def traffic(size):
        for n in range(80 * MIB // (size + 300)):
            yield "cache.put", {"key": f"{size}-{n}", "value": b"x" * size}
            if n % 5 == 0:
                yield "queue.publish", {"topic": "t", "data": b"x" * 100, "delay_ms": 3600_000}

    with Cluster(size=1, flags=LIMIT_FLAGS) as cluster:
        node = cluster.wait_ready()["n1"]
        with node.connect() as rpc:
            for size in (2000, 20_000, 300_000):
                pipeline(rpc, traffic(size), window=min(500, MIB // size))
            assert peak(node) < LIMIT
            assert rpc.call("cache.stats")["bytes"] > LIMIT / 3, "fragments displace the cache"
        assert abs(resident(node) - node.metric("rukun_memory_used_bytes")) < LIMIT / 6
