"""Batches whose messages have their own options, or that take several requests."""

import pytest
from harness.conformance.drivers import encode
from harness.conformance.proxy import Reject

pytestmark = pytest.mark.needs("publish_many")


def publish(client, topic, items, **fields):
    return client.start("queue.publish_many", topic=topic, items=list(map(encode, items)), **fields)


def stored(sdk, topic):
    return [line["message"] for _ in range(2) for line in
            sdk.admin("queue.consume", topic=topic, max=1000).get("messages", [])]


def test_each_message_has_its_own_options(sdk):
    topic = sdk.topic()
    ids = publish(sdk.connect(), topic, ["low", "high", "repeat"], own=[
        {"id": "a"}, {"priority": 9, "topic": topic}, {"id": "a"}]).result()["message_ids"]
    assert ids[0] == ids[2] != ids[1]
    assert stored(sdk, topic) == ["high", "low"]


@pytest.mark.parametrize("atomic", [True, False])
def test_a_message_of_another_topic_rejects_the_whole_call(sdk, atomic):
    topic, count = sdk.topic(), 2 if atomic else 1001
    own = [{"topic": topic}] * (count - 1) + [{"topic": sdk.name("other")}]
    assert publish(sdk.connect(), topic, range(count), own=own,
                   atomic=atomic).error().code == "invalid"
    assert stored(sdk, topic) == []


def test_only_a_batch_that_is_not_atomic_exceeds_the_limit(sdk):
    client, topic, items = sdk.connect(), sdk.topic(), list(range(1024))
    assert publish(client, topic, items).error().code == "out_of_bounds"
    assert len(set(publish(client, topic, items, atomic=False).result()["message_ids"])) == 1024
    assert stored(sdk, topic) == items
    assert not publish(client, topic, [], atomic=False).result()["message_ids"]


def test_large_messages_take_several_requests(sdk):
    proxy, topic = sdk.proxy(), sdk.topic()
    publish(sdk.connect(proxy), topic, ["x" * 200_000] * 5, atomic=False).result()
    assert [len(it.request["messages"]) for it in proxy.exchanges("queue.publish")] == [2, 2, 1]


def test_a_batch_that_fails_in_part_can_be_repeated(sdk):
    proxy, topic, items = sdk.proxy(), sdk.topic(), list(range(1001))
    reject = Reject("forbidden")
    reject.when = lambda fields: len(fields["messages"]) == 1
    proxy.script("queue.publish", reject)
    client, own = sdk.connect(proxy), [{"id": str(item)} for item in items]
    error = publish(client, topic, items, own=own, atomic=False).error()
    assert (error.code, error.outcome) == ("forbidden", "unknown")
    publish(client, topic, items, own=own, atomic=False).result()
    assert stored(sdk, topic) == items
