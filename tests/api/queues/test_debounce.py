"""`unique.replace`, jobs by their key, and live progress, on either engine."""

import time

import pytest

from api.queues.topics import LONG_MS, Topic, bodies_of
from harness.rukun_cluster import RpcError, wait_until

YEAR_2100_MS = 4_102_444_800_000
KEY = {"key": "doc", "replace": True}


@pytest.fixture
def topic(cluster):
    with cluster["n1"].connect() as rpc:
        yield Topic(rpc)


def debounce(topic, body, **fields):
    return topic.call("publish", data=body, **{"unique": KEY, **fields})


def test_a_waiting_job_keeps_its_id_and_place_and_takes_the_new_data(topic):
    first = debounce(topic, "old", headers={"old": "1"})
    topic.publish("other")
    second = debounce(topic, "new", headers={"new": "2"})
    assert "replaced" not in first and (second["id"], second["replaced"]) == (first["id"], True)
    jobs = topic.consume()
    assert bodies_of(jobs) == ["new", "other"]
    assert jobs[0]["headers"] == {"new": "2"} and "group" not in jobs[0]


def test_a_batch_reports_what_it_replaced(topic):
    messages = [{"data": number, "unique": KEY} for number in range(3)]
    results = topic.call("publish", messages=messages)["results"]
    assert [result.get("replaced", False) for result in results] == [False, True, True]
    assert topic.drain() == [2]


@pytest.mark.nightly
def test_a_burst_postpones_the_job_up_to_the_maximum(topic):
    began, jobs = time.monotonic(), []
    while not jobs:
        assert time.monotonic() - began < 15
        debounce(topic, "edit", delay_ms=300, unique={**KEY, "delay_max_ms": 600})
        jobs = topic.consume(wait_ms=20)
    assert time.monotonic() - began > 0.29
    debounce(topic, "edit", delay_ms=300)
    debounce(topic, "edit", delay_ms=LONG_MS)
    topic.call("ack", id=jobs[0]["id"])
    assert topic.consume(wait_ms=500) == []


def test_a_late_ack_does_not_delete_replaced_data(topic):
    debounce(topic, "old")
    [late] = topic.consume(visibility_ms=100)
    wait_until(lambda: topic.call("info")["in_flight"] == 0)
    assert debounce(topic, "new")["replaced"]
    with pytest.raises(RpcError, match="gone"):
        topic.call("ack", id=late["id"])
    assert [(job["message"], job["attempt"]) for job in topic.consume()] == [("new", 1)]


@pytest.mark.parametrize("verb, fields, ending", [
    ("ack", {}, "done"), ("nack", {}, "removed"), ("nack", {"dead": True}, "removed")])
def test_a_successor_waits_for_the_running_job(topic, verb, fields, ending):
    topic.call("configure", keep_ms=LONG_MS)
    first = debounce(topic, "old")["id"]
    [running] = topic.consume()
    second = debounce(topic, "newer")["id"]
    assert debounce(topic, "newest")["id"] == second != first
    assert topic.consume() == []
    assert topic.call("job", unique_key="doc")["id"] == second
    topic.call(verb, id=running["id"], **fields)
    assert topic.call("job", id=first)["state"] == ending
    assert topic.drain() == ["newest"]
    assert topic.call("info")["dead"] == 0


def test_a_redriven_job_yields_to_its_successor(topic):
    debounce(topic, "old")
    topic.call("nack", id=topic.consume()[0]["id"], dead=True)
    debounce(topic, "new")
    topic.call("redrive")
    assert topic.drain() == ["new"]


@pytest.mark.parametrize("settle, fields", [
    ("nack", {"delay_ms": LONG_MS}), ("return", {"snooze": True}), ("nack", {"dead": True})])
def test_a_delivered_job_ends_in_favor_of_a_new_one(topic, settle, fields):
    topic.call("configure", keep_ms=LONG_MS)
    first = debounce(topic, "old")["id"]
    topic.call(settle, id=topic.consume()[0]["id"], **fields)
    second = debounce(topic, "new")["id"]
    status = topic.call("job", id=first)
    assert (status["state"], status["replaced_by"]) == ("removed", second) and second != first
    topic.call("redrive")
    assert topic.drain() == ["new"]


def test_a_waiting_holder_without_replace_ends(topic):
    topic.call("configure", keep_ms=LONG_MS)
    first = topic.call("publish", data="at 10", unique={"key": "doc"}, delay_ms=LONG_MS)["id"]
    second = debounce(topic, "at 11")
    assert second["replaced"] and topic.call("job", id=first)["replaced_by"] == second["id"]
    assert bodies_of(topic.call("peek")["messages"]) == ["at 11"]


@pytest.mark.parametrize("obstacle", ["in_flight", "group", "jobset"])
def test_any_other_holder_without_replace_fails_the_publish(topic, obstacle):
    if obstacle == "jobset":
        topic.rpc.call("jobset.open", topic=topic.name, name="name")
    fields = {} if obstacle == "in_flight" else {obstacle: "name"}
    topic.call("publish", data="theirs", unique={"key": "doc", "scope": "acked"}, **fields)
    if obstacle == "in_flight":
        topic.consume()
    with pytest.raises(RpcError, match='exists.*"doc" was published without replace'):
        topic.call("publish", messages=[{"data": "other"}, {"data": "mine", "unique": KEY}])
    assert bodies_of(topic.call("peek")["messages"]) == ["theirs"]


