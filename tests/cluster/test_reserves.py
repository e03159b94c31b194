"""What frees memory still works on a node that locks and a pinned cache have filled."""

import itertools

import pytest

from harness.backlog_load import leader
from harness.resident import LIMIT, LIMIT_FLAGS, MIB, peak, pipeline
from harness.rukun_cluster import RpcError, wait_until
from harness.sqs_client import Client, SqsCluster

pytestmark = pytest.mark.embedded("the data is in Redis")

RESOURCES_VERSION = 11
LARGE_COUNT = 12


def fill(rpc):
    rpc.call("cache.configure", cache="pinned", policy="none", bytes_max=1 << 32)
    puts = (("cache.put", {"cache": "pinned", "key": f"k{n}", "value": b"v" * 20_000})
            for n in range(LIMIT // 20_000))
    locks = (("lock.acquire", {"resource": f"{n:0500}", "owner": "o" * 500, "lease_ms": 3600_000})
             for n in range(LIMIT // 1000))
    for calls, window in (puts, 20), (locks, 200):
        with pytest.raises(RpcError, match="memory"):
            pipeline(rpc, calls, window)


@pytest.fixture(scope="module")
def full():
    with SqsCluster(size=1, flags=[*LIMIT_FLAGS, "--max-value-bytes", "2MiB"]) as cluster:
        node = leader(cluster, RESOURCES_VERSION)
        with node.connect() as rpc, Client(node.sqs) as sqs:
            url = sqs.CreateQueue(QueueName="orders")["QueueUrl"]
            sqs.SendMessage(QueueUrl=url, MessageBody="old")
            publish = ("queue.publish", {"topic": "large", "data": b"x" * (2 * MIB - 100)})
            pipeline(rpc, itertools.repeat(publish, 2 * LARGE_COUNT), window=1)
            fill(rpc)
        yield node, url


def test_an_sqs_queue_can_be_changed_and_purged(full):
    node, url = full
    with Client(node.sqs) as sqs:
        sqs.SetQueueAttributes(QueueUrl=url, Attributes={"MessageRetentionPeriod": "600"})
        sqs.PurgeQueue(QueueUrl=url)
        assert sqs.error("PurgeQueue", QueueUrl=url).code.endswith("InProgress")
        assert sqs.error("CreateQueue", QueueName="new").status == 503


def test_a_batch_of_large_messages_shrinks_to_fit(full):
    node = full[0]
    with node.connect() as rpc:
        for _ in range(LARGE_COUNT):
            batch = wait_until(lambda: rpc.call("queue.consume", topic="large", max=10)["messages"])
            rpc.call("queue.ack", ids=[message["id"] for message in batch])
    assert peak(node) < LIMIT
