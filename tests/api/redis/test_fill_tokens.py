"""A fill token belongs to the read that took it, also if the response of Redis is lost."""

import contextlib
import threading
from collections.abc import Iterator
from typing import NamedTuple

import pytest
from api.redis.test_fill_waits import FILL, GET_REPLY
from harness.redis_server import Redis, Tap, wait_until
from harness.rukun_cluster import Cluster, Node, RpcError

pytestmark = pytest.mark.sanitize
TOKENS = "cache:{k}:fill"
RELEASE = b"HDEL',KEYS[2],'until','reader'"  # of cache_release.lua


class World(NamedTuple):
    redis: Redis
    tap: Tap
    node: Node


@pytest.fixture
def world(redis: Redis) -> Iterator[World]:
    with Tap(redis) as tap, Cluster(1, ["--engine", "redis", "--redis-url", tap.url()]) as nodes:
        yield World(redis, tap, nodes.wait_ready()["n1"])


@contextlib.contextmanager
def reply_held(world: World) -> Iterator[threading.Event]:
    """Holds the responses to reads, also to one that the node resends after a stall of the machine.
    The event is set when Redis has sent the first."""
    is_held, may_pass = threading.Event(), threading.Event()

    def hold(reply: bytes) -> None:
        if GET_REPLY in reply and not may_pass.is_set():
            is_held.set()
            may_pass.wait(60)
    world.tap.before_reply = hold
    try:
        yield is_held
    finally:
        may_pass.set()


def wait_for_token(world: World) -> None:
    wait_until(lambda: world.redis("HEXISTS", TOKENS, "reader"), what="the read takes the token")


def lose_connection(world: World) -> None:
    """The next connection's responses pass."""
    sockets, world.tap.before_reply = world.tap.sockets[1:], lambda reply: None
    for one in sockets:
        with contextlib.suppress(OSError):
            one.shutdown(2)


@pytest.mark.parametrize("is_full", [False, True], ids=["free", "full"])
def test_a_resent_read_gets_the_same_token(world: World, is_full: bool) -> None:
    with world.node.connect() as rpc, reply_held(world) as is_held:
        sent = rpc.send("cache.get", **FILL)
        assert is_held.wait(20)
        wait_for_token(world)
        issued = world.redis("HGET", TOKENS, "last")
        world.redis("CONFIG", "SET", "maxmemory", int(is_full))
        lose_connection(world)
        token = rpc.wait(sent)["fill_token"]
        assert world.redis("HGET", TOKENS, "last") == issued
        assert "fill_token" not in rpc.call("cache.get", key="k", fill_ms=600_000)
        world.redis("CONFIG", "SET", "maxmemory", 0)
        rpc.call("cache.put", key="k", value=1, fill_token=token)


def test_a_resent_read_leaves_the_later_token_of_an_older_node(world: World) -> None:
    with world.node.connect() as rpc, reply_held(world) as is_held:
        sent = rpc.send("cache.get", key="k", fill_ms=600_000)
        assert is_held.wait(20)
        wait_for_token(world)
        world.redis("HINCRBY", TOKENS, "last", 1)  # such a node does not change `reader`
        lose_connection(world)
        assert "fill_token" not in rpc.wait(sent)


@pytest.mark.parametrize("is_full", [False, True], ids=["free", "full"])
@pytest.mark.parametrize("ending", ["deadline", "disconnect"])
def test_a_read_without_a_response_releases_its_token(world: World, ending: str,
                                                      is_full: bool) -> None:
    with reply_held(world) as is_held, world.node.connect() as rpc:
        sent = rpc.send("cache.get", key="k", fill_ms=600_000,
                        deadline_ms=1000 if ending == "deadline" else 60_000)
        assert is_held.wait(20)
        world.redis("CONFIG", "SET", "maxmemory", int(is_full))
        if ending == "deadline":
            with pytest.raises(RpcError, match="unavailable"):
                rpc.wait(sent)
        rpc.close()
        wait_until(lambda: world.redis("HEXISTS", TOKENS, "until") == 0, what="the release")
    assert world.redis("HEXISTS", TOKENS, "failures") == 0
    world.redis("CONFIG", "SET", "maxmemory", 0)
    with world.node.connect() as rpc:
        assert "fill_token" in rpc.call("cache.get", **FILL)


def test_a_read_that_got_no_token_releases_none(world: World) -> None:
    with world.node.connect() as filler:
        assert "fill_token" in filler.call("cache.get", **FILL)
        with reply_held(world) as is_held, world.node.connect() as rpc:
            rpc.send("cache.get", **FILL)
            assert is_held.wait(20)
            is_sent = threading.Event()
            world.tap.before = lambda data: RELEASE in data and is_sent.set()
            rpc.close()
        assert is_sent.wait(20)
        assert "fill_token" not in filler.call("cache.get", key="k", fill_ms=600_000)
