"""Publishes that take several round trips to Redis, because they create their topic."""
import socket
import threading

import msgpack
import pytest
from harness.redis_server import Redis, Tap

from harness.rukun_cluster import Cluster


@pytest.fixture(scope="module")
def tap():
    with Redis() as redis, Tap(redis) as tap:
        yield tap


@pytest.fixture(scope="module")
def node(tap):
    with Cluster(size=1, flags=["--engine", "redis", "--redis-url", tap.url()]) as cluster:
        yield cluster.wait_ready()["n1"]


def pipeline(node, publishes):
    """Sends all on one connection without waiting, and returns the error or None of each."""
    host, port = node.rpc.rsplit(":", 1)
    with socket.create_connection((host, int(port)), timeout=30) as link:
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        responses = msgpack.Unpacker(link.makefile("rb", buffering=0), read_size=4096)
        link.sendall(msgpack.packb([0, 0, "hello", [{"protocol": 1}]]))
        assert next(responses)[2] is None
        for number, fields in enumerate(publishes, 1):
            link.sendall(msgpack.packb([0, number, "queue.publish", [fields]]))
        return [next(responses)[2] for _ in range(number)]


def publish_pipelined(node, topic, count):
    publishes = [{"topic": topic, "data": number, "group": "g"} for number in range(count)]
    assert pipeline(node, publishes) == [None] * count


def stored(node, topic):
    page = node.post("/queue/peek", {"topic": topic, "limit": 1000})
    return [line["message"] for line in page["messages"]] if page.status == 200 else []


def test_a_publish_that_redis_does_not_respond_to_is_not_acknowledged(node, tap):
    """The publishes wait for the ownership check, and Redis stalls after it. Their deadlines
    differ, so that the node's timers expire in various orders."""
    is_checking, are_sent, is_over = (threading.Event() for _ in range(3))

    def stall(data):
        if is_checking.is_set() and b"slow" in data:
            is_over.wait(30)
        elif b"rukun:meta" in data:
            is_checking.set()
            are_sent.wait(30)

    def publishes():
        for number in range(50):
            yield {"topic": f"slow{number}", "data": 1, "deadline_ms": 500 + 7 * number}
            assert is_checking.wait(30)
        are_sent.set()

    tap.before = stall
    try:
        errors = pipeline(node, publishes())
    finally:
        is_over.set()
    assert {error and error["code"] for error in errors} <= {"unavailable", "unknown_outcome"}


def test_pipelined_publishes_that_create_a_topic_keep_their_order(node):
    for topic in ("first", "second", "third"):
        publish_pipelined(node, topic, 500)
        assert stored(node, topic) == list(range(500))


def test_pipelined_publishes_keep_their_order_after_redis_lost_the_topic(node, tap):
    publish_pipelined(node, "lost", 1)
    tap.redis("FLUSHALL")
    publish_pipelined(node, "lost", 500)
    assert stored(node, "lost") == list(range(500))
