"""A connection that the node treats as bulk still gets every response, on either engine."""

import concurrent.futures
import threading

import pytest

from api.protocols.test_api_calls import unique

WAITERS, WAIT_MS = 100, 60_000


@pytest.fixture
def busy_lock(cluster):
    """Another client takes locks throughout, so the nodes limit bulk input."""
    is_done = threading.Event()

    def run(rpc):
        lock = {"resource": unique("busy"), "owner": "other"}
        while not is_done.is_set():
            assert rpc.call("lock.acquire", **lock)["granted"]
            assert rpc.call("lock.release", **lock)["released"]

    with cluster["n1"].connect() as rpc, concurrent.futures.ThreadPoolExecutor(1) as pool:
        result = pool.submit(run, rpc)
        yield
        is_done.set()
        result.result()


@pytest.mark.parametrize("name", ["n1", "n2"])
@pytest.mark.parametrize("count, size", [(1500, 100), (20, 300_000)])
def test_a_release_behind_waits_and_bulk_requests_is_served(cluster, busy_lock, name, count, size):
    lock, empty, full = unique("lock"), unique("empty"), unique("full")
    with cluster[name].connect() as rpc:
        assert rpc.call("lock.acquire", resource=lock, owner="writer", lease_ms=WAIT_MS)["granted"]
        readers = [rpc.send("lock.acquire", resource=lock, owner=f"reader-{number}", mode="shared",
                            wait_ms=WAIT_MS) for number in range(WAITERS)]
        consumers = [rpc.send("queue.consume", topic=empty, wait_ms=WAIT_MS)
                     for _ in range(WAITERS)]
        publishes = [rpc.send("queue.publish", topic=full, data=b"x" * size) for _ in range(count)]
        rpc.send("lock.release", resource=lock, owner="writer")
        rpc.send("queue.publish", topic=empty, messages=[{"data": "m"}] * WAITERS)
        assert all(rpc.wait(number)["granted"] for number in readers)
        assert all(rpc.wait(number)["message"] == "m" for number in consumers)
        assert len({rpc.wait(number)["id"] for number in publishes}) == count
        rpc.call("queue.purge", topic=full)
