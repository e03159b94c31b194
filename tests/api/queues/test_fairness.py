"""Tenants, limits on delivery and the filter of queue.peek, on either engine."""

import collections
import time

import pytest

from harness.rukun_cluster import wait_until
from api.protocols.test_api_calls import unique

LONG_MS = 600_000


class Topic:
    """A new topic. Each message's data is its tenant."""

    def __init__(self, rpc):
        self.rpc, self.name = rpc, unique("fair")

    def call(self, verb, **fields):
        return self.rpc.call(f"queue.{verb}", topic=self.name, **fields)

    def publish(self, tenants, **fields):
        """One message for each item, which is its tenant. "-" is no tenant."""
        self.call("publish", messages=[
            {"data": name, **fields, **({} if name == "-" else {"tenant": name})}
            for name in tenants])

    def consume(self, count, **fields):
        messages = self.call("consume", max=count, visibility_ms=LONG_MS, **fields)["messages"]
        assert all(one.get("tenant", "-") == one["message"] for one in messages)
        return messages


def tenants_of(messages):
    return "".join(one["message"] for one in messages)


@pytest.fixture
def topic(cluster):
    with cluster["n1"].connect() as rpc:
        yield Topic(rpc)


def test_tenants_take_turns_within_a_priority(topic):
    topic.publish("aaaa---bb")
    topic.publish("cc", priority=5)
    assert tenants_of(topic.consume(4)) == "cca-"
    assert "".join(tenants_of(topic.consume(1)) for _ in range(8)) == "ba-ba-a"


@pytest.mark.parametrize("backlog", [2000, pytest.param(100_000, marks=pytest.mark.slow)])
def test_a_backlog_does_not_delay_another_tenant(topic, backlog):
    for _ in range(backlog // 1000):
        topic.publish("a" * 1000)
    topic.publish("b")
    assert "b" in tenants_of(topic.consume(2))
    listed = topic.call("tenants", limit=1)
    assert listed["count"] == 2
    assert [(one["tenant"], one["ready"], one["in_flight"]) for one in listed["tenants"]] == [
        ("a", backlog - 1, 1)]
    topic.call("drop")


@pytest.mark.parametrize("setting", ["in_flight_max", "tenant_in_flight_max"])
def test_an_ack_wakes_a_consumer_that_waits_for_the_limit(cluster, topic, setting):
    topic.call("configure", **{setting: 2})
    assert topic.call("info")[setting] == 2
    topic.publish("aaaaa")
    first, _ = topic.consume(5)
    with cluster["n2"].connect() as other:
        waiting = other.send("queue.consume", topic=topic.name, max=5, wait_ms=LONG_MS // 2)
        wait_until(lambda: any(one["waiting"] for one in topic.call("consumers")["consumers"]),
                   what="a waiting consumer")
        assert topic.consume(5) == []
        topic.call("ack", id=first["id"])
        assert tenants_of(other.wait(waiting)["messages"]) == "a"
    topic.call("configure", **{setting: 0})
    assert tenants_of(topic.consume(5)) == "aa"


def test_a_limited_tenant_does_not_hold_up_the_others(topic):
    topic.call("configure", tenant_in_flight_max=1)
    topic.publish("aaa", priority=9)
    topic.publish("bb--")
    assert tenants_of(topic.consume(9)) == "ab-"


@pytest.mark.parametrize("setting, tenants", [("rate_max", "a"), ("tenant_rate_max", "ab")])
def test_waiting_consumers_get_messages_at_the_rate(topic, setting, tenants):
    rate, total = 20, 30
    topic.call("configure", **{setting: rate})
    topic.publish(tenants * total)
    counts = collections.Counter()
    began = time.monotonic()
    while counts.total() < total * len(tenants):
        batch = topic.consume(1000, wait_ms=15_000)
        assert batch, "the consumer was not woken"
        counts.update(tenants_of(batch))
        # One more for the rounding of the engine's clock.
        assert max(counts.values()) <= rate * (time.monotonic() - began + 1) + 1


def test_a_tenant_that_returns_starts_last(topic):
    topic.call("configure", tenant_rate_max=3)
    topic.publish("abbcc")
    topic.call("ack", id=topic.consume(2)[0]["id"])
    topic.publish("a")
    assert tenants_of(topic.consume(9)) == "cbac"


def test_peek_filters_by_state_and_shows_times(topic):
    topic.publish("ab")
    # On Redis, published_at is exact only at up to one message per millisecond.
    time.sleep(0.01)
    topic.publish("c", delay_ms=LONG_MS)
    assert tenants_of(topic.consume(1)) == "a"
    for state, tenant in [("in_flight", "a"), ("ready", "b"), ("delayed", "c")]:
        (line,) = topic.call("peek", state=state)["messages"]
        assert (line["state"], line["tenant"]) == (state, tenant)
        assert abs(line["published_at"] - time.time() * 1000) < 60_000
        if state == "ready":
            assert "due_at" not in line
        else:
            assert LONG_MS <= line["due_at"] - line["published_at"] < LONG_MS + 60_000


@pytest.mark.slow
def test_turns_and_limits_survive_a_restart_of_all_nodes(fresh):
    nodes = fresh().wait_ready()
    with nodes["n1"].connect() as rpc:
        topic = Topic(rpc)
        topic.call("configure", tenant_in_flight_max=2)
        topic.publish("aaabbbccc")
        assert tenants_of(topic.consume(4)) == "abca"
    for node in nodes:
        node.kill()
    nodes.start()
    with nodes.wait_ready()["n2"].connect() as topic.rpc:
        assert tenants_of(topic.consume(9)) == "bc"
