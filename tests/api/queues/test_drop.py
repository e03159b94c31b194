"""Topics and caches are deleted by a call or by the tool, in both engines."""

import os
import subprocess

import pytest

from harness.rukun_cluster import BUILD, wait_until
from api.protocols.test_api_calls import unique


@pytest.fixture(autouse=True)
def known(cluster):
    """A young cluster first finds out that all its nodes know these calls."""
    for node in cluster:
        wait_until(lambda at=node: at.post("/cache/drop", {"cache": "none"}).status == 200)


def tool(cluster, *words):
    endpoints = ",".join(node.rpc for node in cluster)
    return subprocess.run(
        [BUILD / "clients" / "cli" / "rukun", *words],
        env=os.environ | {"RUKUN_ENDPOINTS": endpoints},
        capture_output=True,
        text=True,
        timeout=30,
        check=False,
    )


def test_a_topic_is_deleted(cluster):
    topic, node = unique("drop"), cluster["n1"]
    settings = {"topic": topic, "messages_max": 5, "deliveries_max": 1}
    assert node.post("/queue/configure", settings).status == 200
    for number in range(3):
        assert node.post("/queue/publish", {"topic": topic, "data": number}).status == 200
    dead = node.post("/queue/consume", {"topic": topic})["id"]
    assert node.post("/queue/nack", {"id": dead, "dead": True}).status == 200
    late = node.post("/queue/consume", {"topic": topic})["id"]
    answer = cluster["n2"].post("/queue/drop", {"topic": topic})
    assert (answer.status, answer["ok"], answer["count"]) == (200, True, 3)
    refused = node.post("/queue/ack", {"id": late})
    assert (refused.status, refused["code"]) == (409, "gone")
    # One of the same name begins anew, and a late ack does not meet its messages.
    assert node.post("/queue/publish", {"topic": topic, "data": "new"}).status == 200
    assert node.post("/queue/ack", {"id": late})["code"] == "gone"
    info = node.post("/queue/info", {"topic": topic})
    assert (info["ready"], info["dead"], info["messages_max"]) == (1, 0, 0)
    assert info["deliveries_max"] == 16
    assert node.post("/queue/consume", {"topic": topic})["message"] == "new"
    said = tool(cluster, "queue", "drop", topic)
    assert said.returncode == 0, said.stderr
    assert node.post("/queue/drop", {"topic": unique("never")})["count"] == 0


def test_publish_ids_go_with_their_topic(cluster):
    topic, node = unique("drop"), cluster["n1"]
    messages = [{"data": 1, "publish_id": "p"},
                {"data": 2, "unique": {"key": "k", "scope": "window"}}]
    for _ in range(2):
        for _ in range(2):
            assert node.post("/queue/publish", {"topic": topic, "messages": messages}).status == 200
        assert node.post("/queue/drop", {"topic": topic})["count"] == 2


def test_a_cache_is_deleted(cluster):
    cache, node = unique("drop"), cluster["n1"]
    assert node.post("/cache/configure", {"cache": cache, "ttl_ms": 3600000}).status == 200
    for number in range(20):
        entry = {"cache": cache, "key": f"k{number}", "value": number}
        assert node.post("/cache/put", entry).status == 200
    assert node.post("/cache/put", {"key": cache, "value": "of another"}).status == 200
    answer = cluster["n3"].post("/cache/drop", {"cache": cache})
    assert (answer.status, answer["ok"], answer["count"]) == (200, True, 20)
    assert node.post("/cache/get", {"cache": cache, "key": "k1"})["found"] is False
    assert node.post("/cache/get", {"key": cache})["value"] == "of another"
    said = tool(cluster, "cache", "drop", cache)
    assert said.returncode == 0, said.stderr
    assert node.post("/cache/drop", {}).status == 400
