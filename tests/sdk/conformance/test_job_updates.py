"""What a job says about itself, and following its changes."""

import pytest
from harness.conformance.proxy import Intercept
from harness.conformance.sdk import LONG_MS


def take(sdk, topic):
    return sdk.admin("queue.consume", topic=topic, visibility_ms=LONG_MS)["id"]


def sees(updates, state, attempts, progress=None):
    assert updates.event() == {"state": state, "attempts": attempts, "progress": progress}


def test_a_job_has_its_group_priority_and_publish_time_and_knows_its_final_attempt(sdk):
    client, topic = sdk.connect(), sdk.topic(deliveries_max=2)
    message = sdk.admin("queue.publish", topic=topic, data=1, group="g", priority=3)["id"]
    published_at = sdk.admin("queue.job", id=message)["published_at"]
    for is_final in False, True:
        job, = client.do("queue.take", topic=topic)["jobs"]
        assert [job[name] for name in ("group", "priority", "published_at", "is_final")] == \
            ["g", 3, published_at, is_final]
        sdk.admin("queue.nack", id=job["id"], delay_ms=0)
    sdk.wait_for_stats(topic, dead=1)


def test_each_change_takes_one_request_and_is_one_update(sdk):
    proxy, topic = sdk.proxy(), sdk.topic(keep_ms=LONG_MS)
    message = sdk.admin("queue.publish", topic=topic, data=1)["id"]
    updates = sdk.connect(proxy).start("queue.updates", topic=topic, message_id=message)
    sees(updates, "ready", 0)
    delivery = take(sdk, topic)
    sees(updates, "in_flight", 1)
    for page in 1, 2:
        sdk.admin("queue.progress", id=delivery, value={"page": page})
        sees(updates, "in_flight", 1, {"page": page})
    sdk.admin("queue.ack", id=delivery)
    sees(updates, "done", 1, {"page": 2})
    updates.result()
    _, *waits = (it for it in proxy.exchanges("queue.job") if it.response)
    assert len(waits) == 4, "\n".join(map(str, waits))
    assert all(it.request["wait_ms"] >= 10_000 for it in waits)


def test_without_keep_the_updates_end_with_the_job(sdk):
    client, topic = sdk.connect(), sdk.topic()
    message = sdk.admin("queue.publish", topic=topic, data=1)["id"]
    delivery = take(sdk, topic)
    updates = client.start("queue.updates", topic=topic, message_id=message)
    sees(updates, "in_flight", 1)
    sdk.admin("queue.progress", id=delivery, value=50)
    sees(updates, "in_flight", 1, 50)
    sdk.admin("queue.ack", id=delivery)
    updates.result()
    assert not updates.take_events()
    late = client.start("queue.updates", topic=topic, message_id=message)
    assert late.error().code == "not_found"


def test_only_a_new_revision_is_an_update(sdk):
    """A node responds when a wait expires."""
    proxy, topic, left = sdk.proxy(), sdk.topic(), list("aaab")
    message = sdk.admin("queue.publish", topic=topic, data=1)["id"]
    status = sdk.admin("queue.job", id=message)

    def respond(held):
        revision = left.pop(0)
        ending = {"state": "dead"} if revision == "b" else {}
        held.respond(status | {"revision": revision} | ending)
    proxy.script("queue.job", Intercept(respond))
    updates = sdk.connect(proxy).start("queue.updates", topic=topic, message_id=message)
    sees(updates, "ready", 0)
    sees(updates, "dead", 0)
    updates.result()


@pytest.mark.needs("cancel")
def test_the_updates_can_be_cancelled(sdk):
    proxy, topic = sdk.proxy(), sdk.topic()
    message = sdk.admin("queue.publish", topic=topic, data=1)["id"]
    updates = sdk.connect(proxy).start("queue.updates", topic=topic, message_id=message)
    sees(updates, "ready", 0)
    sdk.wait(lambda: len(proxy.exchanges("queue.job")) > 1, "the wait")
    updates.control("cancel")
    assert updates.error().code == "cancelled"
