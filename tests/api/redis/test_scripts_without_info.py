"""Redis Cloud allows INFO on a connection, but not in scripts. The memory rules still apply."""

import contextlib
import itertools
import threading
from collections.abc import Iterator
from typing import Any, NamedTuple

import pytest
from harness.redis_server import Redis, Tap, wait_until
from harness.rukun_cluster import Cluster, Node, Rpc, RpcError

pytestmark = pytest.mark.sanitize
MAXMEMORY = 16 << 20


class World(NamedTuple):
    redis: Redis
    tap: Tap
    node: Node
    rpc: Rpc

    def share(self) -> float:
        memory = self.redis("OWNI", "memory")
        return int(memory.split("used_memory:")[1].split()[0]) / MAXMEMORY

    def accepts(self, method: str, **fields: Any) -> bool:
        try:
            self.rpc.call(method, **fields)
        except RpcError as error:
            assert error.code == "full", error
            return False
        return True


def findings(node: Node) -> list[str]:
    return [one["level"] for one in node.get("/diagnosis?scope=node")["findings"]
            if "INFO in scripts" in one["what"]]


@pytest.fixture
def world() -> Iterator[World]:
    """Only a command that the node sends itself gets the name that Redis knows."""
    with Redis(maxmemory=MAXMEMORY, rename_command="INFO OWNI") as redis, Tap(redis) as tap:
        tap.edit = lambda data: data.replace(b"$4\r\nINFO\r\n", b"$4\r\nOWNI\r\n")
        with Cluster(1, ["--engine", "redis", "--redis-url", tap.url()]) as nodes, \
                nodes.wait_ready()["n1"].connect() as rpc:
            assert wait_until(lambda: findings(nodes["n1"])) == ["note"]
            yield World(redis, tap, nodes["n1"], rpc)


def test_caches_leave_the_last_tenth_to_queues(world: World) -> None:
    world.rpc.call("queue.publish", topic="t", data=1)
    keys = (f"page/{number}" for number in itertools.count())
    stored = list(itertools.takewhile(
        lambda key: world.accepts("cache.put", key=key, value="v" * 30_000), keys))
    assert 0.8 < world.share() < 0.93
    assert all(world.accepts("queue.publish", topic="t", data="m" * 2000) for _ in range(200))
    world.rpc.call("cache.delete", keys=stored[:200])
    wait_until(lambda: world.accepts("cache.put", key="again", value="v" * 30_000))


def test_a_burst_of_overwrites_does_not_count_as_a_full_redis(world: World) -> None:
    """The node sends all the values before its next reading. Only a larger value is checked."""
    may_pass, count, sizes = threading.Event(), 24, []
    world.redis("SETRANGE", "other", MAXMEMORY // 3, "x")
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(world.node.connect()) for _ in range(count)]
        assert world.accepts("cache.put", key="page", value="v" * 400_000)
        world.tap.before_reply = lambda reply: may_pass.wait(60)
        world.tap.before = lambda data: sizes.append(len(data))
        stack.callback(may_pass.set)
        sent = [rpc.send("cache.put", key="page", value="v" * (400_000 + number))
                for number, rpc in enumerate(clients, 1)]
        wait_until(lambda: sum(sizes) > count * 400_000, what="all values are sent")
        may_pass.set()
        assert len({rpc.wait(one)["version"] for rpc, one in zip(clients, sent)}) == count


def test_the_reserve_of_publishes_ends_in_an_overdrawn_redis(world: World) -> None:
    def publish() -> bool:
        return world.accepts("queue.publish", topic="t", data="m" * 100, use_reserve=True)

    def fill_to(share: float) -> None:
        size = int((share - world.share()) * MAXMEMORY) >> 14
        world.redis("EVAL", "redis.call('DEL', 'none') for i = 1, ARGV[1] do redis.call("
                    "'SETRANGE', ARGV[2] .. i, 16000, 'x') end", 0, size, share)

    assert publish()
    fill_to(1.02)
    wait_until(lambda: not world.accepts("queue.publish", topic="t", data=1))
    wait_until(publish, what="the reserve is used")
    fill_to(1.1)
    wait_until(lambda: not publish(), what="the reserve ends")


def test_the_reserve_of_locks_follows_maxmemory(world: World) -> None:
    """It is 1/32 of maxmemory, and 8 MiB if that is unknown."""
    world.redis("CONFIG", "SET", "maxmemory", 1)
    names = (str(number).ljust(500, "x") for number in range(1000))
    assert not all(world.accepts("lock.acquire", resource=name, owner="o", lease_ms=600_000)
                   for name in names)


@pytest.mark.parametrize("rules", [["+info"], ["-info"]])
def test_other_servers_get_no_such_finding(redis: Redis, rules: list[str]) -> None:
    with contextlib.closing(redis.connect()) as admin, \
            Cluster(1, ["--engine", "redis", "--redis-url", redis.url()]) as nodes:
        nodes.wait_ready()
        admin("ACL", "SETUSER", "default", *rules)
        for _ in range(2):
            beat = admin("HGET", "rukun:meta", "heartbeat")
            wait_until(lambda last=beat: admin("HGET", "rukun:meta", "heartbeat") != last)
        assert not findings(nodes["n1"])
