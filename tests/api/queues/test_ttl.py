"""TTLs and due times. tests/model/generative/topic_ttl.c has the exact times."""

import pytest
from harness.rukun_cluster import wait_until
from api.backup.test_backup import ok
from api.queues.test_fan_out import drained

HOUR_MS = 3_600_000
YEAR_2100 = 4_102_444_800_000


@pytest.mark.parametrize("due", [{"delay_ms": HOUR_MS}, {"deliver_at": YEAR_2100}])
def test_a_message_must_be_due_before_it_expires(cluster, due):
    node, message = cluster["n1"], {"data": 1, "ttl_ms": HOUR_MS, **due}
    ok(node, "/queue/publish", topic="first", data=0)
    delivery = ok(node, "/queue/consume", topic="first", visibility_ms=HOUR_MS)["id"]
    requests = [("/queue/publish", {"topic": "never", **message}),
                ("/queue/publish", {"topic": "never", "messages": [{"data": 0}, message]}),
                ("/queue/ack", {"id": delivery, "publish": [{"topic": "never", **message}]})]
    if "delay_ms" in due:
        requests.append(("/jobset/open", {"topic": "sets", "name": "s",
                                          "on_complete": {"topic": "never", **message}}))
    for path, fields in requests:
        answer = node.post(path, fields)
        assert (answer.status, answer.data.get("field")) == (422, "ttl_ms"), answer
        assert "add the delay to ttl_ms" in answer["detail"]
    assert node.post("/queue/info", {"topic": "never"}).status == 404
    ok(node, "/queue/ack", id=delivery)
    ok(node, "/queue/publish", topic="later", data=1, delay_ms=HOUR_MS, ttl_ms=HOUR_MS + 1)
    ok(node, "/queue/publish", topic="later", data=1, deliver_at=1, ttl_ms=HOUR_MS)


@pytest.mark.parametrize("with_ttl", ["source", "copy"])
def test_the_ttl_of_a_copy_counts_from_its_due_time(cluster, with_ttl):
    node, source, copy = cluster["n1"], f"{with_ttl}.source", f"{with_ttl}.copy"
    ok(node, "/queue/subscribe", topic=source, to=copy)
    ok(node, "/queue/configure", topic=f"{with_ttl}.{with_ttl}", ttl_ms=1)
    ok(node, "/queue/publish", topic=source,
       messages=[{"data": 1, "delay_ms": HOUR_MS}, {"data": 2, "deliver_at": YEAR_2100}])
    drained(node, source)
    # This message's expiry shows that the TTL has passed.
    ok(node, "/queue/publish", topic=copy, data=0, ttl_ms=1)
    wait_until(lambda: ok(node, "/queue/stats", topic=copy)["expired"])
    assert ok(node, "/queue/stats", topic=copy)["delayed"] == 2
