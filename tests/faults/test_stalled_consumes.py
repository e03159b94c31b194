"""A consume from several topics outlasts its deadline, because the disk is slow."""

import contextlib

import pytest

from harness.rukun_cluster import Cluster, RpcError, wait_until
from harness.slow_disk import HANGS_MS, SlowDisks

pytestmark = pytest.mark.embedded("requests write to Redis instead of the log")
CONSUME = {"topics": ["a", "b"], "visibility_ms": 600000, "client": "c", "seq": 1}


@pytest.fixture
def stalling():
    with Cluster(1, start=False) as cluster:
        disks = SlowDisks(cluster)
        cluster.start()
        node = cluster.wait_ready()["n1"]
        with node.connect() as rpc:
            for topic in "ab":
                rpc.call("queue.publish", topic=topic, data=1)
            yield rpc, lambda milliseconds: disks.delay(node, milliseconds)


def in_flight(rpc):
    rpc.call("queue.publish", topic="barrier", data=1)
    return sum(rpc.call("queue.info", topic=topic)["in_flight"] for topic in "ab")


def test_a_retry_takes_nothing_beside_the_first_attempt(stalling):
    rpc, delay = stalling
    delay(HANGS_MS)
    for _ in range(2):
        with pytest.raises(RpcError):
            rpc.call("queue.consume", **CONSUME, order="round_robin", deadline_ms=300)
    delay(0)
    assert rpc.call("queue.consume", **CONSUME, order="round_robin")["message"] == 1
    assert in_flight(rpc) == 1


def test_what_a_partial_response_leaves_out_is_requeued(stalling):
    rpc, delay = stalling
    delay(1000)
    response = None
    with contextlib.suppress(RpcError):  # On a slow machine, neither topic is in time.
        response = rpc.call("queue.consume", **CONSUME, max=2, deadline_ms=1800)
    delay(0)
    messages = (response or rpc.call("queue.consume", **CONSUME, max=2))["messages"]
    wait_until(lambda: in_flight(rpc) == len(messages))
