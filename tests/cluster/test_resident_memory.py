"""The peak of a node's resident memory, as the kernel reports it, stays within --memory-bytes."""

import contextlib
import resource
import ssl

import pytest
from harness.authority import Authority
from harness.resident import LIMIT, LIMIT_FLAGS, MIB, peak, pipeline, resident
from harness.rukun_cluster import Cluster, RpcError, wait_until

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


def fill_cache(rpc):
    puts = (("cache.put", {"key": f"k{n}", "value": b"x" * 20_000}) for n in range(5000))
    pipeline(rpc, puts, window=50)


def check_publishes(rpc):
    def is_accepted():
        with contextlib.suppress(RpcError):
            return rpc.call("queue.publish", topic="other", data=1)
        return False

    wait_until(is_accepted, 30, "a publish is accepted")


@pytest.mark.full
def test_long_polls_on_few_connections():
    with Cluster(size=1, flags=LIMIT_FLAGS) as cluster, contextlib.ExitStack() as stack:
        node = cluster.wait_ready()["n1"]
        rpc = stack.enter_context(node.connect())
        fill_cache(rpc)
        rejections = []
        for _ in range(100):
            poller = stack.enter_context(node.connect())
            for n in range(1000):
                poller.send("queue.consume", topic=f"t{n}", wait_ms=300_000)
            last = poller.send("queue.stats", topic="t0")
            while (response := poller.receive())[1] != last:
                rejections.append(response[2])
        assert peak(node) < LIMIT
        assert rejections and all(problem["code"] == "busy" for problem in rejections)
        check_publishes(rpc)


@pytest.mark.slow
def test_long_polls_on_thousands_of_tls_connections(tmp_path):
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if most < 8192:
        pytest.skip("needs 8,192 file descriptors")
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    authority = Authority(tmp_path / "ca")
    cluster = Cluster(size=1, flags=LIMIT_FLAGS, start=False)
    with cluster, contextlib.ExitStack() as stack:
        node = cluster["n1"]
        node.extra = authority.node("n1").flags
        node.context = ssl.create_default_context(cafile=str(authority.ca))
        cluster.start()
        rpc = stack.enter_context(cluster.wait_ready()["n1"].connect())
        fill_cache(rpc)
        count = 0
        with contextlib.ExitStack() as pollers:
            for _ in range(5000):
                with contextlib.suppress(OSError):
                    pollers.enter_context(node.connect()).send("queue.consume", topic="t",
                                                               wait_ms=300_000)
                    count += 1
            print(count, "connections; peak", peak(node) * 100 // LIMIT, "%")
            assert peak(node) < LIMIT
            assert count > 2000 and "for lack of memory" in node.log_text()
            check_publishes(rpc)
        wait_until(node.is_ready, 30, "connections are accepted again")
