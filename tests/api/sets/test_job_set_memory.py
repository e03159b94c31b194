"""Finished job sets never fill the memory: many small ones complete beside another topic."""

import os
from typing import Any

import pytest
from harness import resident
from harness.rukun_cluster import Cluster, Rpc

WAVE = 250
PARTS = 2


def pipelined(rpc: Rpc, operation: str, requests: list[dict[str, Any]]) -> None:
    for sent in [rpc.send(operation, **request) for request in requests]:
        rpc.wait(sent)


def drain(rpc: Rpc, topic: str, count: int, **ack: Any) -> list[Any]:
    lines: list[dict[str, Any]] = []
    while len(lines) < count:
        batch = rpc.call("queue.consume", topic=topic, max=1000, wait_ms=30_000)["messages"]
        rpc.call("queue.ack", ids=[line["id"] for line in batch], **ack)
        lines += batch
    return [line["message"] for line in lines]


def run_sets(rpc: Rpc, count: int) -> None:
    for first in range(0, count, WAVE):
        numbers = range(first, first + WAVE)
        keys = [{"topic": "parts", "name": f"upload-{number}"} for number in numbers]
        pipelined(rpc, "jobset.open", [key | {"on_success": {"topic": "next", "data": number}}
                                       for key, number in zip(keys, numbers)])
        pipelined(rpc, "queue.publish", [
            {"topic": "parts", "jobset": key["name"], "messages": [{"data": 1}] * PARTS,
             "jobset_keys": [str(part) for part in range(PARTS)]} for key in keys])
        pipelined(rpc, "jobset.seal", keys)
        drain(rpc, "parts", WAVE * PARTS, value=7)
        assert sorted(drain(rpc, "next", WAVE)) == [*numbers]
        assert len(rpc.call("jobset.results", **keys[-100])["results"]) == PARTS
        rpc.call("queue.publish", topic="mail", messages=[{"data": "x" * 2000}] * 50)
        drain(rpc, "mail", 50)
    oldest = rpc.call("jobset.list", topic="parts", prefix="upload-0")["jobsets"]
    print("the oldest set:", oldest)
    assert all(line.get("shrunk") for line in oldest)


@pytest.mark.slow
@pytest.mark.engines("embedded", "redis", reason="it limits the memory of its own Redis server")
@pytest.mark.parametrize("count, node_mb, redis_mb", [(100_000, 68, 14), (1_000_000, 256, 100)])
def test_small_sets_complete(count: int, node_mb: int, redis_mb: int) -> None:
    with Cluster(size=1, flags=["--memory-bytes", f"{node_mb}MB"]) as nodes:
        if nodes.redis:
            if count > 100_000 and int(os.environ.get("RUKUN_TEST_SCALE", "1")) < 5:
                pytest.skip("a million sets take almost an hour on Redis; set RUKUN_TEST_SCALE=5")
            nodes.redis.own("CONFIG", "SET", "maxmemory", str(redis_mb * 10**6))
        with nodes.wait_ready()["n1"].connect() as rpc:
            run_sets(rpc, count)
        print("peak resident MB:", resident.peak(nodes["n1"]) // 10**6)
        assert resident.peak(nodes["n1"]) <= node_mb * 10**6
