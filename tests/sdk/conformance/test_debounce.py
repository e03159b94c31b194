"""Debounced publishes, and a job's status and cancellation by its unique key."""

from typing import Any

import pytest
from harness.conformance.drivers import encode
from harness.conformance.sdk import LONG_MS, Sdk

KEY: dict[str, Any] = {"unique": "doc", "replace": True}


def test_a_waiting_job_takes_the_last_data(sdk: Sdk) -> None:
    client, topic = sdk.connect(), sdk.name("topic")

    def publish(data: int, **options: Any) -> tuple[str, bool, bool]:
        result = client.do("queue.publish", topic=topic, data=data, detailed=True, **options)
        return result["message_id"], result["duplicate"], result["replaced"]

    id, *outcome = publish(1, delay_ms=LONG_MS, **KEY)
    assert outcome == [False, False]
    assert publish(2, delay_ms=LONG_MS, publish_id="p", **KEY) == (id, False, True)
    assert client.publish(topic, 3, **KEY) == id
    assert publish(2, delay_ms=LONG_MS, publish_id="p", **KEY) == (id, True, False)
    assert client.take(topic).data == 3


@pytest.mark.parametrize("options", [
    {"replace": True}, {"unique": "doc", "delay_max_ms": 1000}, {"delay_max_ms": 1000},
    KEY | {"delay_ms": 2000, "delay_max_ms": 1000}, KEY | {"group": "g"}])
def test_an_option_without_effect_is_rejected(sdk: Sdk, options: dict[str, Any]) -> None:
    client, topic = sdk.connect(), sdk.name("topic")
    assert client.fails("queue.publish", topic=topic, data=1, **options) == "invalid"


def test_a_job_is_found_and_cancelled_by_its_key(sdk: Sdk) -> None:
    client, topic = sdk.connect(), sdk.name("topic")
    key = {"topic": topic, "unique": "doc"}
    first = client.publish(topic, 1, **KEY)
    assert client.do("queue.status_by_key", **key) == {"message_id": first, "state": "ready"}
    client.take(topic)
    second = client.publish(topic, 2, delay_ms=LONG_MS, delay_max_ms=LONG_MS, **KEY)
    assert client.do("queue.status_by_key", **key) == {"message_id": second, "state": "delayed"}
    for op in ("queue.status_by_key", "queue.cancel_by_key"):
        assert client.fails(op, topic=topic) == "invalid"
        assert client.fails(op, topic=topic, unique="") == "invalid"
    assert [client.do("queue.cancel_by_key", **key)["existed"] for _ in range(2)] == [True, False]
    assert client.fails("queue.status_by_key", **key) == "not_found"
    sdk.wait_for_stats(topic, delayed=0, in_flight=0)


def test_follow_ups_are_debounced(sdk: Sdk) -> None:
    client, topic, index = sdk.connect(), sdk.name("topic"), sdk.name("index")
    id = client.publish(index, "old", delay_ms=LONG_MS, **KEY)
    client.publish(topic, 1)
    client.take(topic).do("job.ack", publish=[{"topic": index, "data": encode("new"), **KEY}])
    job = client.take(index)
    assert (job.message_id, job.data) == (id, "new")


@pytest.mark.needs("publish_many")
def test_the_messages_of_a_batch_are_debounced(sdk: Sdk) -> None:
    client, topic = sdk.connect(), sdk.name("topic")
    first, second = client.do("queue.publish_many", topic=topic, items=[encode(1), encode(2)],
                              own=[KEY, KEY])["message_ids"]
    assert first == second and client.take(topic).data == 2


def fail_and_replace(sdk: Sdk, topic: str) -> str:
    """The topic's job gets a successor, whose message ID this returns."""
    sdk.admin("queue.nack", id=sdk.admin("queue.consume", topic=topic)["id"], delay_ms=LONG_MS)
    return str(sdk.admin("queue.publish", topic=topic, data="edit",
                         unique={"key": "doc", "replace": True})["id"])


@pytest.mark.needs("job_controls")
def test_a_wait_follows_the_jobs_that_replace_its_job(sdk: Sdk) -> None:
    proxy, topic = sdk.proxy(), sdk.topic(keep_ms=LONG_MS)
    client = sdk.connect(proxy)
    first = {"topic": topic, "message_id": client.publish(topic, "draft", **KEY)}
    waiting = client.start("queue.wait", **first, wait_ms=LONG_MS)
    sdk.wait(lambda: proxy.exchanges("queue.job"), "the wait")
    second, last = fail_and_replace(sdk, topic), fail_and_replace(sdk, topic)
    sdk.wait(lambda: any(it.request["id"] == last for it in proxy.exchanges("queue.job")),
             "the wait for the last job")
    assert all(0 < it.request["wait_ms"] <= LONG_MS for it in proxy.exchanges("queue.job"))

    status = client.do("queue.status", **first)
    assert (status["state"], status["replaced_by"]) == ("removed", second)
    status = client.do("queue.wait", **first, wait_ms=0)
    assert (status["state"], status["successor"]) == ("ready", last)
    sdk.admin("queue.ack", id=sdk.admin("queue.consume", topic=topic)["id"], value="indexed")
    status = waiting.result()
    assert (status["state"], status["successor"], status["result"]) == ("done", last, "indexed")


def test_the_updates_continue_with_the_successor(sdk: Sdk) -> None:
    client, topic = sdk.connect(), sdk.topic(keep_ms=LONG_MS)
    first = client.publish(topic, "draft", **KEY)
    sdk.admin("queue.nack", id=sdk.admin("queue.consume", topic=topic)["id"], delay_ms=LONG_MS)
    updates = client.start("queue.updates", topic=topic, message_id=first)

    def sees(state: str, attempts: int) -> None:
        assert updates.event() == {"state": state, "attempts": attempts, "progress": None}

    sees("delayed", 1)
    assert client.publish(topic, "edit", **KEY) != first
    sees("ready", 0)
    delivery = sdk.admin("queue.consume", topic=topic, visibility_ms=LONG_MS)["id"]
    sees("in_flight", 1)
    sdk.admin("queue.ack", id=delivery)
    sees("done", 1)
    updates.result()
    updates = client.start("queue.updates", topic=topic, message_id=first)
    sees("done", 1)
    updates.result()
