"""Snoozing and cancelling a job, reading its status, and waiting for its result."""

import pytest
from harness.conformance.sdk import LONG_MS, Sdk, scaled

pytestmark = pytest.mark.needs("job_controls")


def test_a_snooze_uses_no_attempt(sdk: Sdk) -> None:
    client, topic = sdk.connect(), sdk.topic(deliveries_max=1)
    message = client.publish(topic, 1)
    client.take(topic).do("job.snooze", delay_ms=1)
    client.take(topic).do("job.snooze", delay_ms=LONG_MS)
    status = client.do("queue.status", topic=topic, message_id=message)
    assert (status["state"], status["failures"]) == ("delayed", 0)


def test_cancel_reports_whether_the_job_existed(sdk: Sdk) -> None:
    client, topic = sdk.connect(), sdk.topic()
    ready, delayed = client.publish(topic, 1), client.publish(topic, 2, delay_ms=LONG_MS)
    assert [client.do("queue.cancel", topic=topic, message_id=message)["existed"]
            for message in (ready, delayed, ready)] == [True, True, False]
    sdk.wait_for_stats(topic, ready=0, delayed=0, dead=0)


def test_the_status_follows_a_job(sdk: Sdk) -> None:
    client, topic = sdk.connect(), sdk.topic(keep_ms=LONG_MS)
    message = client.publish(topic, 1)

    def status(*names: str) -> list[object]:
        fields = client.do("queue.status", topic=topic, message_id=message)
        return [fields[name] for name in names]
    assert status("state", "attempts", "failures") == ["ready", 0, 0]
    client.take(topic).do("job.nack", delay_ms=0, reason="no paper")
    job = client.take(topic)
    assert status("state", "attempts", "failures", "reason") == ["in_flight", 2, 1, "no paper"]
    sdk.admin("queue.ack", id=job.id, value={"pages": 3})
    assert status("state", "result") == ["done", {"pages": 3}]


@pytest.mark.parametrize("state", ["done", "dead", "removed"])
def test_a_wait_ends_with_the_job(sdk: Sdk, state: str) -> None:
    proxy, topic = sdk.proxy(), sdk.topic(keep_ms=LONG_MS)
    client = sdk.connect(proxy)
    message = client.publish(topic, 1)
    job = client.take(topic)
    waiting = client.start("queue.wait", topic=topic, message_id=message)
    assert sdk.wait(lambda: proxy.exchanges("queue.job"), "the wait")[0].request["wait_ms"] > 0
    if state == "done":
        sdk.admin("queue.ack", id=job.id, value=[1, "a"])
    elif state == "dead":
        sdk.admin("queue.nack", id=job.id, dead=True)
    else:
        sdk.admin("queue.delete", id=message)
    status = waiting.result()
    assert (status["state"], status.get("result")) == (state, [1, "a"] if state == "done" else None)


def test_a_job_that_is_cancelled_before_its_delivery_is_removed(sdk: Sdk) -> None:
    proxy, topic = sdk.proxy(), sdk.topic(keep_ms=LONG_MS)
    client = sdk.connect(proxy)
    message = client.publish(topic, 1, delay_ms=LONG_MS)
    waiting = client.start("queue.wait", topic=topic, message_id=message)
    sdk.wait(lambda: proxy.exchanges("queue.job"), "the wait")
    sdk.admin("queue.delete", id=message)
    for status in waiting.result(), client.do("queue.status", topic=topic, message_id=message):
        assert (status["state"], status["attempts"]) == ("removed", 0)


def test_a_wait_returns_the_current_status_when_its_time_is_up(sdk: Sdk) -> None:
    client, topic = sdk.connect(), sdk.topic(keep_ms=LONG_MS)
    message = client.publish(topic, 1)
    for wait_ms in (0, 100):
        status = client.do("queue.wait", topic=topic, message_id=message, wait_ms=wait_ms)
        assert status["state"] == "ready"


@pytest.mark.full
def test_a_wait_outlasts_the_deadline_and_the_limit_of_one_request(sdk: Sdk) -> None:
    topic, deadline_ms = sdk.topic(keep_ms=LONG_MS), scaled(1000)
    message = sdk.admin("queue.publish", topic=topic, data=1)["id"]
    waiting = sdk.connect(deadline_ms=deadline_ms).start(
        "queue.wait", topic=topic, message_id=message, wait_ms=10 * LONG_MS)
    assert not waiting.finished.wait(2 * deadline_ms / 1000), waiting.response
    sdk.admin("queue.ack", id=sdk.admin("queue.consume", topic=topic)["id"])
    assert waiting.result()["state"] == "done"


def test_a_job_without_history_is_not_found_after_its_end(sdk: Sdk) -> None:
    client, topic = sdk.connect(), sdk.topic()
    message = client.publish(topic, 1)
    client.take(topic).do("job.ack")
    for op in ("queue.status", "queue.wait"):
        assert client.fails(op, topic=topic, message_id=message) == "not_found"
