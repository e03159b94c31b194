"""What Redis cannot do now is a temporary error, never a permanent one or a wrong result."""
import time
from collections.abc import Iterator
from typing import Any

import pytest
from harness.ports import free_ports
from harness.redis_server import Redis, wait_until
from harness.rukun_cluster import Cluster, RpcError
from api.redis.script_bench import Connection, RedisError, cache_script

HOUR = 3600000


@pytest.fixture
def rpc(redis: Redis) -> Iterator[Any]:
    with (Cluster(1, ["--engine", "redis", "--redis-url", redis.url()]) as nodes,
          nodes.wait_ready()["n1"].connect() as connection):
        yield connection


def test_every_write_waits_for_missing_replicas(redis: Redis, rpc: Any) -> None:
    rpc.call("cache.add", key="counter", delta=1)
    rpc.call("cache.put", key="packed", value=1)
    rpc.call("queue.configure", topic="t", keep_ms=HOUR)
    rpc.call("queue.publish", topic="t", messages=[{"data": 1}] * 2)
    id = rpc.call("queue.consume", topic="t", visibility_ms=HOUR)["id"]
    writes = [
        *(("cache.add", {"key": key, "delta": 1}) for key in ("counter", "packed", "new")),
        ("cache.put", {"key": "new", "value": 1}), ("cache.delete", {"key": "counter"}),
        ("cache.touch", {"key": "counter", "ttl_ms": HOUR}), ("cache.configure", {"ttl_ms": HOUR}),
        ("cache.get", {"key": "new", "fill_ms": 100}), ("cache.invalidate", {"prefix": "c"}),
        *(("queue.publish", {"topic": topic, "data": 1}) for topic in ("t", "new")),
        *((f"queue.{verb}", {"topic": "t"})
          for verb in ("consume", "pause", "resume", "purge", "drop", "redrive")),
        *((f"queue.{verb}", {"id": id}) for verb in ("ack", "nack", "return", "delete")),
        ("queue.extend", {"id": id, "visibility_ms": HOUR}),
        ("queue.progress", {"id": id, "value": 1}),
        ("queue.configure", {"topic": "t", "ttl_ms": 9}),
        ("lock.acquire", {"resource": "r", "owner": "o"})]
    redis("CONFIG", "SET", "min-replicas-to-write", 1)
    numbers = [rpc.send(method, deadline_ms=500, **fields) for method, fields in writes]
    for write, number in zip(writes, numbers):
        with pytest.raises(RpcError) as refusal:
            rpc.wait(number)
        assert refusal.value.code in ("unavailable", "unknown_outcome"), write
    assert redis("HGET", "cache:{counter}", "value") == "1"


def test_an_increment_on_a_replica_passes_the_error_on(redis: Redis) -> None:
    """A node leaves the server at the first READONLY, so this runs the script itself."""
    redis("HSET", "cache:{k}", "value", 1, "encoding", "json", "version", 1)
    redis("REPLICAOF", "127.0.0.1", free_ports(1)[0])
    connection = Connection(redis.port)
    with pytest.raises(RedisError, match="READONLY"):
        connection("EVAL", cache_script("add"), 4, "cache:{k}", "cache:{k}:fill",
                   "cache:{k}:request:", "rules",
                   "channel", "{", 0, "", "", "", 1, 1, 0, "", "")
    connection.close()


@pytest.mark.slow
@pytest.mark.parametrize("count, options", [(300000, {}), (40000, {"tenant": "a"})])
def test_expired_messages_never_make_a_topic_look_empty(rpc: Any, count: int,
                                                        options: dict[str, str]) -> None:
    end = time.monotonic() + 20
    for _ in range(count // 1000):
        ttl_ms = max(int((end - time.monotonic()) * 1000), 1)
        rpc.call("queue.publish", topic="t",
                 messages=[{"data": 0, "ttl_ms": ttl_ms, **options}] * 1000)
    rpc.call("queue.publish", topic="t", data="live", **options)
    time.sleep(max(end - time.monotonic(), 0) + 2)

    def consume() -> Any:
        try:
            return rpc.call("queue.consume", topic="t", deadline_ms=1000, client="c", seq=1)
        except RpcError as error:
            assert error.code in ("unavailable", "unknown_outcome")
            return None

    began = time.monotonic()
    assert wait_until(consume, 120)["message"] == "live"
    print(f"found behind {count} messages after {time.monotonic() - began:.1f} s")
