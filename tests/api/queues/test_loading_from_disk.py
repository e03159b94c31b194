"""Redrives and consumes that load more messages from disk than fit in memory."""

import contextlib
import http.client
import json
import subprocess
import time

import pytest
from harness.cold_data import FLAGS, ok
from harness.rukun_cluster import MSGPACK, SLOW, Node
from api.monitoring.test_doctor import TOOL

pytestmark = pytest.mark.embedded("Redis keeps messages in its memory")

COUNT, SIZE = 100, 1_000_000


def bury(node: Node, count: int = COUNT) -> list[str]:
    """Fills the dead-letter queue of topic t with more than one log entry can load."""
    ids = []
    with node.connect() as rpc:
        for _ in range(count):
            ids.append(rpc.call("queue.publish", topic="t", data=bytes(SIZE))["id"])
            rpc.call("queue.nack", id=rpc.call("queue.consume", topic="t")["id"], dead=True)
    return ids


def ready_and_dead(node: Node) -> tuple[int, int]:
    info = ok(node, "/queue/info", topic="t")
    return info["ready"], info["dead"]


def test_one_redrive_moves_all_large_dead_letters(fresh):
    node = fresh(size=1, flags=FLAGS).wait_ready()["n1"]
    bury(node)
    assert ok(node, "/queue/redrive", topic="t") == {"ok": True, "count": COUNT}
    assert ready_and_dead(node) == (COUNT, 0)
    assert ok(node, "/queue/redrive", topic="t") == {"ok": True, "count": 0}


@pytest.mark.full
def test_a_redrive_through_the_relay_moves_everything(fresh):
    node = fresh(size=1, flags=FLAGS).wait_ready()["n1"]
    bury(node, 60)
    response = ok(node, "/queue/redrive", topic="t", to="other")
    assert response == {"ok": True, "count": 60}


@pytest.mark.parametrize("field", ["limit", "ids"])
@pytest.mark.full
def test_a_retried_redrive_moves_nothing_more(fresh, field):
    cluster = fresh(size=2, flags=FLAGS).wait_ready()
    node = cluster["n1"]
    ids = bury(node, 60)
    request = {"topic": "t", field: 45 if field == "limit" else ids[:45]}
    for receiver in cluster.nodes:
        response = receiver.post("/queue/redrive", request, headers={"Idempotency-Key": "k"})
        assert response.data == {"ok": True, "count": 45}
        assert ready_and_dead(node) == (45, 15)
    subprocess.run([TOOL, "queue", "redrive", "t", "--endpoints", node.rpc], check=True,
                   timeout=60 * SLOW)
    assert ready_and_dead(node) == (60, 0)


@pytest.mark.full
def test_a_redrive_that_cannot_finish_fails_and_its_retry_continues(fresh):
    node = fresh(size=1, flags=FLAGS).wait_ready()["n1"]
    bury(node, 60)
    ok(node, "/quota/set", prefix="{t}", objects_max=1)
    request, key = {"topic": "t", "to": "{t}other"}, {"Idempotency-Key": "k"}
    response = node.post("/queue/redrive", request, headers=key)
    assert (response["code"], response["outcome"]) == ("full", "unknown")
    assert 0 < ready_and_dead(node)[1] < 60
    ok(node, "/quota/delete", prefix="{t}")
    assert node.post("/queue/redrive", request, headers=key).data == {"ok": True, "count": 60}


@pytest.mark.slow
def test_a_redrive_reports_more_after_half_of_its_deadline(fresh):
    node, peer = fresh(size=2, flags=[*FLAGS, "--election-timeout-ms", "3000"]).wait_ready().nodes
    bury(node, 60)
    peer.pause()  # The first step cannot commit.
    with contextlib.closing(http.client.HTTPConnection(node.http, timeout=60)) as connection:
        connection.request("POST", "/queue/redrive", '{"topic": "t", "deadline_ms": 40000}')
        for _ in range(2):  # The node has then read the request.
            node.get("/health")
        node.pause()
        time.sleep(20.1)
        peer.resume()
        node.resume()
        response = json.load(connection.getresponse())
    assert response.get("more") and "repeat it until the count is 0" in node.log_text(), response
    assert ready_and_dead(node) == (response["count"], 60 - response["count"])


@pytest.mark.full
def test_consumes_with_idempotency_keys_leave_memory_for_others(fresh):
    node = fresh(size=1, flags=FLAGS).wait_ready()["n1"]
    with node.connect() as rpc:
        for _ in range(COUNT):
            rpc.call("queue.publish", topic="t", messages=[{"data": bytes(SIZE // 4)}] * 3)
    for number in range(3 * COUNT):
        response = node.post("/queue/consume", {"topic": "t"}, encoding=MSGPACK,
                             headers={"Idempotency-Key": f"k{number}"})
        assert response.status == 200, response
        ok(node, "/queue/ack", id=response["id"])
    ok(node, "/queue/publish", topic="other", data=1)
    assert ready_and_dead(node) == (0, 0)
