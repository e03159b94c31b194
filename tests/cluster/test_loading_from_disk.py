"""Redrives and consumes that load more messages from disk than fit in memory."""

import subprocess

import pytest
from harness.cold_data import FLAGS, ok
from harness.rukun_cluster import MSGPACK, SLOW
from test_doctor import TOOL

pytestmark = pytest.mark.embedded("Redis keeps messages in its memory")

COUNT, SIZE = 100, 1_000_000


def test_large_dead_letters(fresh):
    node = fresh(size=1, flags=FLAGS).wait_ready()["n1"]
    with node.connect() as rpc:
        for _ in range(COUNT):
            rpc.call("queue.publish", topic="t", data=bytes(SIZE))
            rpc.call("queue.nack", id=rpc.call("queue.consume", topic="t")["id"], dead=True)
    first = ok(node, "/queue/redrive", topic="t")
    assert first.get("more") and 0 < first["count"] < COUNT / 2
    subprocess.run([TOOL, "queue", "redrive", "t", "--endpoints", node.rpc], check=True,
                   timeout=60 * SLOW)
    info = ok(node, "/queue/info", topic="t")
    assert (info["ready"], info["dead"]) == (COUNT, 0)
    assert ok(node, "/queue/redrive", topic="t") == {"ok": True, "count": 0}


def test_consumes_with_idempotency_keys_leave_memory_for_others(fresh):
    node = fresh(size=1, flags=FLAGS).wait_ready()["n1"]
    with node.connect() as rpc:
        for _ in range(COUNT):
            rpc.call("queue.publish", topic="t", messages=[{"data": bytes(SIZE // 4)}] * 3)
    for number in range(3 * COUNT):
        response = node.post("/queue/consume", {"topic": "t"}, encoding=MSGPACK,
                             headers={"Idempotency-Key": f"k{number}"})
        if response.status != 200:
            break
        ok(node, "/queue/ack", id=response["id"])
    assert response.status == 507 and "omit the Idempotency-Key" in response["detail"], response
    ok(node, "/queue/publish", topic="other", data=1)
    for _ in range(20):
        ok(node, "/queue/ack", id=ok(node, "/queue/consume", topic="t")["id"])
