"""Invalidations succeed while the index loads, however many of them arrive meanwhile."""

import time

import pytest
from harness.redis_server import Cluster as RedisCluster
from harness.redis_server import Redis, Tap, wait_until
from harness.rukun_cluster import Cluster

pytestmark = pytest.mark.nightly
TASKS = "{cache:names}:clears"
COUNT = 300


@pytest.mark.parametrize("maxmemory", [0, 1 << 20], ids=["unlimited", "small"])
def test_only_memory_limits_the_pending_invalidations(redis: Redis, maxmemory: int) -> None:
    redis("DEBUG", "POPULATE", 500_000)
    keys = [f"user/{user}/home" for user in range(COUNT + 10)]
    with Tap(redis) as tap, \
            Cluster(1, ["--engine", "redis", "--redis-url", tap.url("check-ms=100")]) as nodes, \
            nodes.wait_ready()["n1"].connect(timeout=120) as rpc:
        wait_until(lambda: int(redis("HGET", "rukun:meta", "format")) >= 8)
        for number in [rpc.send("cache.put", cache="c", key=key, value=1) for key in keys]:
            rpc.wait(number)
        redis("CONFIG", "SET", "maxmemory", maxmemory)
        wait_until(lambda: not maxmemory or nodes["n1"].get("/health").data.get("redis_full"))
        tap.before = lambda data: b"\r\nSCAN\r\n" in data and time.sleep(0.03)
        sent = [rpc.send("cache.invalidate", cache="c", prefix=f"user/{user}/", deadline_ms=60_000)
                for user in range(COUNT)]
        if maxmemory:
            wait_until(lambda: redis("HLEN", TASKS) > 30, 20)
            time.sleep(1.5)
            assert redis("HLEN", TASKS) < 64
        else:
            wait_until(lambda: redis("HLEN", TASKS) == COUNT, 10, "all have a task")
        tap.before = lambda data: None
        for number in sent:
            rpc.wait(number)
        redis("CONFIG", "SET", "maxmemory", 0)
        entries = rpc.call("cache.get", cache="c", keys=keys)["entries"]
        assert [entry["key"] for entry in entries if entry["found"]] == keys[COUNT:]
        wait_until(lambda: not redis("EXISTS", TASKS), 60, "all are swept")
        assert not redis("KEYS", "rukun:*cleared")


def calls(master: Redis, command: str) -> int:
    return int(master.info(f"cmdstat_{command}").split(",")[0].removeprefix("calls="))


def test_a_burst_on_a_large_cluster() -> None:
    """It counts commands, because the time depends on the load of the machine."""
    keys = [f"user/{user}/home" for user in range(COUNT + 10)]
    with RedisCluster(layout=RedisCluster.even_layout(3), node_timeout_ms=60_000) as redis:
        for number, master in enumerate(redis.servers):
            tag = next(tag for tag in range(99) if redis.owner(redis.slot(tag)) is master)
            with master.connect(timeout=120) as connection:
                connection("DEBUG", "POPULATE", 1_000_000, f"{{{tag}}}other{number}")
        with Cluster(1, ["--engine", "redis", "--redis-url", redis.url()]) as nodes, \
                nodes.wait_ready()["n1"].connect(timeout=120) as rpc:
            for number in [rpc.send("cache.put", key=key, value=1) for key in keys]:
                rpc.wait(number)
            sent = []
            for user in range(COUNT):
                sent.append(rpc.send("cache.invalidate", prefix=f"user/{user}/",
                                     deadline_ms=100_000))
                time.sleep(0.01)
            for number in sent:
                rpc.wait(number)
            for master in redis.servers:
                assert calls(master, "hset") < 20 * RedisCluster.SLOTS // 3  # rules
                assert calls(master, "scan") < 1000
            entries = rpc.call("cache.get", keys=keys, consistency="linearizable")["entries"]
            assert [entry["key"] for entry in entries if entry["found"]] == keys[COUNT:]
