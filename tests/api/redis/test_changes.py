"""Events with the redis engine: nodes hear of changes from Redis, and know when they may have
missed one."""

import pytest
from harness.redis_server import Cluster as RedisCluster
from harness.redis_server import Redis, Sentinels, wait_until

from harness.rukun_cluster import Cluster, Rpc, RpcError
from harness.stores import documented_rights


def on(url, size=3):
    return Cluster(size, flags=["--engine", "redis", "--redis-url", url])


@pytest.fixture(scope="module")
def store():
    with Redis() as redis:
        redis("ACL", "SETUSER", "rukun", *documented_rights())
        yield redis
        assert [entry[entry.index("object") + 1] for entry in redis("ACL", "LOG")] == []


@pytest.fixture(scope="module")
def nodes(store):
    with on(f"redis://rukun:secret@{store.address}?prefix=app:") as cluster:
        yield cluster.wait_ready()


def until(rpc, wanted):
    """The events up to the first one that is so, which is the last."""
    events = []
    while not events or not wanted(events[-1]):
        message = rpc.receive()
        if message[0] == 2:
            events.append(message[2][0])
    return events


def test_a_lost_connection_is_a_gap(nodes, store):
    """What Redis said meanwhile nobody hears again."""
    with Rpc(nodes["n1"].rpc) as rpc, Rpc(nodes["n2"].rpc) as caller:
        rpc.call("events", caches=["c"], stream=1)
        for number in range(3):
            caller.call("cache.put", cache="c", key="k", value=number)
            assert until(rpc, lambda event: event["kind"] == "cache.invalidated")[-1]["key"] == "k"
            store("CLIENT", "KILL", "TYPE", "pubsub")
            assert until(rpc, lambda event: event["kind"] == "gap")
            assert rpc.call("events.complete", stream=1)["position"]


def test_silence_is_not_taken_for_peace(nodes, store):
    """Whoever asks whether that was all hears nothing while Redis does not answer."""
    with Rpc(nodes["n1"].rpc) as rpc, Rpc(nodes["n2"].rpc) as caller:
        rpc.call("events", caches=["c"], stream=1)
        store("CLIENT", "PAUSE", 400, "ALL")
        put = caller.send("cache.put", cache="c", key="late", value=1)
        asked = rpc.send("events.complete", stream=1)
        keys = []
        while (message := rpc.receive())[:2] != [1, asked]:
            keys.append(message[2][0].get("key"))
        assert message[3]["age_us"] > 0
        assert caller.wait(put)["version"]
        if "late" not in keys:  # it came to Redis after the mark
            assert until(rpc, lambda event: event.get("key") == "late")


def test_topics_tell_of_messages(nodes):
    with Rpc(nodes["n1"].rpc) as rpc, Rpc(nodes["n2"].rpc) as caller:
        caller.call("queue.publish", topic="before", data=1)
        rpc.call("events", topics=["before", "now"], stream=1)
        assert until(rpc, lambda event: event.get("topic") == "before")
        caller.call("queue.publish", topic="now", data=1)
        assert until(rpc, lambda event: event.get("topic") == "now")


def test_a_life_that_began_anew_is_told(nodes):
    with Rpc(nodes["n1"].rpc) as rpc:
        rpc.call("events", caches=["c"], stream=1)
        version = rpc.call("cache.put", cache="c", key="t", value=1, ttl_ms=6_000_000)["version"]
        got = rpc.call("cache.get", cache="c", key="t")
        assert 5_000_000 < got["ttl_ms"] <= 6_000_000
        rpc.call("cache.touch", cache="c", key="t", ttl_ms=1000)
        events = until(rpc, lambda event: event.get("key") == "t" and not event["stored"])
        assert events[-1]["version"] == version
        assert int(events[-1]["position"].rsplit("=")[-1]) > version


@pytest.mark.slow
def test_a_failover_is_a_gap():
    with Sentinels() as group, on(group.url(), 1) as cluster:
        node = cluster.wait_ready()["n1"]
        with Rpc(node.rpc) as rpc:
            rpc.call("events", caches=["c"], stream=1)
            assert rpc.call("events.complete", stream=1)
            old = group.master()
            group.order_failover()
            group.wait_failover(old)
            assert until(rpc, lambda event: event["kind"] == "gap")


def test_what_is_not_told_is_refused_by_name(nodes):
    node = nodes["n1"]
    for query in ("lock=a", "session=s", "owner=o"):
        answer = node.get("/events?" + query)
        assert (answer.status, answer["code"]) == (501, "unsupported"), query
    with Rpc(node.rpc) as rpc, pytest.raises(RpcError):
        rpc.call("events", owner="o")


@pytest.mark.slow
def test_a_redis_cluster_is_no_source():
    with RedisCluster(replicas=0) as redis, on(redis.url(), 1) as cluster:
        answer = cluster.wait_ready()["n1"].get("/events?cache=a")
        assert answer.status == 501 and "Cluster" in answer["detail"]
        wait_until(lambda: cluster["n1"].metric("rukun_lru_live") == 1)
