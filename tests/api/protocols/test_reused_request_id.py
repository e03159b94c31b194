"""A request ID that was used for one operation is rejected for another."""

import itertools

import pytest

CACHE_WRITES = {"put": {"value": 7}, "add": {"delta": 1}, "touch": {"ttl_ms": 600000},
                "delete": {}}


def post(node, path, key, /, **fields):
    return node.post(path, fields, headers={"Idempotency-Key": key})


def assert_rejected(answer):
    assert (answer.status, answer["outcome"]) == (422, "not_done"), answer
    assert "use a new Idempotency-Key" in answer["detail"]


@pytest.mark.parametrize("first, second", itertools.permutations(CACHE_WRITES, 2))
def test_cache_writes(cluster, first, second):
    key = f"{first}-{second}"
    assert cluster["n1"].post("/cache/put", {"key": key, "value": 1}).status == 200
    done = post(cluster["n1"], f"/cache/{first}", key, key=key, **CACHE_WRITES[first])
    version = cluster["n1"].post("/cache/get", {"key": key}).data.get("version")
    for node in cluster:
        assert_rejected(post(node, f"/cache/{second}", key, key=key, **CACHE_WRITES[second]))
    retried = post(cluster["n2"], f"/cache/{first}", key, key=key, **CACHE_WRITES[first])
    assert (retried.status, retried.data) == (200, done.data)
    assert cluster["n1"].post("/cache/get", {"key": key}).data.get("version") == version


def test_queue_writes(cluster):
    published = post(cluster["n1"], "/queue/publish", "queue", topic="reused", data=1)
    for node in cluster:
        assert_rejected(post(node, "/queue/consume", "queue", topic="reused", wait_ms=60000))
        assert_rejected(post(node, "/queue/purge", "queue", topic="reused"))
    retried = post(cluster["n2"], "/queue/publish", "queue", topic="reused", data=1)
    assert retried["id"] == published["id"]
    assert cluster["n1"].post("/queue/info", {"topic": "reused"})["ready"] == 1


def test_lock_writes(cluster):
    lock = {"resource": "reused", "owner": "o"}
    assert post(cluster["n1"], "/lock/acquire", "lock", lease_ms=600000, **lock)["granted"]
    for node in cluster:
        assert_rejected(post(node, "/lock/release", "lock", **lock))
    assert cluster["n1"].post("/lock/release", lock)["released"]


@pytest.mark.embedded("topics and cache keys have separate idempotency records")
def test_a_put_does_not_get_the_response_to_a_publish(cluster):
    assert post(cluster["n1"], "/queue/publish", "mixed", topic="same", data=1).status == 200
    answer = post(cluster["n1"], "/cache/put", "mixed", key="same", value=1)
    assert_rejected(answer)
    assert "queue.publish" in answer["detail"]
    everywhere = post(cluster["n1"], "/cache/invalidate", "mixed", cache="other")
    assert (everywhere.status, everywhere["outcome"]) == (422, "unknown")
