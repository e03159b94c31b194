"""Rates with a period, plans, and pauses of a tenant or a group, on either engine."""

import time

import pytest

from api.queues.topics import LONG_MS, Topic, bodies_of
from harness.rukun_cluster import RpcError, wait_until

DAY_MS = 86_400_000


@pytest.fixture
def topic(cluster):
    with cluster["n1"].connect() as rpc:
        yield Topic(rpc)


def test_a_plan_replaces_the_defaults_of_one_tenant(topic):
    topic.call("configure", tenant_in_flight_max=2)
    topic.call("plan", tenant="big", in_flight_max=4)
    topic.call("plan", tenant="slow", rate_max=1, rate_period_ms=DAY_MS)
    for tenant in ("big", "slow", "usual"):
        topic.publish(*[tenant] * 6, tenant=tenant)
    assert sorted(bodies_of(topic.consume())) == ["big"] * 4 + ["slow"] + ["usual"] * 2
    assert topic.call("controls")["controls"] == [
        {"tenant": "big", "in_flight_max": 4, "paused": False},
        {"tenant": "slow", "rate_max": 1, "rate_period_ms": DAY_MS, "paused": False}]
    assert topic.call("info")["plans"] == 2
    topic.call("plan", tenant="slow")
    assert bodies_of(topic.consume()) == ["slow"]
    assert [line["tenant"] for line in topic.call("controls")["controls"]] == ["big"]


DAILY = {
    "topic": ("configure", {"rate_max": 3, "rate_period_ms": DAY_MS}, {"rate_max": 0}),
    "default": ("configure", {"tenant_rate_max": 3, "tenant_rate_period_ms": DAY_MS},
                {"tenant_rate_max": 0}),
    "plan": ("plan", {"tenant": "a", "rate_max": 3, "rate_period_ms": DAY_MS}, {"tenant": "a"}),
}


@pytest.mark.parametrize("kind", DAILY)
def test_only_time_refills_a_bucket(topic, kind):
    verb, limit, no_limit = DAILY[kind]
    topic.call(verb, **limit)
    topic.publish(1, 2, 3, tenant="a")
    assert topic.drain() == [1, 2, 3]
    topic.call("purge")
    topic.call(verb, **no_limit)
    topic.call(verb, **limit)
    topic.publish(4, tenant="a")
    assert topic.consume(wait_ms=1200) == []
    topic.call("drop")
    topic.call(verb, **limit)
    topic.publish(5, tenant="a")
    assert topic.drain() == [5]


@pytest.mark.nightly
def test_a_waiting_consumer_gets_jobs_at_the_rate_of_a_plan(topic):
    rate, period_s = 4, 1.5
    topic.call("plan", tenant="a", rate_max=rate, rate_period_ms=int(period_s * 1000))
    topic.publish(*range(7), tenant="a")
    began, seen = time.monotonic(), []
    while len(seen) < 7:
        jobs = topic.consume(wait_ms=15_000)
        assert jobs, "the consumer was not woken"
        seen += bodies_of(jobs)
        assert len(seen) <= rate * ((time.monotonic() - began + 0.01) / period_s + 1)
    assert seen == list(range(7))


@pytest.mark.parametrize("selector", ["tenant", "group"])
def test_paused_jobs_wait_in_order_while_others_go_on(topic, selector):
    topic.publish(1, 2, **{selector: "a"})
    [running] = topic.consume(1)
    topic.call("pause", **{selector: "a"})
    topic.publish(3, priority=0, **{selector: "a"})
    topic.publish("other", **{selector: "b"})
    topic.call("ack", id=running["id"])
    assert topic.drain(group_batch=True) == ["other"]
    assert topic.call("controls")["controls"] == [{selector: "a", "paused": True}]
    info = topic.call("info")
    assert (info["paused"], info["pauses"], info["ready"]) == (False, 1, 2)
    topic.call("resume")
    topic.call("resume", **{"group" if selector == "tenant" else "tenant": "a"})
    assert topic.drain() == []
    topic.call("resume", **{selector: "a"})
    jobs = topic.consume(group_batch=True)
    assert [(job["message"], job["attempt"]) for job in jobs] == [(2, 1), (3, 1)]


