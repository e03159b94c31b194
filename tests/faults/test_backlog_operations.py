"""Every kind of message behaves the same on disk, through the API and the SQS port.

The cluster requires TLS and tokens, and the requests go to a follower."""

import collections
import re
import time

import pytest
from harness.backlog_load import body, leader
from harness.rukun_cluster import RpcError, wait_until

from harness.secure_cluster import SecureCluster
from harness.signing import ROOT_TOKEN
from harness.sqs_client import Client

pytestmark = pytest.mark.embedded("messages are in Redis")

# Twice the 8 MiB of waiting messages that a node with a limit of 64 MiB keeps in memory.
COUNT, SIZE = 400, 40_000
HOUR_MS = 3600_000


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with SecureCluster(tmp_path_factory.mktemp("secure"), ["--memory-bytes", "64MiB"]) as cluster:
        first = leader(cluster)
        yield next(node for node in cluster if node is not first)


def wait_cold(node, topic, size=COUNT * SIZE / 3):
    """Waits until that many bytes of the topic and its dead letters are on disk."""
    def cold_bytes():
        found = re.search(rf'^rukun_topic_disk_bytes{{topic="{re.escape(topic)}".*}} (\S+)',
                          leader(node.cluster).get("/metrics").body.decode(), re.MULTILINE)
        return float(found[1]) if found else 0

    wait_until(lambda: cold_bytes() > size, what=f"{topic} is on disk")


class Queue:
    """A topic whose messages are identified by their numbers."""

    def __init__(self, node, rpc, topic):
        self.node, self.rpc, self.topic = node, rpc, topic

    def call(self, operation, **fields):
        return self.rpc.call(f"queue.{operation}", **{"topic": self.topic} | fields)

    def fill(self, options=lambda number: {}, cold_size=COUNT * SIZE / 3):
        ids = []
        for first in range(0, COUNT, 20):
            ids += self.call("publish", messages=[{"data": body(number, SIZE), **options(number)}
                                                  for number in range(first, first + 20)])["ids"]
        wait_cold(self.node, self.topic, cold_size)
        return ids

    def drain(self, finish="ack", **fields):
        """The deliveries, until the topic has no ready message."""
        deliveries = []
        while batch := self.call("consume", max=20)["messages"]:
            results = self.call(finish, ids=[one["id"] for one in batch], **fields)["results"]
            assert not any("code" in result for result in results), results
            deliveries += batch
        return deliveries

    def peek(self, **fields):
        messages, cursor = [], {}
        while True:
            page = self.call("peek", **fields, **cursor)
            messages += page["messages"]
            if "after" not in page:
                return messages
            cursor = {"after": page["after"]}


def numbers(messages):
    """Also verifies the bodies."""
    found = [int.from_bytes(one["message"][:7], "big") for one in messages]
    assert all(one["message"] == body(number, SIZE) for one, number in zip(messages, found))
    return found


@pytest.fixture
def queue(node, request):
    with node.connect(token=ROOT_TOKEN) as rpc:
        made = Queue(node, rpc, re.sub(r"\W", "_", request.node.name))
        yield made
        made.call("drop")


@pytest.mark.full
def test_peek_lookup_and_delete(queue):
    ids = queue.fill(lambda number: {"headers": {"number": str(number)}})
    seen = queue.peek()
    assert numbers(seen) == list(range(COUNT)) and [one["id"] for one in seen] == ids
    for number in range(0, COUNT, 37):
        assert numbers(queue.call("peek", id=ids[number])["messages"]) == [number]
        assert queue.call("job", id=ids[number])["state"] == "ready"
    assert queue.call("delete", ids=ids[::2])["deleted"]
    for number in range(0, COUNT, 74):
        with pytest.raises(RpcError, match="gone"):
            queue.call("delete", id=ids[number])
    left = queue.drain()
    assert numbers(left) == list(range(1, COUNT, 2))
    assert [(one["message_id"], one["headers"]) for one in left] == [
        (ids[number], {"number": str(number)}) for number in range(1, COUNT, 2)]


@pytest.mark.full
def test_priorities_and_ordering_groups(queue):
    queue.fill(lambda number: {"priority": number % 3, "group": f"g{number % 6}"})
    heads = queue.call("consume", max=20)["messages"]
    assert numbers(heads) == [2, 5, 1, 4, 0, 3]
    assert queue.call("consume", max=20)["messages"] == []
    assert queue.call("ack", ids=[one["id"] for one in heads])["ack"]
    rest = queue.drain()
    for group in range(6):
        own = [one for one in rest if one["group"] == f"g{group}"]
        assert numbers(own) == list(range(group + 6, COUNT, 6))
        assert {one.get("priority", 0) for one in own} == {group % 3}


