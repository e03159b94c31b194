"""What frees memory still works on a node that locks and a pinned cache have filled."""

import concurrent.futures
import contextlib
import itertools

import pytest

from harness.backlog_load import leader
from harness.resident import LIMIT, LIMIT_FLAGS, MIB, peak, pipeline
from harness.rukun_cluster import Cluster, RpcError, wait_until
from harness.sqs_client import Client, SqsCluster

pytestmark = pytest.mark.embedded("the data is in Redis")

LARGE_COUNT = 12


def fill_cache(rpc):
    rpc.call("cache.configure", cache="pinned", policy="none", bytes_max=1 << 32)
    puts = (("cache.put", {"cache": "pinned", "key": f"k{n}", "value": b"v" * 20_000})
            for n in range(LIMIT // 20_000))
    with pytest.raises(RpcError, match="memory"):
        pipeline(rpc, puts, 20)


def fill(rpc):
    fill_cache(rpc)
    locks = (("lock.acquire", {"resource": f"{n:0500}", "owner": "o" * 500, "lease_ms": 3600_000})
             for n in range(LIMIT // 1000))
    with pytest.raises(RpcError, match="memory"):
        pipeline(rpc, locks, 200)


@pytest.fixture(scope="module")
def full():
    with SqsCluster(size=1, flags=[*LIMIT_FLAGS, "--max-value-bytes", "2MiB"]) as cluster:
        node = leader(cluster)
        with node.connect() as rpc, Client(node.sqs) as sqs:
            url = sqs.CreateQueue(QueueName="orders")["QueueUrl"]
            sqs.SendMessage(QueueUrl=url, MessageBody="old")
            publish = ("queue.publish", {"topic": "large", "data": b"x" * (2 * MIB - 100)})
            pipeline(rpc, itertools.repeat(publish, 2 * LARGE_COUNT), window=1)
            fill(rpc)
        yield node, url


@pytest.mark.full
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


@pytest.mark.full
def test_concurrent_large_publishes_stay_within_the_limit():
    batch = [{"data": b"x" * (MIB - 1000)}] * 2
    headers = {f"h{number}": "v" * 50 for number in range(64)}
    with Cluster(size=1, flags=LIMIT_FLAGS) as cluster, contextlib.ExitStack() as stack:
        node = leader(cluster)
        clients = [stack.enter_context(node.connect()) for _ in range(16)]
        clients[0].call("quota.set", prefix="team/", bytes_max=8 * MIB)
        for _ in range(3):
            clients[0].call("queue.publish", topic="team/jobs", messages=batch)
        fill(clients[0])

        def publish(rpc):
            for messages in [batch] * 5 + [batch * 4]:
                with pytest.raises(RpcError, match="exceeded|memory"):
                    rpc.call("queue.publish", topic="team/jobs", messages=messages)
            fields = {"topic": "t", "messages": [{"data": 1, "headers": headers}] * 1000}
            assert node.post("/queue/publish", fields).status == 507

        with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
            list(pool.map(publish, clients))
        assert peak(node) < LIMIT


@pytest.mark.full
def test_values_above_the_advised_size_move_through_a_pipeline():
    value = b"x" * (3 * MIB - 100)
    with Cluster(size=1, flags=[*LIMIT_FLAGS, "--max-value-bytes", "3MiB"]) as cluster:
        node = leader(cluster)
        assert "--max-value-bytes is too large" in node.log_text()
        with node.connect() as rpc:
            for _ in range(3):
                rpc.call("queue.publish", topic="first", data=value)
            fill_cache(rpc)

            def take(topic):
                return rpc.call("queue.consume", topic=topic, wait_ms=15_000)["id"]

            for _ in range(3):
                rpc.call("queue.ack", id=take("first"),
                         publish=[{"topic": "second", "data": value}])
                rpc.call("queue.ack", id=take("second"))