def test_a_batch_of_a_group_stops_at_a_paused_tenant(topic):
    for body, tenant in enumerate("aaba"):
        topic.publish(body, group="g", tenant=tenant)
    topic.call("pause", tenant="b")
    assert topic.drain(group_batch=True) == [0, 1]
    [blocked] = topic.call("groups")["groups"]
    assert (blocked["state"], blocked["tenant"], blocked["messages"]) == ("paused", "b", 2)


@pytest.mark.parametrize("selector", [{}, {"tenant": "a"}, {"group": "a"}])
def test_the_end_of_a_pause_wakes_a_consumer(cluster, topic, selector):
    topic.publish("job", **selector)
    with cluster["n2"].connect() as rpc:
        topic.call("pause", for_ms=400, **selector)
        assert bodies_of(Topic(rpc, topic.name).consume(wait_ms=LONG_MS // 2)) == ["job"]
    assert topic.call("controls")["controls"] == []


@pytest.mark.parametrize("selector", [{}, {"tenant": "a"}, {"group": "a"}])
@pytest.mark.parametrize("first", [{}, {"for_ms": LONG_MS}])
def test_no_pause_shortens_another(topic, selector, first):
    topic.publish("job", **selector)
    topic.call("pause", **selector, **first)
    topic.call("pause", for_ms=1, **selector)
    assert topic.consume(wait_ms=100) == []
    state = topic.call("controls")["controls"][0] if selector else topic.call("info")
    assert state["paused"] and ("resume_at" in state) == bool(first)


def test_paused_jobs_expire(topic):
    topic.call("pause", tenant="a")
    topic.publish("job", tenant="a", ttl_ms=50)
    wait_until(lambda: topic.call("stats")["expired"] == 1)


def test_controls_are_listed_in_pages_and_end_with_the_topic(topic):
    names = [f"n{number:02}" for number in range(12)]
    for name in names:
        topic.call("plan", tenant=name, in_flight_max=1)
        topic.call("pause", group=name)
    lines = topic.lines("controls", "controls", limit=5)
    assert [line.get("group") or line["tenant"] for line in lines] == names * 2
    assert topic.call("controls", group="n03")["controls"] == [{"group": "n03", "paused": True}]
    assert topic.call("controls", tenant="none")["controls"] == []
    topic.call("drop")
    topic.publish(1, 2, tenant="n00")
    topic.publish(3, group="n00")
    assert len(topic.consume()) == 3
    assert topic.call("controls")["controls"] == []


@pytest.mark.parametrize("verb, fields, field", [
    ("pause", {"tenant": None}, "tenant"),
    ("pause", {"tenant": ""}, "tenant"),
    ("pause", {"group": None}, "group"),
    ("pause", {"tenant": "a", "group": "g"}, "group"),
    ("pause", {"for_ms": 0}, "for_ms"),
    ("resume", {"group": ""}, "group"),
    ("remove", {}, "tenant"),
    ("remove", {"tenant": None}, "tenant"),
    ("remove", {"tenant": "a", "after": "nonsense"}, "after"),
    ("redrive", {"tenant": None}, "tenant"),
    ("peek", {"group": None}, "group"),
    ("plan", {"rate_max": 1}, "tenant"),
    ("plan", {"tenant": "a", "rate_max": 0}, "rate_max"),
    ("plan", {"tenant": "a", "rate_period_ms": 60_000}, "rate_max"),
    ("plan", {"tenant": "a", "rate_max": 1, "rate_period_ms": 999}, "rate_period_ms"),
    ("configure", {"rate_period_ms": DAY_MS + 1}, "rate_period_ms"),
    ("controls", {"after": "nonsense"}, "after"),
])
def test_bad_input_is_named_and_changes_nothing(topic, verb, fields, field):
    topic.publish("job", tenant="a", group="g")
    with pytest.raises(RpcError, match=field):
        topic.call(verb, **fields)
    assert topic.call("controls")["controls"] == []
    assert topic.drain() == ["job"]


@pytest.mark.parametrize("verb, fields", [
    ("plan", {"in_flight_max": 1}), ("pause", {}), ("remove", {}), ("peek", {})])
def test_a_fan_out_topic_rejects_selectors(topic, verb, fields):
    topic.call("subscribe", to=f"{topic.name}-copy")
    with pytest.raises(RpcError, match="subscri"):
        topic.call(verb, tenant="a", **fields)
