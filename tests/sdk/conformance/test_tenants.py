"""Plans, pauses, and the messages of one tenant or ordering group."""

from typing import Any

import pytest
from harness.conformance.sdk import LONG_MS, Sdk
from harness.rukun_cluster import ENGINE

each_selector = pytest.mark.parametrize("by", ["tenant", "group"])


def taken(client: Any, topic: str) -> list[Any]:
    jobs = client.jobs(client.start("queue.take", topic=topic, max=10, wait_ms=0))
    return sorted(job.data for job in jobs)


def listed(client: Any, op: str, topic: str) -> list[dict[str, Any]]:
    """Languages differ in how they show an absent field."""
    return [{name: value for name, value in item.items() if value}
            for item in client.do(op, topic=topic)["items"] or ()]


def fill(sdk: Sdk, topic: str, count: int, **fields: Any) -> list[str]:
    return [id for start in range(0, count, 1000) for id in sdk.admin(
        "queue.publish", topic=topic,
        messages=[{"data": 0, **fields}] * min(1000, count - start))["ids"]]


def test_rates_have_periods(sdk: Sdk) -> None:
    client, topic = sdk.connect(), sdk.name("topic")
    client.do("queue.set_rates", topic=topic, rate_max=2, rate_period_ms=3_600_000)
    info = sdk.admin("queue.info", topic=topic)
    assert (info["rate_period_ms"], info["tenant_rate_period_ms"]) == (3_600_000, 3_600_000)


def test_a_plan_limits_only_its_tenant(sdk: Sdk) -> None:
    client, topic = sdk.connect(), sdk.name("topic")
    acme = {"topic": topic, "name": "acme"}
    client.do("tenant.set_plan", **acme, in_flight_max=5, rate_max=1, rate_period_ms=86_400_000)
    for data in ("a1", "a2", "b1", "b2"):
        client.publish(topic, data, tenant="acme" if data[0] == "a" else "bob")
    assert taken(client, topic) == ["a1", "b1", "b2"]
    counts = client.do("tenant.counts", **acme)
    assert (counts["ready"], counts["in_flight"]) == (1, 1)
    assert client.do("tenant.counts", topic=topic, name="nobody") == {"ready": 0, "in_flight": 0}
    assert client.fails("tenant.set_plan", **acme) == "invalid"
    assert listed(client, "queue.controls", topic) == [
        {"tenant": "acme", "in_flight_max": 5, "rate_max": 1, "rate_period_ms": 86_400_000}]
    client.do("tenant.remove_plan", **acme)
    assert listed(client, "queue.controls", topic) == []
    assert taken(client, topic) == ["a2"]


@each_selector
def test_a_pause_holds_only_what_it_names(sdk: Sdk, by: str) -> None:
    client, topic = sdk.connect(), sdk.name("topic")
    for name in "abc":
        client.publish(topic, name, **{by: name})
    client.do("queue.pause", topic=topic, by=by, name="a")
    client.do("queue.pause", topic=topic, by=by, name="b", for_ms=LONG_MS)
    client.do("queue.pause", topic=topic, for_ms=LONG_MS)
    assert taken(client, topic) == []
    end = sdk.admin("queue.info", topic=topic)["resume_at"]
    first, second = listed(client, "queue.controls", topic)
    assert end - LONG_MS / 2 < second.pop("resume_at") < end + LONG_MS / 2
    assert [first, second] == [{by: name, "paused": True} for name in "ab"]
    client.do("queue.resume", topic=topic)
    assert taken(client, topic) == ["c"]
    client.do("queue.resume", topic=topic, by=by, name="a")
    assert taken(client, topic) == ["a"]


@each_selector
@pytest.mark.parametrize("name", [{}, {"name": ""}], ids=["absent", "empty"])
def test_a_missing_selector_never_means_all(sdk: Sdk, by: str, name: dict[str, str]) -> None:
    client, topic = sdk.connect(), sdk.name("topic")
    client.publish(topic, 1)
    for op in ("queue.pause", "queue.resume", "selection.peek", "selection.redrive",
               "selection.remove", "tenant.remove_plan", "tenant.counts"):
        assert client.fails(op, topic=topic, by=by, **name) == "invalid", op
    assert taken(client, topic) == [1]


@pytest.mark.parametrize("selector", [{}, {"by": "tenant", "name": "a"}])
def test_a_pause_of_zero_is_not_endless(sdk: Sdk, selector: dict[str, str]) -> None:
    client, topic = sdk.connect(), sdk.name("topic")
    client.publish(topic, 1, tenant="a")
    assert client.fails("queue.pause", topic=topic, for_ms=0, **selector) in (
        "invalid", "out_of_bounds")
    assert taken(client, topic) == [1]


@each_selector
def test_a_selection_is_browsed_redriven_and_removed(sdk: Sdk, by: str) -> None:
    client, topic, other = sdk.connect(), sdk.name("topic"), sdk.name("other")
    a, b = ({"topic": topic, "by": by, "name": name} for name in "ab")
    dead = []
    for name in "aab":
        dead.append(client.publish(topic, name, **{by: name}))
        client.take(topic).do("job.reject", reason="no")
    ready = client.publish(topic, 1, **{by: "a"})
    delayed = client.publish(topic, 2, delay_ms=LONG_MS, **{by: "a"})
    assert client.do("selection.peek", **a, count=9)["message_ids"] == [ready, delayed]
    assert client.do("selection.peek", **a, count=9, dead=True)["message_ids"] == dead[:2]
    assert client.do("selection.remove", **a, state="delayed")["count"] == 1
    assert client.do("selection.redrive", **a, to=other)["count"] == 2
    assert client.do("selection.remove", **b, dead=True)["count"] == 1
    sdk.wait_for_stats(topic, ready=1, delayed=0, dead=0)
    assert client.take(other).data == "a"


def test_empty_pages_do_not_end_a_selection(sdk: Sdk) -> None:
    client, topic = sdk.connect(), sdk.name("topic")
    selected = {"topic": topic, "by": "tenant", "name": "acme"}
    count = 11_000 if ENGINE == "embedded" else 100  # Redis does not pass these messages.
    fill(sdk, topic, count, tenant="acme")
    ids = fill(sdk, topic, 1001, group="g", tenant="acme", delay_ms=LONG_MS)
    client.do("queue.pause", **selected)
    if ENGINE == "embedded":
        assert sdk.admin("queue.groups", topic=topic)["groups"] == []
        assert sdk.admin("queue.remove", topic=topic, tenant="acme", state="delayed")["count"] == 0
    assert listed(client, "queue.blocked_groups", topic) == [
        {"group": "g", "id": ids[0], "state": "paused", "tenant": "acme", "messages": 1000}]
    assert client.do("selection.remove", **selected, state="delayed")["count"] == 1001
    assert sdk.admin("queue.drop", topic=topic)["count"] == count


def test_a_blocked_group_shows_its_failure(sdk: Sdk) -> None:
    client, topic = sdk.connect(), sdk.name("topic")
    first, _ = fill(sdk, topic, 2, group="g", tenant="acme")
    client.take(topic).do("job.nack", delay_ms=LONG_MS, reason="HTTP 503")
    assert listed(client, "queue.blocked_groups", topic) == [
        {"group": "g", "id": first, "state": "delayed", "reason": "HTTP 503", "tenant": "acme",
         "messages": 2}]
