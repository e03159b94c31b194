"""Browsing, redriving and removing the jobs of a tenant or a group, on either engine."""

import pytest

from api.queues.topics import LONG_MS, Topic, bodies_of
from harness.rukun_cluster import wait_until


@pytest.fixture
def topic(cluster):
    with cluster["n1"].connect() as rpc:
        yield Topic(rpc)


def bury(topic):
    while jobs := topic.consume():
        topic.call("nack", ids=[job["id"] for job in jobs], dead=True)


@pytest.mark.parametrize("selector", ["tenant", "group"])
def test_a_selection_passes_a_long_stretch_of_other_jobs(topic, selector):
    topic.publish("first", **{selector: "a"})
    topic.publish(*[0] * 9000, tenant="b")
    topic.publish("last", **{selector: "a"})
    assert bodies_of(topic.lines("peek", "messages", **{selector: "a"})) == ["first", "last"]
    assert topic.total("remove", **{selector: "a"}) == 2
    assert topic.call("info")["ready"] == 9000
    assert topic.total("remove", tenant="b") == 9000
    assert topic.call("info")["bytes"] == 0


def test_a_removal_ends_although_publishes_go_on(topic):
    topic.publish(1, 2, 3, tenant="a")
    page = topic.call("remove", tenant="a", limit=1)
    while "after" in page:
        topic.publish("later", tenant="a")
        page = topic.call("remove", tenant="a", limit=1, after=page["after"])
    assert topic.drain() == ["later", "later"]


def test_a_removal_selects_a_state_and_records_the_ending(topic):
    topic.call("configure", keep_ms=LONG_MS)
    running, ready = topic.publish("running", "ready", tenant="a")
    [delayed] = topic.publish("delayed", tenant="a", delay_ms=LONG_MS)
    topic.consume(1)
    for state, job in [("delayed", delayed), ("in_flight", running), ("ready", ready)]:
        assert topic.call("job", id=job)["state"] == state
        assert topic.total("remove", tenant="a", state=state) == 1
        assert topic.call("job", id=job)["state"] == "removed"


def test_a_removal_ends_the_members_of_a_job_set(topic):
    where = {"topic": topic.name, "name": "set"}
    topic.rpc.call("jobset.open", **where)
    topic.call("publish", jobset="set", messages=[{"data": 1, "tenant": "a"}] * 3)
    topic.rpc.call("jobset.seal", **where)
    assert topic.total("remove", tenant="a") == 3
    wait_until(lambda: topic.rpc.call("jobset.info", **where)["removed"] == 3)


@pytest.mark.parametrize("selector", ["tenant", "group"])
@pytest.mark.parametrize("has_dead_topic", [False, True])
def test_only_the_selected_dead_letters_return(topic, selector, has_dead_topic):
    source = topic
    if has_dead_topic:
        source = Topic(topic.rpc, f"{topic.name}-failed")
        source.call("configure", keep_ms=LONG_MS)
        topic.call("configure", dead_topic=source.name)
    for name in "abc":
        topic.publish(*[f"{name}{number}" for number in range(3)], **{selector: name})
    bury(topic)
    dead = {} if has_dead_topic else {"dead": True}
    wait_until(lambda: len(source.call("peek", limit=100, **dead)["messages"]) == 9)
    assert source.total("remove", **dead, **{selector: "c"}) == 3
    assert source.total("redrive", limit=2, **{selector: "a"}) == 3
    wait_until(lambda: topic.call("info")["ready"] == 3)
    assert topic.drain() == ["a0", "a1", "a2"]
    assert bodies_of(source.call("peek", **dead)["messages"]) == ["b0", "b1", "b2"]


def test_blocked_groups_are_listed_with_the_cause(topic):
    failed = topic.publish(*range(1001), group="failing")[0]
    topic.call("nack", id=topic.consume(1)[0]["id"], delay_ms=LONG_MS, reason="HTTP 503")
    [running] = topic.publish(1, group="busy", tenant="a")
    topic.consume(1)
    topic.call("pause", group="stopped")
    paused = topic.publish(1, 2, group="stopped")[0]
    topic.publish(1, group="free")
    topic.publish(1, delay_ms=LONG_MS, unique={"key": "hidden", "replace": True})
    assert topic.lines("groups", "groups", limit=2) == [
        {"group": "failing", "id": failed, "state": "delayed", "reason": "HTTP 503",
         "messages": 1000},
        {"group": "busy", "id": running, "state": "in_flight", "tenant": "a", "messages": 1},
        {"group": "stopped", "id": paused, "state": "paused", "messages": 2}]


def test_one_tenant_is_found_by_name_and_by_search(topic):
    topic.publish(1, 2, tenant="acme")
    topic.publish(3, tenant="acme-2")
    [line] = topic.call("tenants", tenant="acme")["tenants"]
    assert (line["tenant"], line["ready"]) == ("acme", 2)
    assert topic.call("tenants", tenant="none")["tenants"] == []
    assert bodies_of(topic.lines("peek", "messages", search="acme")) == [1, 2]
    found = topic.lines("peek", "messages", search="acme", tenant="acme", limit=1)
    assert bodies_of(found) == [1, 2]
