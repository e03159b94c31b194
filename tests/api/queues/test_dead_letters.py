"""Dead letters behave the same in <topic>/dead and in a dead_topic, on every engine."""

import time

import pytest

from harness.rukun_cluster import RpcError, wait_until
from api.protocols.test_api_calls import unique
from api.queues.test_job_controls import HOUR_MS, new_topic, rpc, take  # noqa: F401 (a fixture)

TIMED_OUT = "visibility timeout expired"


class Queues:
    """A topic that allows one delivery, and its dead-letter queue."""

    def __init__(self, connection, has_dead_topic):
        self.rpc = connection
        settings = {"dead_topic": unique("failed")} if has_dead_topic else {}
        self.topic, _ = new_topic(connection, deliveries_max=1, **settings)
        self.dead = settings.get("dead_topic", self.topic + "/dead")
        connection.call("queue.configure", topic=self.dead)

    def publish(self, data, **fields):
        return self.rpc.call("queue.publish", topic=self.topic, data=data, **fields)["id"]

    def lines(self, topic, count):
        """The messages of a topic, once it has that many."""
        def peek():
            return self.rpc.call("queue.peek", topic=topic)["messages"]

        wait_until(lambda: len(peek()) == count)
        return peek()

    def time_out(self):
        return take(self.rpc, self.topic, visibility_ms=100)

    def reject(self, **fields):
        self.rpc.call("queue.nack", id=take(self.rpc, self.topic)["id"], **fields)

    def redrive(self):
        is_own = self.dead.endswith("/dead")
        return self.rpc.call("queue.redrive", topic=self.topic if is_own else self.dead)["count"]


@pytest.fixture(params=[False, True], ids=["own", "dead_topic"])
def queues(request, rpc):  # noqa: F811
    return Queues(rpc, request.param)


def test_a_dead_letter_says_when_and_why_it_failed(queues):
    queues.publish(1)
    queues.publish(2)
    start_ms = time.time() * 1000
    queues.reject(reason="bad input")
    queues.time_out()
    lines = queues.lines(queues.dead, 2)
    assert [line["headers"]["rukun-reason"] for line in lines] == ["bad input", TIMED_OUT]
    assert start_ms - 5000 < lines[0]["failed_at"] < lines[1]["failed_at"] < start_ms + 60_000
    assert all(name.startswith("rukun-") for line in lines for name in line["headers"])

    assert queues.redrive() == 2
    lines = queues.lines(queues.topic, 2)
    assert not any("failed_at" in line for line in lines)
    assert "rukun-reason" not in lines[1].get("headers", {})


def test_a_late_ack_finishes_a_dead_letter(queues):
    follow_ups = unique("next")
    queues.rpc.call("queue.configure", topic=queues.topic, keep_ms=HOUR_MS)
    message = queues.publish(1)
    job = queues.time_out()
    status = queues.rpc.call("queue.job", id=message, wait_ms=15000)
    assert (status["state"], status["reason"]) == ("dead", TIMED_OUT)
    queues.lines(queues.dead, 1)
    with pytest.raises(RpcError, match="stale_delivery"):
        queues.rpc.call("queue.extend", id=job["id"], visibility_ms=1000)

    queues.rpc.call("queue.ack", id=job["id"], value=7, publish=[{"topic": follow_ups, "data": 2}])
    assert take(queues.rpc, follow_ups)["message"] == 2
    queues.lines(queues.dead, 0)
    status = queues.rpc.call("queue.job", id=message)
    assert (status["state"], status["result"]) == ("done", 7)
    with pytest.raises(RpcError, match="gone"):
        queues.rpc.call("queue.ack", id=job["id"])


def test_a_redrive_restores_the_unique_key_and_ends_late_acks(queues):
    key = {"key": "customer-7", "scope": "acked"}
    queues.publish("first", unique=key)
    job = queues.time_out()
    queues.lines(queues.dead, 1)
    queues.redrive()
    [line] = queues.lines(queues.topic, 1)
    assert queues.publish("second", unique=key) == line["id"]
    with pytest.raises(RpcError, match="stale_delivery"):
        queues.rpc.call("queue.ack", id=job["id"])


@pytest.mark.parametrize("keep_ms", [0, 1, HOUR_MS])
def test_the_id_names_the_job_through_redrives(queues, keep_ms):
    call = queues.rpc.call
    call("queue.configure", topic=queues.topic, keep_ms=keep_ms)
    message, earlier = queues.publish(1), []
    published_at = call("queue.job", id=message)["published_at"]
    for selection in ({}, {"ids": [message]}):
        job = take(queues.rpc, queues.topic)
        assert job["message_id"] == message and job["id"] not in earlier
        assert job["attempt"] == 1 or queues.dead.endswith("/dead")
        earlier.append(job["id"])
        call("queue.nack", id=job["id"], reason="declined")
        [letter] = queues.lines(queues.dead, 1)
        status = call("queue.job", id=message, wait_ms=15000)
        assert (status["state"], status["reason"], status["failures"]) == ("dead", "declined", 1)
        assert call("queue.job", id=letter["id"])["topic"] == queues.dead
        began = time.monotonic()
        assert call("queue.redrive", topic=queues.dead, **selection)["count"] == 1
        # The response waits for the relay, unless that is slow.
        assert call("queue.job", id=message)["state"] == "ready" or time.monotonic() - began > 0.05
        [line] = queues.lines(queues.topic, 1)
        assert all(name.startswith("rukun-") for name in line["headers"] | letter["headers"])
        status = call("queue.job", id=message)
        assert (status["state"], status["published_at"]) == ("ready", published_at)
    assert call("queue.delete", id=message)["deleted"]
    queues.lines(queues.topic, 0)


