"""The peak of a node's resident memory, as the kernel reports it, stays within --memory-bytes."""

import contextlib
import itertools
import resource
import ssl
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.authority import Authority
from harness.resident import LIMIT, LIMIT_FLAGS, MIB, peak, pipeline, resident
from harness.rukun_cluster import Cluster, RpcError, wait_until

pytestmark = pytest.mark.embedded("the data is in Redis")


@pytest.mark.full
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
        assert rpc.call("queue.consume", topic="other", wait_ms=1000)["message"] == 1
        assert rpc.call("lock.acquire", resource="free", owner="me", wait_ms=1000)["fence"]
        assert rpc.call("queue.consume", topic="empty", wait_ms=10)["message"] is None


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


def put(key, size=20_000):
    return "cache.put", {"cache": "c", "key": str(key), "value": b"x" * size}


@pytest.mark.full
def test_a_restart_does_not_add_up_the_peaks_of_the_groups():
    """The topics are large one after the other, but their groups replay at the same time."""
    with Cluster(size=1, flags=LIMIT_FLAGS) as cluster:
        node = cluster.wait_ready()["n1"]
        with node.connect() as rpc:
            rpc.call("cache.configure", cache="c", policy="none", bytes_max=1 << 30)
            pipeline(rpc, map(put, range(2800)), window=50)  # allows a long log
            assert node.get("/snapshot", timeout=60).status == 200
            for topic in map(str, range(14)):
                for _ in range(9):
                    rpc.call("queue.publish", topic=topic, data=b"x" * 1_000_000)
                rpc.call("queue.purge", topic=topic)
        node.kill()
        node.start()
        cluster.wait_ready()
        print("peak", peak(node) * 100 // LIMIT, "%")
        assert peak(node) < LIMIT


@pytest.mark.full
def test_a_backup_of_a_full_node_whose_values_are_being_replaced():
    with Cluster(size=1, flags=[*LIMIT_FLAGS, "--groups", "1"]) as cluster:
        node = cluster.wait_ready()["n1"]
        with node.connect() as rpc, ThreadPoolExecutor() as pool:
            rpc.call("cache.configure", cache="c", policy="none", bytes_max=1 << 30)
            locks = (("lock.acquire", {"resource": f"{n:0400}", "owner": f"{n:0200}",
                                       "lease_ms": 600_000}) for n in itertools.count())
            for calls in map(put, itertools.count()), locks:
                with pytest.raises(RpcError, match="memory"):
                    pipeline(rpc, calls, window=50)
            before = peak(node)
            # Only replacements are accepted now, and the last window of the fill can have gaps.
            count = rpc.call("cache.stats", cache="c")["entries"] - 50
            backup = pool.submit(node.get, "/snapshot", timeout=120)
            keys = (n * 7919 % count for n in itertools.count())
            while not backup.done():
                pipeline(rpc, map(put, itertools.islice(keys, 50)))
            assert backup.result().status == 200
        print("peak", before * 100 // LIMIT, "% before and", peak(node) * 100 // LIMIT, "% after")
        assert peak(node) < LIMIT