def test_a_batch_cannot_replace_its_own_grouped_message(topic):
    with pytest.raises(RpcError, match="item 1 cannot replace item 0"):
        topic.call("publish", messages=[{"data": 0, "unique": {"key": "doc"}, "group": "g"},
                                        {"data": 1, "unique": KEY}])


@pytest.mark.parametrize("holder", [{"tenant": "other", "unique": KEY},
                                    {"unique": {"key": "doc", "scope": "window"}}])
def test_another_holder_stays_and_loses_the_key(topic, holder):
    topic.call("publish", data="theirs", **holder)
    mine = debounce(topic, "mine")
    assert "replaced" not in mine
    assert topic.call("job", unique_key="doc")["id"] == mine["id"]
    assert topic.drain() == ["theirs", "mine"]


def test_a_repeated_publish_id_replaces_nothing(topic):
    debounce(topic, "first", publish_id="1")
    debounce(topic, "second", publish_id="2")
    debounce(topic, "first", publish_id="1")
    assert topic.drain() == ["second"]


def test_copies_and_follow_ups_replace_on_arrival(topic):
    source = Topic(topic.rpc)
    source.call("subscribe", to=topic.name)
    debounce(topic, "direct")
    debounce(source, "copy")
    wait_until(lambda: bodies_of(topic.call("peek")["messages"]) == ["copy"])
    step = Topic(topic.rpc)
    step.publish("step")
    step.call("ack", id=step.consume()[0]["id"],
              publish=[{"topic": topic.name, "data": "follow-up", "unique": KEY}])
    wait_until(lambda: bodies_of(topic.call("peek")["messages"]) == ["follow-up"])


def test_growth_counts_toward_the_limits(topic):
    topic.call("configure", messages_max=1, bytes_max=2000)
    debounce(topic, "small")
    assert debounce(topic, "x" * 1000)["replaced"]
    with pytest.raises(RpcError, match="bytes_max"):
        debounce(topic, "x" * 3000)
    assert topic.drain() == ["x" * 1000]


def test_a_delete_by_key_also_removes_the_predecessor(topic):
    debounce(topic, "old")
    [running] = topic.consume()
    debounce(topic, "new")
    assert topic.call("delete", unique_key="doc")["deleted"]
    with pytest.raises(RpcError, match="gone"):
        topic.call("nack", id=running["id"])
    assert topic.drain() == []
    with pytest.raises(RpcError, match="not_found"):
        topic.call("job", unique_key="doc")


@pytest.mark.parametrize("fields, field", [
    ({"unique": {**KEY, "scope": "window"}}, "scope"),
    ({"group": "g"}, "group"),
    ({"jobset": "set"}, "jobset"),
    ({"unique": {"key": "doc", "delay_max_ms": 5}}, "replace"),
    ({"unique": {**KEY, "delay_max_ms": 5}, "delay_ms": 6}, "delay_max_ms"),
    ({"unique": {**KEY, "delay_max_ms": 5}, "deliver_at": YEAR_2100_MS}, "delay_max_ms"),
])
def test_bad_input_is_named_and_replaces_nothing(topic, fields, field):
    debounce(topic, "kept")
    with pytest.raises(RpcError, match=field):
        debounce(topic, "rejected", **fields)
    assert topic.drain() == ["kept"]


@pytest.mark.parametrize("keep_ms", [0, LONG_MS])
def test_a_watcher_hears_of_each_change(cluster, topic, keep_ms):
    topic.call("configure", keep_ms=keep_ms, retry_ms=0)
    [job] = topic.publish("export")
    with cluster["n2"].connect() as watcher:
        def after(change):
            revision = topic.call("job", id=job)["revision"]
            waiting = watcher.send("queue.job", id=job, after_revision=revision, wait_ms=300_000)
            watcher.call("queue.job", id=job)  # by now, the wait has most likely begun
            result = change()
            status = watcher.wait(waiting)
            assert status["revision"] != revision
            return result, status

        [delivery], status = after(topic.consume)
        assert status["state"] == "in_flight"
        for done in (10, 20):
            _, status = after(lambda n=done: topic.call("progress", id=delivery["id"], value=n))
            assert status["progress"] == done
        _, status = after(lambda: topic.call("nack", id=delivery["id"], delay_ms=LONG_MS))
        assert (status["state"], status["progress"]) == ("delayed", 20)
    assert topic.call("job", id=job, after_revision=status["revision"], wait_ms=50) == status


def test_progress_without_history_ends_with_the_job(topic):
    [job] = topic.publish("export")
    [delivery] = topic.consume()
    topic.call("progress", id=delivery["id"], value=1)
    topic.call("ack", id=delivery["id"])
    with pytest.raises(RpcError, match="not_found"):
        topic.call("job", id=job)
