"""Counters that users see keep increasing across restores, migrations and data loss."""

import json
import time

import pytest

from harness.migration import ok, rukun, url_of
from harness.redis_server import Redis
from harness.rukun_cluster import RUKUND, wait_until
from harness.sqs_client import Client

pytestmark = pytest.mark.embedded("these tests choose their engines")
FIFO = {"FifoQueue": "true", "ContentBasedDeduplication": "true"}


class Observer:
    """A user who remembers the highest value of each counter across clusters."""

    def __init__(self):
        self.highest, self.ids, self.count = {}, set(), 0

    def see(self, counter, value):
        assert int(value) > self.highest.get(counter, 0), counter
        self.highest[counter] = int(value)

    def use(self, node):
        with Client(node.sqs) as sqs, Client(node.sqs, "query", service="sns") as sns:
            url = sqs.CreateQueue(QueueName="ledger.fifo", Attributes=FIFO)["QueueUrl"]
            topic = sns.CreateTopic(Name="news.fifo", Attributes={"FifoTopic": "true"})["TopicArn"]
            for _ in range(3):
                self.count += 1
                text = str(self.count)
                sent = sqs.SendMessage(QueueUrl=url, MessageBody=text, MessageGroupId="g")
                self.see("SQS", sent["SequenceNumber"])
                assert sent["MessageId"] not in self.ids and int(sent["SequenceNumber"]) < 2**64
                self.ids.add(sent["MessageId"])
                self.see("SNS", sns.Publish(TopicArn=topic, Message=text, MessageGroupId="g",
                                            MessageDeduplicationId=text)["SequenceNumber"])
                self.see("version", ok(node, "/cache/put", k="k", v=text)["version"])
                self.see("fence", ok(node, "/lock/acquire", resource=text, owner="o")["fence"])


def drain(node):
    """The bodies and sequence numbers in the queue."""
    found = []
    with Client(node.sqs) as sqs:
        url = sqs.GetQueueUrl(QueueName="ledger.fifo")["QueueUrl"]
        while messages := sqs.ReceiveMessage(QueueUrl=url, MaxNumberOfMessages=10,
                                             AttributeNames=["All"]).get("Messages"):
            for message in messages:
                found.append((int(message["Body"]), int(message["Attributes"]["SequenceNumber"])))
                sqs.DeleteMessage(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])
    return found


def redis_flags(redis, prefix="m:"):
    return ["--engine", "redis", "--redis-url", url_of(redis, prefix), "--redis-lock-grace-ms", "0"]


@pytest.fixture
def start(fresh):
    """Starts a single node, from a backup if one is given."""
    def make(backup=None, flags=()):
        cluster = fresh(size=1, flags=flags, start=False)
        if backup:
            rukun("snapshot", "restore", backup, "--data", cluster["n1"].data)
        cluster.start()
        return cluster.wait_ready()["n1"]
    return make


def save(node, path):
    path.write_bytes(node.get("/snapshot").body)
    return path


@pytest.mark.parametrize("flags", [[], ["--min-fencing-token", str(2**52)]], ids=["clock", "ahead"])
def test_restoring_one_backup_twice(start, flags, tmp_path):
    observer, node = Observer(), start(flags=flags)
    observer.use(node)
    for name in ("of a new cluster", "of a restored cluster"):
        backup, saved = save(node, tmp_path / name), drain(node)
        observer.use(node)
        for _ in range(2):
            node.kill()
            node = start(backup)
            assert drain(node) == saved
            observer.use(node)


@pytest.mark.full
def test_recovering_from_an_outdated_directory(start, tmp_path):
    observer, node = Observer(), start()
    observer.use(node)
    node.stop()
    rukun("recover", node.data, "--to", tmp_path / "backup", program=RUKUND)
    node.start()
    observer.use(node.cluster.wait_ready()["n1"])
    observer.use(start(tmp_path / "backup"))


@pytest.mark.full
def test_audit_cursors_after_a_restore(start, tmp_path):
    flags = ["--auth-mode", "optional"]
    observer, node = Observer(), start(flags=flags)
    token = ok(node, "/token/create", name="root", role="admin")["token"]
    backup = save(node, tmp_path / "backup")
    for count in (20, 2):
        for number in range(count):
            assert node.post("/role/set", {"name": f"r{number}", "rules": ["queue.* a"]},
                             headers={"Authorization": f"Bearer {token}"}).status == 200
        observer.see("cursor", wait_until(
            lambda: ok(node, "/audit/list", prefix="role.", limit=1).get("after"), what="a cursor"))
        node = start(backup, flags)


@pytest.mark.full
def test_migrating_in_both_directions_and_rolling_back(start, tmp_path):
    observer, node = Observer(), start()
    observer.use(node)
    first = save(node, tmp_path / "first")
    with Redis() as redis:
        for prefix in ("a:", "b:"):  # the second time, the embedded numbers are large
            once = ok(node, "/queue/publish", topic="t", data=prefix, publish_id=prefix)["id"]
            backup, definitions = save(node, tmp_path / prefix), tmp_path / f"{prefix}definitions"
            before = drain(node)
            node.kill()
            report = json.loads(rukun("migrate", backup, "--to", url_of(redis, prefix),
                                      "--definitions", definitions, "-o", "json"))
            node = start(definitions, [*redis_flags(redis, prefix), "--min-fencing-token",
                                       str(report["fence_floor"])])
            again = ok(node, "/queue/publish", topic="t", data=0, publish_id=prefix)["id"]
            assert ok(node, "/queue/peek", topic="t")["messages"][-1]["message_id"] == again != once
            assert_kept(before, drain(node), observer)
            observer.use(node)
            node.stop()

            sent = observer.highest["SQS"]
            rukun("recover", node.data, "--to", tmp_path / f"{prefix}recovered", program=RUKUND)
            report = json.loads(rukun("migrate", url_of(redis, prefix), "--to",
                                      tmp_path / f"{prefix}back", "--definitions",
                                      tmp_path / f"{prefix}recovered", "-o", "json"))
            node = start(tmp_path / f"{prefix}back",
                         ["--min-fencing-token", str(report["fence_floor"])])
            assert_kept([(observer.count - i, sent) for i in (2, 1, 0)], drain(node), observer)
            observer.use(node)
    node.kill()
    # Each migration moves the fencing tokens by one second's worth, which can pass the clock.
    wait_until(lambda: (time.time() - 1577836800) * 2**20 > observer.highest["fence"])
    observer.use(start(first))


def assert_kept(before, after, observer):
    """Migrated messages keep their order, and no number is lower than it was."""
    assert [body for body, _ in after] == [body for body, _ in before]
    assert all(new >= old for (_, old), (_, new) in zip(before, after))
    for _, number in after:
        observer.see("SQS", number)


def test_redis_loses_its_list_of_topics(start):
    with Redis() as redis:
        observer, node = Observer(), start(flags=redis_flags(redis))
        for number in range(3):
            ok(node, "/queue/publish", topic=f"older{number}", data=0)
        observer.use(node)
        node.stop()
        redis("FLUSHALL")
        node.start()
        observer.use(node.cluster.wait_ready()["n1"])
