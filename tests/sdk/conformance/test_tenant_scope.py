"""A tenant has its own keys, sets and job records."""

import pytest
from harness.conformance.job_sets import key_of, submit, take_all
from harness.conformance.sdk import LONG_MS, Sdk


def test_a_key_is_found_in_its_tenant(sdk: Sdk) -> None:
    client, topic = sdk.connect(), sdk.name("topic")
    key = {"topic": topic, "unique": "doc"}
    ids = {"a": client.publish(topic, 1, unique="doc", tenant="a")}
    for op in "queue.status_by_key", "queue.cancel_by_key":
        assert client.fails(op, **key) == "invalid"
    assert client.fails("queue.status_by_key", **key, tenant="-") == "not_found"
    ids |= {"b": client.publish(topic, 2, unique="doc", tenant="b"),
            "-": client.publish(topic, 3, unique="doc")}
    for tenant, message_id in ids.items():
        assert client.do("queue.status_by_key", **key, tenant=tenant)["message_id"] == message_id
        assert [client.do("queue.cancel_by_key", **key, tenant=tenant)["existed"]
                for _ in range(2)] == [True, False]


def test_the_records_of_a_tenant_are_removed(sdk: Sdk) -> None:
    client, topic = sdk.connect(), sdk.name("topic")
    sdk.admin("queue.configure", topic=topic, keep_ms=LONG_MS)
    for tenant in "ab":
        client.publish(topic, 1, tenant=tenant)
        client.take(topic).do("job.ack")
    removed = client.do("selection.remove", topic=topic, by="tenant", name="a", finished=True)
    assert removed["count"] == 1
    assert [job["tenant"] for job in sdk.admin("queue.finished", topic=topic)["jobs"]] == ["b"]


@pytest.mark.needs("jobsets")
def test_a_submit_gives_its_tenant_to_the_set_and_its_steps(sdk: Sdk) -> None:
    client, key = sdk.connect(), key_of(sdk)
    submit(client, key, [1], tenant="a").result()
    assert sdk.admin("jobset.info", **key)["tenant"] == "a"
    for verify in True, False:
        assert submit(client, key, [1], tenant="b", verify=verify).error().code == "exists"
    assert not submit(client, key, [1], tenant="-").result()["created"]
    [job] = take_all(sdk, key["topic"])
    sdk.admin("queue.ack", id=job["id"])
    step = sdk.admin("queue.consume", topic=key["topic"] + "-next", wait_ms=20_000)
    assert (job["tenant"], step["tenant"]) == ("a", "a")
