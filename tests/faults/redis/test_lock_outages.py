"""Sessions and leases outlast an outage of Redis, and large reads do not delay locks."""

import time
from collections.abc import Iterator

import pytest
import rukun
from harness.redis_server import Redis, wait_until
from harness.rukun_cluster import Cluster, Node

LEASE_MS = 4000


@pytest.fixture
def node(redis: Redis) -> Iterator[Node]:
    with Cluster(1, flags=["--engine", "redis", "--redis-url", redis.url()]) as nodes:
        yield nodes.wait_ready()["n1"]


def is_held(node: Node, resource: str) -> bool:
    return bool(node.post("/lock/check", {"resource": resource, "owner": "a"})["held"])


@pytest.mark.full
@pytest.mark.parametrize("fault, repair", [
    ("kill", "start"), pytest.param("pause", "resume", marks=pytest.mark.slow)])
def test_leases_and_sessions_pause_in_an_outage(redis: Redis, node: Node, fault: str,
                                                repair: str) -> None:
    with rukun.Client(node.rpc, session_ttl=LEASE_MS / 1000) as client, client.lock("sdk") as lock:
        for resource, more in (("leased", {}), ("limited", {"max_hold_ms": LEASE_MS})):
            fields = {"resource": resource, "owner": "a", "lease_ms": LEASE_MS, **more}
            assert node.post("/lock/acquire", fields).status == 200
        getattr(redis, fault)()
        time.sleep(LEASE_MS / 1000 + 0.5)
        getattr(redis, repair)()
        wait_until(lambda: not is_held(node, "limited"), what="max_hold_ms ends the hold")
        assert is_held(node, "leased")
        wait_until(lambda: not is_held(node, "leased"), what="the rest of the lease runs out")
        lock.check()


@pytest.mark.nightly
def test_a_broken_lock_is_reported_during_a_stall(redis: Redis, node: Node) -> None:
    with rukun.Client(node.rpc, session_ttl=LEASE_MS / 1000) as client, client.lock("kept") as kept:
        broken = client.lock("broken").acquire()
        assert node.post("/lock/break", {"resource": "broken"})["released"]
        redis.pause()
        with node.connect() as rpc:
            rpc.send("lock.acquire", resource="other", owner="b")  # its batch stays in flight
            wait_until(lambda: broken.state == "lost", LEASE_MS / 1000, "the loss is reported")
            time.sleep(LEASE_MS / 1000)
            kept.check()
        redis.resume()


@pytest.mark.nightly
def test_a_new_leader_lists_a_renewed_lock_during_a_stall(redis: Redis, node: Node) -> None:
    with node.connect() as rpc:
        session = rpc.call("session.open", ttl_ms=60_000)["session"]
        fields = {"session": session, "owner": "a"}
        rpc.call("lock.acquire", resource="kept", mode="shared", **fields)
        kept = rpc.call("lock.acquire", resource="kept", **fields)["fence"]
        broken = rpc.call("lock.acquire", resource="broken", **fields)["fence"]
    node.restart()
    wait_until(node.is_ready)
    with node.connect() as rpc:
        assert rpc.call("lock.break", resource="broken")["released"]
        redis.pause()
        rpc.send("lock.acquire", resource="other", owner="b")  # its batch stays in flight
        listed = wait_until(lambda: "last_fence" in (
            one := rpc.call("session.keepalive", session=session)) and one, 4, "locks are listed")
        redis.resume()
    assert listed["last_fence"] >= broken and listed["locks"] == [{"fence": kept}]


@pytest.mark.parametrize("read, fields", [("queue.peek", {"topic": "t", "limit": 1}),
                                          ("queue.consume", {"topic": "t"}),
                                          ("cache.get", {"key": "k"})])
def test_a_lock_overtakes_large_pipelined_reads(node: Node, read: str,
                                                fields: dict[str, object]) -> None:
    count, value = 30, "v" * 1_000_000
    with node.connect() as rpc:
        rpc.call("cache.put", key="k", value=value)
        for _ in range(count + 1 if read == "queue.consume" else 1):
            rpc.call("queue.publish", topic="t", data=value)
        rpc.call(read, **fields)
        node.pause()
        for _ in range(count):
            rpc.send(read, **fields)
        acquire = rpc.send("lock.acquire", resource="r", owner="a")
        node.resume()
        responses = [rpc.receive()[1:3] for _ in range(count + 1)]
    assert [error for _, error in responses] == [None] * (count + 1)
    assert [number for number, _ in responses].index(acquire) < 2 * count // 3