@pytest.mark.slow
def test_tenants_take_turns(queue):
    queue.fill(lambda number: {"tenant": f"t{number * 4 // COUNT}"})
    deliveries = queue.drain()
    for first in range(0, COUNT, 4):
        assert len({one["tenant"] for one in deliveries[first:first + 4]}) == 4
    for tenant in range(4):
        own = [one for one in deliveries if one["tenant"] == f"t{tenant}"]
        assert numbers(own) == list(range(tenant * COUNT // 4, (tenant + 1) * COUNT // 4))


@pytest.mark.slow
def test_unique_keys(queue):
    ids = queue.fill(lambda number: {"unique": {"key": f"k{number}"}})
    again = [{"data": 1, "unique": {"key": f"k{number}"}} for number in range(COUNT)]
    assert queue.call("publish", messages=again)["ids"] == ids
    assert numbers(queue.drain()) == list(range(COUNT))
    assert not set(queue.call("publish", messages=again)["ids"]) & set(ids)


@pytest.mark.slow
def test_delays_and_expiry(queue):
    at = int(time.time() * 1000) + 5000
    kinds = [{"delay_ms": HOUR_MS}, {"deliver_at": at}, {"ttl_ms": 5000}]
    ids = queue.fill(lambda number: kinds[number % 3], COUNT * SIZE / 8)
    waiting, due, expired = (list(range(kind, COUNT, 3)) for kind in range(3))

    def is_settled():
        stats = queue.call("stats")
        return [stats[key] for key in ("delayed", "ready", "expired")] == [
            len(waiting), len(due), len(expired)]

    wait_until(is_settled, 30, "the delays and TTLs expire")
    assert numbers(queue.drain()) == due
    assert numbers(queue.peek(state="delayed")) == waiting
    assert queue.call("redrive", ids=[ids[number] for number in waiting])["count"] == len(waiting)
    assert numbers(queue.drain()) == waiting


@pytest.mark.full
def test_dead_letters_and_redrive(queue):
    queue.fill()
    queue.drain("nack", dead=True, reason="broken")
    wait_cold(queue.node, queue.topic)
    dead = queue.peek(dead=True)
    assert numbers(dead) == list(range(COUNT))
    assert {one["headers"]["rukun-reason"] for one in dead} == {"broken"}
    moved = 0
    while count := queue.call("redrive", limit=100)["count"]:
        moved += count
    assert moved == COUNT and numbers(queue.drain()) == list(range(COUNT))


@pytest.mark.slow
def test_retries_keep_their_attempts_and_accept_a_late_ack(queue):
    queue.fill()
    first = queue.drain("nack", delay_ms=HOUR_MS)
    wait_cold(queue.node, queue.topic)
    assert {(one["state"], one["attempt"]) for one in queue.peek()} == {("delayed", 1)}
    assert queue.call("redrive", ids=[one["message_id"] for one in first])["count"] == COUNT

    second = {}
    while len(second) < COUNT:
        batch = queue.call("consume", max=20, visibility_ms=10000)["messages"]
        second |= dict(zip(numbers(batch), batch))
    assert min(one["attempt"] for one in second.values()) == 2
    wait_until(lambda: queue.call("info")["in_flight"] == 0, 30, "the visibility timeouts")
    wait_cold(queue.node, queue.topic)
    assert queue.call("ack", ids=[one["id"] for one in second.values()])["ack"]
    assert queue.call("info")["bytes"] == 0


@pytest.mark.full
def test_limits_count_cold_messages_and_a_purge_removes_them(queue):
    queue.fill()
    assert queue.call("info")["bytes"] > COUNT * SIZE
    queue.call("configure", bytes_max=COUNT * SIZE)
    with pytest.raises(RpcError, match="busy"):
        queue.call("publish", data=1)
    assert queue.call("purge")["count"] == COUNT
    queue.call("publish", data=body(7, SIZE))
    assert numbers(queue.drain()) == [7]


@pytest.mark.slow
@pytest.mark.parametrize("name", ["standard", "ordered.fifo"])
def test_sqs(node, name):
    is_fifo = name.endswith(".fifo")

    def entry(number):
        fifo = {"MessageGroupId": f"g{number % 5}", "MessageDeduplicationId": str(number)}
        return {"Id": str(number), "MessageBody": body(number, SIZE // 2).hex(),
                "MessageAttributes": {"number": {"DataType": "Number", "StringValue": str(number)}},
                **(fifo if is_fifo else {})}

    with Client(node.sqs) as sqs:
        url = sqs.CreateQueue(QueueName=name,
                              Attributes={"FifoQueue": "true"} if is_fifo else {})["QueueUrl"]
        for first in range(0, COUNT, 5):
            sent = sqs.SendMessageBatch(QueueUrl=url, Entries=[entry(first + i) for i in range(5)])
            assert len(sent["Successful"]) == 5
        wait_cold(node, name)
        received = collections.defaultdict(list)
        while batch := sqs.ReceiveMessage(QueueUrl=url, MaxNumberOfMessages=10,
                                          MessageAttributeNames=["All"]).get("Messages"):
            for message in batch:
                number = int(message["MessageAttributes"]["number"]["StringValue"])
                assert message["Body"] == entry(number)["MessageBody"]
                received[number % 5].append(number)
            deleted = sqs.DeleteMessageBatch(QueueUrl=url, Entries=[
                {"Id": str(i), "ReceiptHandle": one["ReceiptHandle"]}
                for i, one in enumerate(batch)])
            assert len(deleted["Successful"]) == len(batch)
    assert received == {group: list(range(group, COUNT, 5)) for group in range(5)}
