"""A reader that waits for a fill gets its outcome, also if the notification is early or lost."""

import threading

import pytest
from api.redis.test_key_index import start
from harness.notifications import wait_sharded
from harness.redis_server import Redis, Tap, wait_until
from harness.rukun_cluster import Cluster, RpcError

pytestmark = pytest.mark.sanitize
#: The socket times out long before the token expires.
FILL = {"key": "k", "fill_ms": 600_000, "wait_ms": 600_000}
GET_REPLY = b"*9\r\n:"  # the array of cache_get.lua


@pytest.mark.parametrize("is_stored", [True, False], ids=["stored", "released"])
def test_a_notification_that_overtakes_the_reply(is_stored: bool) -> None:
    is_held, may_pass = threading.Event(), threading.Event()

    def hold(reply: bytes) -> None:
        if GET_REPLY in reply:
            is_held.set()
            may_pass.wait(20)

    with Redis() as redis, Tap(redis) as tap, \
            Cluster(2, ["--engine", "redis"], start=False) as nodes:
        nodes["n1"].extra = ["--redis-url", tap.url()]
        nodes["n2"].extra = ["--redis-url", redis.url()]
        nodes.start()
        node = nodes.wait_ready()["n1"]
        with node.connect() as reader, nodes["n2"].connect() as filler:
            token = filler.call("cache.get", **FILL)["fill_token"]
            wait_until(lambda: not reader.call("cache.get", key="marker")["found"] and
                       node.metric("rukun_lru_entries") == 1, what="n1 has a local copy")
            tap.before_reply = hold
            sent = reader.send("cache.get", **FILL)
            assert is_held.wait(20)
            if is_stored:
                filler.call("cache.put", key="k", value="made", fill_token=token)
            else:
                filler.call("cache.get", key="k", fill_token=token)
            filler.call("cache.put", key="marker", value=1)
            wait_until(lambda: node.metric("rukun_lru_entries") == 0, what="n1 is notified")
            may_pass.set()
            response = reader.wait(sent)
            assert response["value"] == "made" if is_stored else "fill_token" in response
            assert node.metric("rukun_lru_filling") == 0


@pytest.mark.nightly
@pytest.mark.parametrize("kind", ["single", "cluster"])
def test_a_value_that_is_stored_while_the_node_is_not_subscribed(kind: str) -> None:
    with start(kind) as world:
        node = world.nodes["n1"]
        if kind == "cluster":
            wait_sharded(world.servers, world.nodes)
        token = world.writer.call("cache.get", **FILL)["fill_token"]
        sent = world.rpc.send("cache.get", **FILL)
        wait_until(lambda: node.metric("rukun_lru_filling") == 1, what="the reader waits")
        world.allow("-subscribe", "-ssubscribe")
        for server in world.servers:
            server("CLIENT", "KILL", "TYPE", "pubsub")
        world.writer.call("cache.put", key="k", value="made", fill_token=token)
        world.allow("+subscribe", "+ssubscribe")
        assert world.rpc.wait(sent)["value"] == "made"


def test_a_rule_that_voids_the_fill_token() -> None:
    """An invalidation of many entries stores a rule, and announces only its prefix."""
    with start("single") as world:
        fill = {**FILL, "cache": "c", "key": "user/1"}
        world.writer.call("cache.get", **fill)
        sent = world.rpc.send("cache.get", **fill)
        wait_until(lambda: world.nodes["n1"].metric("rukun_lru_filling") == 1, what="it waits")
        assert world.store("DEL", "cache:c:{user/1}:fill") == 1
        world.store("PUBLISH", "cache:cluster",
                    '{"op":"clear","cache":"c","prefix":"user/","version":1}')
        assert "fill_token" in world.rpc.wait(sent)


@pytest.mark.nightly
def test_a_reader_that_wakes_after_a_reconnect_rejects_foreign_data() -> None:
    with Redis(aof=True) as own, Redis(aof=True) as other:
        with Cluster(1, ["--engine", "redis", "--redis-url", other.url()]) as nodes, \
                nodes.wait_ready()["n1"].connect() as rpc:
            rpc.call("cache.put", key="k", value="foreign")
        with Cluster(1, ["--engine", "redis", "--redis-url", own.url()]) as nodes, \
                nodes.wait_ready()["n1"].connect(timeout=60) as rpc:
            rpc.call("cache.get", **FILL)
            sent = rpc.send("cache.get", **FILL, deadline_ms=30_000)
            wait_until(lambda: nodes["n1"].metric("rukun_lru_filling") == 1, what="it waits")
            own.become(other)
            with pytest.raises(RpcError, match="unavailable: Redis contains the data of cluster"):
                rpc.wait(sent)
