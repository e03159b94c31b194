"""Publishing, consuming and settling messages."""

import pytest
from harness.conformance.drivers import encode
from harness.conformance.sdk import LONG_MS, Sdk

needs = pytest.mark.needs


def test_a_message_is_delivered_and_acknowledged_once(sdk: Sdk) -> None:
    client, topic = sdk.connect(), sdk.name("topic")
    message_id = client.publish(topic, {"n": 1}, headers={"trace": "ab"}, tenant="acme")
    job = client.take(topic)
    assert (job.message_id, job.data, job.attempt) == (message_id, {"n": 1}, 1)
    assert (job.topic, job.headers, job.tenant) == (topic, {"trace": "ab"}, "acme")
    job.do("job.ack")
    assert job.fails("job.ack") == "gone"
    for wait_ms in (0, 100):
        assert client.jobs(client.start("queue.take", topic=topic, wait_ms=wait_ms)) == []
    sdk.wait_for_stats(topic, acked=1, in_flight=0)


@pytest.mark.parametrize("option", ["publish_id", "unique"])
def test_a_duplicate_is_not_stored(sdk: Sdk, option: str) -> None:
    client, topic = sdk.connect(), sdk.name("topic")
    ids = [client.publish(topic, 1, **{option: key}) for key in ("a", "a", "b")]
    assert ids[0] == ids[1] != ids[2]
    sdk.wait_for_stats(topic, ready=2)


def test_priority_delay_and_groups_decide_the_order(sdk: Sdk) -> None:
    client, topic = sdk.connect(), sdk.name("topic")
    client.publish(topic, "delayed", delay_ms=LONG_MS, priority=9)
    client.publish(topic, "first", group="g")
    client.publish(topic, "second", group="g")
    client.publish(topic, "urgent", priority=9)
    jobs = client.jobs(client.start("queue.take", topic=topic, max=10))
    assert [job.data for job in jobs] == ["urgent", "first"]
    jobs[1].do("job.ack")
    assert client.take(topic).data == "second"


@needs("publish_many")
def test_a_batch_keeps_its_order(sdk: Sdk) -> None:
    client, topic, items = sdk.connect(), sdk.name("topic"), [1, "two", {"n": 3}]
    ids = client.do("queue.publish_many", topic=topic,
                    items=list(map(encode, items)))["message_ids"]
    jobs = client.jobs(client.start("queue.take", topic=topic, max=10))
    assert [(job.message_id, job.data) for job in jobs] == list(zip(ids, items))


def test_an_expired_delivery_settles_nothing(sdk: Sdk) -> None:
    client, topic = sdk.connect(), sdk.name("topic")
    sdk.admin("queue.configure", topic=topic, retry_ms=1, visibility_ms=LONG_MS)
    client.publish(topic, 1)
    stale, job = client.take(topic, visibility_ms=100), client.take(topic)
    assert job.attempt == 2 and stale.fails("job.ack") == "stale_delivery"
    job.do("job.extend", visibility_ms=100)
    assert client.take(topic).attempt == 3


def test_nack_release_reject_and_redrive(sdk: Sdk) -> None:
    client, topic = sdk.connect(), sdk.name("topic")
    message_id = client.publish(topic, 1)
    client.take(topic).do("job.release")
    sdk.wait_for_stats(topic, ready=1, failed=0)
    client.take(topic).do("job.nack", delay_ms=0, reason="try again")
    sdk.wait_for_stats(topic, ready=1, failed=1)
    assert sdk.admin("queue.job", id=message_id)["reason"] == "try again"
    client.take(topic).do("job.reject", reason="no such address")
    sdk.wait_for_stats(topic, ready=0, dead=1)
    (letter,) = sdk.admin("queue.peek", topic=topic, dead=True)["messages"]
    assert letter["headers"]["rukun-reason"] == "no such address"
    assert client.do("queue.redrive", topic=topic)["moved"] == 1
    client.take(topic).do("job.nack", delay_ms=LONG_MS)
    sdk.wait_for_stats(topic, delayed=1, dead=0)


def test_follow_ups_are_published_only_with_an_accepted_ack(sdk: Sdk) -> None:
    client, topic, following = sdk.connect(), sdk.name("topic"), sdk.name("next")
    client.publish(topic, 1)
    stale = client.take(topic)
    sdk.admin("queue.nack", id=stale.id, delay_ms=0)
    job = client.take(topic)
    assert stale.fails("job.ack", publish=[{"topic": following, "data": encode("stale")}]) == \
        "stale_delivery"
    job.do("job.ack", publish=[{"topic": following, "data": encode(n)} for n in (1, b"\xff")])
    assert [client.take(following).data for _ in range(2)] == [1, b"\xff"]


def test_several_topics_in_strict_order(sdk: Sdk) -> None:
    client, topics = sdk.connect(), [sdk.name("urgent"), sdk.name("normal")]
    for topic in reversed(topics):
        client.publish(topic, topic)
    for topic in topics:
        (job,) = client.jobs(client.start("queue.take", topics=topics))
        assert job.topic == job.data == topic
        job.do("job.ack")


@needs("consume")
def test_a_loop_yields_the_jobs_in_order(sdk: Sdk) -> None:
    client, topic = sdk.connect(), sdk.topic(visibility_ms=LONG_MS)
    sdk.admin("queue.publish", topic=topic, messages=[{"data": n} for n in range(3)])
    jobs = client.jobs(client.start("queue.consume", topic=topic, count=3))
    assert [job.data for job in jobs] == [0, 1, 2]
    sdk.wait_for_stats(topic, acked=3, ready=0, in_flight=0)


@needs("consume", "consume_batches")
def test_leaving_a_loop_requeues_the_rest_of_its_batch(sdk: Sdk) -> None:
    client, topic = sdk.connect(), sdk.name("topic")
    sdk.admin("queue.configure", topic=topic, visibility_ms=LONG_MS)
    sdk.admin("queue.publish", topic=topic, messages=[{"data": n} for n in range(5)])
    jobs = client.jobs(client.start("queue.consume", topic=topic, count=3, max=2))
    assert [job.data for job in jobs] == [0, 1, 2]
    sdk.wait_for_stats(topic, acked=3, ready=2, in_flight=0, failed=0)


def test_a_first_subscription_to_a_paused_topic_needs_force(sdk: Sdk) -> None:
    client, (topic, audit) = sdk.connect(), map(sdk.name, ("t", "audit"))
    sdk.admin("queue.pause", topic=topic)
    assert client.fails("queue.subscribe", topic=topic, to=audit) == "invalid"
    client.do("queue.subscribe", topic=topic, to=audit, force=True)
    assert client.do("queue.subscriptions", topic=topic)["to"] == [audit]


def test_subscriptions_copy_matching_messages(sdk: Sdk) -> None:
    client, (topic, audit, billing) = sdk.connect(), map(sdk.name, ("t", "audit", "billing"))
    client.do("queue.subscribe", topic=topic, to=audit)
    client.do("queue.subscribe", topic=topic, to=billing, filter={"region": "eu"})
    assert client.do("queue.subscriptions", topic=topic)["to"] == [audit, billing]
    for region in ("us", "eu"):
        client.publish(topic, region, headers={"region": region})
    assert [client.take(name).data for name in (audit, audit, billing)] == ["us", "eu", "eu"]
    assert [client.do("queue.unsubscribe", topic=topic, to=audit)["deleted"]
            for _ in range(2)] == [True, False]
    assert client.do("queue.subscriptions", topic=topic)["to"] == [billing]
