"""Clients of a node that is removed from the cluster move on to another node."""

import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import rukun
from harness.engine_markers import needs_events
from harness.rukun_cluster import SLOW, RpcError, wait_until
from api.protocols.test_event_stream import Stream


def remove_n3(cluster):
    assert cluster["n1"].post("/cluster/remove", {"name": "n3"}).status == 200
    wait_until(lambda: cluster["n3"].raft()["state"] == "removed", what="n3 is removed")


def test_waiting_requests_get_a_retryable_error(fresh):
    cluster = fresh().wait_ready()
    node = cluster["n3"]
    assert node.post("/lock/acquire", {"resource": "r", "owner": "a"}).status == 200
    assert node.post("/cache/get", {"key": "k", "fill_ms": 60000})["fill_token"]
    with node.connect() as rpc:
        waits = [rpc.send("lock.acquire", resource="r", owner="b", wait_ms=120000),
                 rpc.send("cache.get", key="k", fill_ms=60000, wait_ms=60000),
                 *(rpc.send("queue.consume", topic=f"t{n}", wait_ms=120000) for n in range(6))]
        wait_until(lambda: cluster["n1"].post("/lock/info", {"resource": "r"})["waiters"])
        remove_n3(cluster)
        for number in waits:
            try:
                # A new leader does not know who fills the key, and gives out another token.
                assert rpc.wait(number).get("fill_token")
            except RpcError as error:
                assert error.problem["retryable"] and "removed" in error.problem["detail"]
    for path, fields in [("/queue/publish", {"topic": "t0", "data": 1}),
                         ("/cache/get", {"keys": ["a", "b", "c"]}),
                         ("/lock/acquire", {"resource": "s", "owner": "a"})]:
        answer = node.post(path, fields)
        assert (answer.status, answer["outcome"]) == (503, "not_done"), answer
    for n in range(6):
        assert cluster["n1"].post("/queue/publish", {"topic": f"t{n}", "data": 1}).status == 200
        assert cluster["n2"].post("/queue/consume", {"topic": f"t{n}"})["message"] is not None


@needs_events
def test_event_streams_are_closed(fresh):
    cluster = fresh().wait_ready()
    node = cluster["n3"]
    with Stream(node, "cache=default") as stream, node.connect() as rpc:
        rpc.call("events", caches=["default"])
        remove_n3(cluster)
        with pytest.raises(ConnectionError):
            rpc.receive()
        assert len([line for line, _ in zip(stream.answer, range(30))]) < 30
    assert node.get("/events?cache=default").status == 503


def test_the_client_library_uses_another_node(fresh):
    cluster = fresh().wait_ready()
    keys, is_over, counts = [f"k{n}" for n in range(20)], threading.Event(), [0, 0, 0]

    def repeat(which, call):
        while not is_over.wait(0.005):
            call()
            counts[which] += 1

    client = rukun.Client(cluster["n3"].rpc, deadline=8 * SLOW)
    with client, ThreadPoolExecutor(5) as pool:
        cache = client.cache("c")
        calls = [cache.invalidate, lambda: cache.get_many(keys), lambda: cache.put("k1", 1)]
        work = [pool.submit(repeat, which, call) for which, call in enumerate(calls)]
        try:
            cluster["n1"].post("/cluster/transfer", {"to": "n3"})
            assert cluster["n1"].post("/lock/acquire", {"resource": "r", "owner": "a"})["granted"]
            lock = pool.submit(client.call, "lock.acquire", resource="r", owner="b", wait_ms=60000)
            job = pool.submit(client.queue("t").take, wait=60)
            wait_until(lambda: cluster["n1"].post("/lock/info", {"resource": "r"})["waiters"])
            remove_n3(cluster)
            before = list(counts)
            wait_until(lambda: all(now > old + 20 or thread.done()
                                   for now, old, thread in zip(counts, before, work)))
        finally:
            is_over.set()
        for thread in work:
            thread.result()
        assert cluster["n1"].post("/lock/release", {"resource": "r", "owner": "a"}).status == 200
        assert cluster["n1"].post("/queue/publish", {"topic": "t", "data": 7}).status == 200
        assert lock.result(20 * SLOW)["granted"]
        assert [message.data for message in job.result(20 * SLOW)] == [7]