def test_a_job_can_be_cancelled_on_its_way_back(rpc):  # noqa: F811
    queues = Queues(rpc, True)
    message = queues.publish("cancelled")
    queues.publish("kept")
    for _ in range(2):
        queues.reject()
    queues.lines(queues.dead, 2)
    queues.publish("blocker")
    rpc.call("queue.configure", topic=queues.topic, messages_max=1)
    assert queues.redrive() == 2
    assert rpc.call("queue.job", id=message)["state"] == "dead"
    assert rpc.call("queue.delete", id=message)["deleted"]
    rpc.call("queue.ack", id=take(rpc, queues.topic)["id"])
    assert take(rpc, queues.topic)["message"] == "kept"


@pytest.mark.parametrize("has_topics", [False, True])
def test_an_unreceived_delivery_leaves_no_dead_letter(queues, has_topics):
    message = queues.publish(1, unique={"key": "k", "scope": "acked"})
    source = {"topics": [queues.topic, "idle"]} if has_topics else {"topic": queues.topic}
    request = {**source, "max": 1, "visibility_ms": 100, "client": unique("lost"), "seq": 1}
    assert queues.rpc.call("queue.consume", **request)["messages"]
    queues.lines(queues.dead, 1)
    assert queues.rpc.call("queue.consume", **request)["messages"] == []
    job = take(queues.rpc, queues.topic, details=True, report_failures=True)
    assert (job["message_id"], job["deliveries"]) == (message, 1)
    assert not job.keys() & {"alone", "failures"}
    assert queues.publish(2, unique={"key": "k", "scope": "acked"}) == message
    queues.lines(queues.dead, 0)


def test_the_first_dead_letter_of_a_new_dead_topic_is_recalled(rpc):  # noqa: F811
    for _ in range(10):  # the letter and its recall should share a relay batch
        topic, [message] = new_topic(rpc, 1, deliveries_max=1, dead_topic=unique("absent"))
        request = {"topic": topic, "visibility_ms": 100, "client": unique("lost"), "seq": 1}
        rpc.call("queue.consume", **request, max=1)
        time.sleep(0.101)
        if not rpc.call("queue.consume", **request, max=1)["messages"]:
            assert take(rpc, topic)["message_id"] == message


def test_a_redriven_firing_blocks_its_schedule(queues):
    name = unique("overlap")
    queues.rpc.call("schedule.set", name=name, topic=queues.topic, every_ms=HOUR_MS, overlap="skip")
    queues.rpc.call("schedule.run", name=name)
    queues.reject()
    queues.lines(queues.dead, 1)
    queues.redrive()
    [line] = queues.lines(queues.topic, 1)
    assert queues.rpc.call("schedule.run", name=name)["id"] == line["id"]
    queues.rpc.call("schedule.delete", name=name)


def test_a_group_keeps_its_order_when_later_messages_time_out_first(queues):
    for number in range(3):
        queues.publish(number, group="g")
    first = queues.rpc.call("queue.consume", topic=queues.topic, max=3, group_batch=True,
                            visibility_ms=HOUR_MS)["messages"]
    later = [job["id"] for job in first[1:]]
    queues.rpc.call("queue.extend", ids=later, visibility_ms=100)
    wait_until(lambda: queues.rpc.call("queue.info", topic=queues.topic)["in_flight"] == 1)
    queues.rpc.call("queue.extend", id=first[0]["id"], visibility_ms=100)
    assert [line["message"] for line in queues.lines(queues.dead, 3)] == [0, 1, 2]
    queues.redrive()
    assert [line["message"] for line in queues.lines(queues.topic, 3)] == [0, 1, 2]


def test_subscribers_of_a_dead_topic_get_plain_copies(rpc):  # noqa: F811
    queues, subscriber = Queues(rpc, True), unique("subscriber")
    rpc.call("queue.subscribe", topic=queues.dead, to=subscriber)
    queues.publish(1, unique={"key": "k", "scope": "acked"})
    rpc.call("queue.configure", topic=subscriber)
    job = queues.time_out()
    [line] = queues.lines(subscriber, 1)
    assert "failed_at" not in line
    assert sorted(line["headers"]) == ["rukun-reason", "rukun-source", "rukun-source-id"]
    # The follow-up is behind the retraction in the same outbox.
    rpc.call("queue.ack", id=job["id"], publish=[{"topic": queues.dead, "data": 2}])
    assert [line["message"] for line in queues.lines(subscriber, 2)] == [1, 2]
