"""A request ID that was used for one request is rejected for another."""

import concurrent.futures
import itertools

import pytest
from harness.rukun_cluster import MSGPACK, wait_until

CACHE_WRITES = {"put": {"value": 7}, "add": {"delta": 1}, "touch": {"ttl_ms": 600000},
                "delete": {}}


def post(node, path, key, /, **fields):
    return node.post(path, fields, headers={"Idempotency-Key": key})


def assert_rejected(answer):
    assert (answer.status, answer["outcome"]) == (422, "not_done"), answer
    assert "may have taken effect; use a new Idempotency-Key" in answer["detail"]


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


OTHER_REQUESTS = [
    ("/queue/publish", {"topic": "other", "data": first}, {"data": second})
    for first, second in [(1, 2), (1, "1"), ([1, 2], [2, 1]), ({"a": 1, "b": 2}, {"a": 2, "b": 1}),
                          ([], {}), (0.5, 0.25)]
] + [
    ("/queue/publish", {"topic": "other", "data": 1}, {"headers": {"region": "eu"}}),
    ("/queue/publish", {"topic": "other", "data": 1}, {"delay_ms": 5}),
    ("/queue/configure", {"topic": "other", "keep_ms": 1}, {"keep_ms": 2}),
    ("/queue/configure", {"topic": "other", "dead_topic": "a"}, {"dead_topic": "b"}),
    ("/queue/subscribe", {"topic": "source", "to": "a"}, {"to": "b"}),
    ("/schedule/set", {"name": "s", "topic": "t", "every_ms": 3600000, "data": 1}, {"data": 2}),
    ("/cache/put", {"key": "other", "value": 1}, {"value": 2}),
    ("/cache/add", {"key": "counter", "delta": 1}, {"delta": 2}),
    ("/cache/touch", {"key": "other", "ttl_ms": 600000}, {"ttl_ms": 700000}),
    ("/lock/acquire", {"resource": "other", "owner": "a"}, {"owner": "b"}),
    ("/session/open", {"ttl_ms": 60000}, {"ttl_ms": 70000}),
]


@pytest.mark.parametrize("form", ["other-{}", "other/{}"])
@pytest.mark.parametrize("number", range(len(OTHER_REQUESTS)))
def test_another_request_of_the_same_operation(cluster, form, number):
    path, fields, change = OTHER_REQUESTS[number]
    key = form.format(number + 1)
    first = post(cluster["n1"], path, key, **fields)
    assert first.status == 200, first
    for node in cluster:
        assert_rejected(post(node, path, key, **fields | change))
        retried = post(node, path, key, **fields)
        assert (retried.status, retried.data) == (200, first.data)


def test_a_retry_may_differ_in_what_has_no_effect(cluster):
    def trace(digit):
        return f"00-{digit * 32}-{digit * 16}-01"

    first = cluster["n1"].post(
        "/queue/publish",
        {"topic": "same", "data": {"a": [1, -2.5, None], "b": {"c": "é", "d": 1.0}},
         "headers": {"x": "1", "y": "2", "Traceparent": trace("1")}},
        headers={"Idempotency-Key": "same"})
    retried = cluster["n2"].post(
        "/queue/publish",
        {"headers": {"y": "2", "x": "1"}, "topic": "same",
         "data": {"b": {"d": 1, "c": "é"}, "a": [1, -2.5, None]}}, MSGPACK,
        headers={"Idempotency-Key": "same", "traceparent": trace("2"),
                 "Rukun-Deadline-Ms": "9000", "Rukun-Forward": "on"})
    assert retried["id"] == first["id"]
    taken = [post(node, "/queue/consume", "waits", topic="same", wait_ms=wait_ms)["id"]
             for node, wait_ms in zip(cluster, (5000, 0, 9000))]
    assert len(set(taken)) == 1


def test_the_grant_after_a_wait_is_only_for_the_waiter(cluster):
    node, lock = cluster["n1"], {"resource": "awaited", "lease_ms": 600000, "wait_ms": 60000}
    assert node.post("/lock/acquire", lock | {"owner": "holder"})["granted"]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiter = pool.submit(post, cluster["n2"], "/lock/acquire", "wait", owner="a", **lock)
        wait_until(lambda: node.post("/lock/info", {"resource": "awaited"})["waiters"])
        assert node.post("/lock/release", {"resource": "awaited", "owner": "holder"})["released"]
        fence = waiter.result()["fence"]
    assert_rejected(post(node, "/lock/acquire", "wait", owner="b", **lock))
    assert post(node, "/lock/acquire", "wait", owner="a", **lock)["fence"] == fence


def test_a_record_without_a_fingerprint_still_serves_retries(cluster):
    """The fields `client` and `seq` store such a record, as every request did in 0.7.0."""
    for path, fields in (("/queue/publish", {"topic": "old", "data": 1}),
                         ("/cache/add", {"key": "old", "delta": 1})):
        client = "old" + path.replace("/", "-")
        first = cluster["n1"].post(path, fields | {"client": client, "seq": 1})
        assert post(cluster["n2"], path, client + "/1", **fields).data == first.data


def test_a_request_has_one_id(cluster):
    fields = {"key": "counted once per key", "delta": 1}
    assert [post(cluster["n1"], "/cache/add", key, **fields)["value"]
            for key in ("order/7", "order/007", "order/7")] == [1, 2, 1]
    answer = post(cluster["n1"], "/cache/add", "order/8", client="c", seq=1, **fields)
    assert (answer.status, answer["field"]) == (400, "Idempotency-Key")
