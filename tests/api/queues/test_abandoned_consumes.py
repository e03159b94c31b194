"""What happens to the deliveries of a consume whose client leaves, on every engine."""

import contextlib
from collections.abc import Iterator
from typing import Any

import msgpack
import pytest

from harness.engine_markers import OWN_REDIS
from harness.rukun_cluster import Cluster, Node, Rpc, RpcError, wait_until
from api.protocols.test_api_calls import unique

LONG_MS = 600_000
Fields = dict[str, Any]
pauses_the_store = pytest.mark.engines("embedded", *OWN_REDIS, reason="pauses its Redis server")


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Cluster(flags=["--groups", "1"]) as nodes:
        yield nodes.wait_ready()


@pytest.fixture
def node(cluster: Cluster) -> Node:
    return cluster.leader(0 if cluster.redis else 1)


@pytest.fixture
def rpc(node: Node) -> Iterator[Rpc]:
    with node.connect() as connection:
        yield connection


def new_consume(rpc: Rpc, has_id: bool = True) -> Fields:
    """The fields of a consume from a new topic with one message."""
    topic = unique("abandoned")
    rpc.call("queue.publish", topic=topic, data=1)
    request_id = {"client": topic, "seq": 1} if has_id else {}
    return {"topic": topic, "max": 1, "visibility_ms": LONG_MS, **request_id}


def ping(rpc: Rpc) -> None:
    """Returns after the node has acted on everything that was sent before."""
    for _ in range(2):  # the second is read in a later event loop iteration
        with pytest.raises(RpcError):  # a rejection needs neither a quorum nor Redis
            rpc.call("no.such_method")


@contextlib.contextmanager
def stalled_writes(node: Node) -> Iterator[None]:
    store = node.cluster.redis
    paused = [store.own] if store else [other for other in node.cluster if other is not node]
    for process in paused:
        process.pause()
    try:
        yield
    finally:
        for process in paused:
            process.resume()


def abandon(node: Node, consume: Fields, cancels: bool = False) -> None:
    """The client leaves while the node waits for the consume to be stored."""
    dropped = node.metric("rukun_calls_dropped_total")
    with stalled_writes(node):
        with node.connect() as leaver:
            number = leaver.send("queue.consume", **consume)
            ping(leaver)
            if cancels:
                leaver.sock.sendall(msgpack.packb([2, "cancel", [number]]))
                ping(leaver)
        wait_until(lambda: node.metric("rukun_calls_dropped_total") > dropped, pause=0.005)


def check_held(rpc: Rpc, messages: list[Fields]) -> None:
    rpc.call("queue.publish", topic=unique("barrier"), data=1)  # a requeue would come first
    assert messages
    for message in messages:
        assert rpc.call("queue.ack", id=message["id"])["ack"]


@pauses_the_store
def test_an_abandoned_replay_requeues_nothing(node: Node, rpc: Rpc) -> None:
    consume = new_consume(rpc)
    messages = rpc.call("queue.consume", **consume)["messages"]
    abandon(node, consume)
    check_held(rpc, messages)


@pauses_the_store
def test_a_retry_holds_what_the_abandoned_attempt_took(node: Node, rpc: Rpc) -> None:
    consume = new_consume(rpc)
    abandon(node, consume)
    check_held(rpc, rpc.call("queue.consume", **consume)["messages"])


@pytest.mark.parametrize("cancels", [True, False], ids=["cancelled", "no request ID"])
@pauses_the_store
def test_a_consume_that_is_not_retried_is_requeued(node: Node, rpc: Rpc, cancels: bool) -> None:
    consume = new_consume(rpc, has_id=cancels)
    abandon(node, consume, cancels)
    again = rpc.call("queue.consume", topic=consume["topic"], max=1, wait_ms=15000, details=True)
    assert [message["deliveries"] for message in again["messages"]] == [1]


def test_a_retry_holds_what_was_taken_from_several_topics(node: Node, rpc: Rpc) -> None:
    def leaves_midway() -> bool:
        topics = [unique("abandoned") for _ in range(64)]
        for number in [rpc.send("queue.publish", topic=topic, data=1) for topic in topics]:
            rpc.wait(number)
        consume = {"topics": topics, "max": 64, "visibility_ms": LONG_MS, "client": topics[0],
                   "seq": 1}
        with node.connect() as leaver:
            leaver.send("queue.consume", **consume)
            wait_until(lambda: rpc.call("queue.stats", topic=topics[1])["in_flight"], pause=0)
        wait_until(lambda: node.metric("rukun_multi_topic_consumes_in_flight") == 0)
        messages = rpc.call("queue.consume", **consume)["messages"]
        check_held(rpc, messages)
        return len(messages) < len(topics)

    wait_until(leaves_midway, timeout=60)


def test_the_surplus_of_a_replay_is_not_requeued(rpc: Rpc) -> None:
    topics = [new_consume(rpc)["topic"] for _ in range(2)]
    consume = {"topics": topics, "visibility_ms": LONG_MS, "client": topics[0], "seq": 1}
    messages = rpc.call("queue.consume", **consume, max=2)["messages"]
    assert len(messages) == 2
    assert rpc.call("queue.consume", **consume, max=1)["messages"] == messages[:1]
    check_held(rpc, messages)
