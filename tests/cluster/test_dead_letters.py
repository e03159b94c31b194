"""Dead letters behave the same in <topic>/dead and in a dead_topic, on every engine."""

import time

import pytest

from harness.rukun_cluster import wait_until
from test_api_calls import unique
from test_job_controls import new_topic, rpc, take  # noqa: F401 (a fixture)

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
