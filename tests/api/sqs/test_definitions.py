"""An SQS queue is a topic: in the native API, the CLI, the metrics, the web UI and backups."""

import subprocess
import time

import pytest
from harness.browser import CHROMIUM, Browser
from harness.rukun_cluster import RUKUND, SLOW, wait_until
from harness.signing import ROOT_TOKEN
from harness.sqs_client import Client, SqsCluster
from harness.migration import ok, rukun, url_of
from harness.redis_server import Redis, Tap

ATTRIBUTES = {"VisibilityTimeout": "77", "MessageRetentionPeriod": "3600", "DelaySeconds": "0",
              "MaximumMessageSize": "2048"}
MISSING = "AWS.SimpleQueueService.NonExistentQueue"


@pytest.fixture
def protocol():
    return "json"


def info(node, topic):
    return node.post("/queue/info", {"topic": topic}).data


def test_an_empty_queue_is_a_visible_topic(cluster, sqs, name, monkeypatch):
    if cluster["n1"].ca:
        monkeypatch.setenv("RUKUN_CA", cluster["n1"].ca)
        monkeypatch.setenv("RUKUN_TOKEN", ROOT_TOKEN)
    node = cluster["n1"]
    before = node.metric("rukun_sqs_queues")
    sqs.CreateQueue(QueueName=name, Attributes=ATTRIBUTES)
    sqs.CreateQueue(QueueName=name + ".fifo", Attributes={"FifoQueue": "true"})
    ok(node, "/queue/publish", topic=name + "-native", data=1)
    assert [info(node, name + end).get("sqs") for end in ("", ".fifo", "-native")] == [
        "standard", "fifo", None]
    assert info(node, name)["visibility_ms"] == 77000
    assert node.metric("rukun_sqs_queues") == before + 2
    wait_until(lambda: all(info(other, name).get("sqs") for other in cluster))
    assert name + ".fifo" in rukun("queue", "list", "--prefix", name, cluster=cluster)
    assert "standard" in rukun("queue", "info", name, "-o", "table", cluster=cluster)
    wait_until(lambda: len(ok(node, "/queue/find", contains=name)["topics"]) == 3)


@pytest.mark.parametrize("path, fields, attributes, ttl_ms", [
    ("/queue/publish", {"data": 1}, {}, 0),
    ("/queue/configure", {"ttl_ms": 90000}, {}, 90000),
    ("/queue/publish", {"data": 1}, {"MessageRetentionPeriod": "3600"}, 3600000),
    ("/queue/configure", {}, {}, 345600000),
])
def test_an_existing_topic_keeps_its_ttl(cluster, sqs, name, path, fields, attributes, ttl_ms):
    ok(cluster["n1"], path, topic=name, **fields)
    for _ in range(2):
        sqs.CreateQueue(QueueName=name, Attributes=attributes)
    assert info(cluster["n1"], name)["ttl_ms"] == ttl_ms


def test_an_empty_queue_has_metrics(fresh):
    (node,) = fresh(size=1).wait_ready()
    with Client(node.sqs) as sqs:
        sqs.CreateQueue(QueueName="idle")
    wait_until(lambda: b'rukun_topic_ready_messages{topic="idle"} 0' in node.get("/metrics").body)


def test_a_native_drop_deletes_the_queue(cluster, sqs, name):
    node = cluster["n1"]
    url = sqs.CreateQueue(QueueName=name, tags={"old": "1"})["QueueUrl"]
    sqs.SendMessage(QueueUrl=url, MessageBody="old")

    def drop():
        return node.post("/queue/drop", {"topic": name}, headers={"Idempotency-Key": name})

    assert drop()["count"] == 1
    assert sqs.error("SendMessage", QueueUrl=url, MessageBody="late").code == MISSING
    assert sqs.at(cluster["n2"]).ListQueues(QueueNamePrefix=name).get("QueueUrls", []) == []

    sqs.CreateQueue(QueueName=name)
    assert not sqs.ListQueueTags(QueueUrl=url).get("Tags")
    sqs.SendMessage(QueueUrl=url, MessageBody="new")
    assert drop()["count"] == 1, "a retry gets the first response"
    assert [one["Body"] for one in sqs.ReceiveMessage(QueueUrl=url)["Messages"]] == ["new"]


def start(folder, backup=None, url=None):
    flags = ["--engine", "redis", "--redis-url", url] if url else ["--engine", "embedded"]
    nodes = SqsCluster(size=1, folder=folder, flags=flags, start=False)
    if backup:
        rukun("snapshot", "restore", backup, "--data", nodes["n1"].data)
    nodes.start()
    return nodes


@pytest.mark.slow
def test_an_interrupted_drop_can_be_repeated(tmp_path):
    def pause_at_the_drop(data):
        """A drop starts with reads, and has done nothing if those time out."""
        if b"\r\ndrop\r\n" in data:
            tap.before = lambda _: None
            redis("CLIENT", "PAUSE", 4000)

    with Redis() as redis, Tap(redis) as tap, start(tmp_path, url=tap.url()) as nodes:
        (node,) = nodes.wait_ready()
        with Client(node.sqs) as sqs:
            url = sqs.CreateQueue(QueueName="jobs")["QueueUrl"]
            sqs.SendMessage(QueueUrl=url, MessageBody="old")
            tap.before = pause_at_the_drop
            failed = node.post("/queue/drop", {"topic": "jobs"},
                               headers={"Rukun-Deadline-Ms": "2000"})
            assert failed["outcome"] == "unknown"
            assert sqs.ListQueues()["QueueUrls"] == [url]
            sqs.DeleteQueue(QueueUrl=url)
            assert sqs.error("GetQueueUrl", QueueName="jobs").code == MISSING
            assert not info(node, "jobs").get("ready")


@pytest.mark.slow
def test_settings_return_after_redis_lost_them(tmp_path):
    with Redis() as redis, start(tmp_path, url=url_of(redis)) as nodes:
        (node,) = nodes.wait_ready()
        with Client(node.sqs) as sqs:
            urls = {name: sqs.CreateQueue(QueueName=name, Attributes=ATTRIBUTES)["QueueUrl"]
                    for name in ("busy", "idle", "deleted")}
            ok(node, "/queue/configure", topic="idle", visibility_ms=5000, rate_max=9)
            before = [info(node, name) for name in ("busy", "idle")]
            time.sleep(3 * SLOW)  # the leader copies the settings every 2 s
            sqs.DeleteQueue(QueueUrl=urls["deleted"])
            redis("FLUSHALL")
            # This creates the topic with default settings.
            message = {"topic": "busy", "data": 1}
            wait_until(lambda: node.post("/queue/publish", message).status == 200)
            ok(node, "/queue/purge", topic="busy")
            wait_until(lambda: [info(node, name) for name in ("busy", "idle")] == before)
            assert node.post("/queue/info", {"topic": "deleted"}).status == 404


def fill(node):
    with Client(node.sqs) as sqs, Client(node.sqs, "query", service="sns") as sns:
        url = sqs.CreateQueue(QueueName="jobs", Attributes=ATTRIBUTES, tags={"a": "b"})["QueueUrl"]
        sqs.CreateQueue(QueueName="empty.fifo", Attributes={"FifoQueue": "true"})
        sqs.SendMessage(QueueUrl=url, MessageBody="saved")
        topic = sns.CreateTopic(Name="events")["TopicArn"]
        sns.Subscribe(TopicArn=topic, Protocol="sqs", Attributes={"RawMessageDelivery": "true"},
                      Endpoint="arn:aws:sqs:us-east-1:000000000000:jobs")


def shown(node):
    with Client(node.sqs) as sqs, Client(node.sqs, "query", service="sns") as sns:
        return {"queues": {url.rsplit("/", 1)[1]: (
                    sqs.GetQueueAttributes(QueueUrl=url, AttributeNames=["All"]),
                    sqs.ListQueueTags(QueueUrl=url)) for url in sqs.ListQueues()["QueueUrls"]},
                "topics": sns.ListTopics(), "subscriptions": sns.ListSubscriptions()}


def check_it_works(node):
    with Client(node.sqs) as sqs, Client(node.sqs, "query", service="sns") as sns:
        url = sqs.GetQueueUrl(QueueName="jobs")["QueueUrl"]
        sns.Publish(TopicArn=sns.ListTopics()["Topics"][0]["TopicArn"], Message="new")
        for body in ("saved", "new"):
            (message,) = sqs.ReceiveMessage(QueueUrl=url, WaitTimeSeconds=10)["Messages"]
            assert message["Body"] == body
        sqs.TagQueue(QueueUrl=url, Tags={"c": "d"})
        assert sqs.ListQueueTags(QueueUrl=url)["Tags"] == {"a": "b", "c": "d"}
        sqs.DeleteQueue(QueueUrl=url)
        assert sqs.error("GetQueueUrl", QueueName="jobs").code == MISSING


@pytest.fixture(scope="module")
def saved(tmp_path_factory):
    folder = tmp_path_factory.mktemp("saved")
    with start(folder / "old") as old:
        (node,) = old.wait_ready()
        fill(node)
        rukun("snapshot", "save", folder / "backup", cluster=old)
        return folder / "backup", shown(node)


def test_a_backup_has_queues_tags_and_sns_topics(saved, tmp_path):
    backup, before = saved
    with start(tmp_path, backup) as nodes:
        (node,) = nodes.wait_ready()
        assert shown(node) == before
        check_it_works(node)


@pytest.mark.slow
def test_migration_to_redis_and_back(saved, tmp_path):
    backup, before = saved
    definitions, recovered, back = (tmp_path / name for name in ("defs", "recovered", "back"))
    with Redis() as redis:
        url = url_of(redis)
        rukun("migrate", backup, "--to", url, "--definitions", definitions)
        with start(tmp_path / "redis", definitions, url) as nodes:
            (node,) = nodes.wait_ready()
            assert shown(node) == before
            node.stop()
            subprocess.run([RUKUND, "recover", node.data, "--to", recovered], check=True)
        rukun("migrate", url, "--to", back, "--definitions", recovered)
    with start(tmp_path / "embedded", back) as nodes:
        (node,) = nodes.wait_ready()
        assert shown(node) == before
        check_it_works(node)


@pytest.mark.slow
def test_create_queue_adopts_a_topic_that_migrated_without_definitions(saved, tmp_path):
    with Redis() as redis:
        assert "SQS queues" in rukun("migrate", saved[0], "--to", url_of(redis),
                                     "--drop-definitions")
        with start(tmp_path, url=url_of(redis)) as nodes:
            with Client(nodes.wait_ready()["n1"].sqs) as sqs:
                assert sqs.error("GetQueueUrl", QueueName="jobs").code == MISSING
                url = sqs.CreateQueue(QueueName="jobs")["QueueUrl"]
                assert sqs.ReceiveMessage(QueueUrl=url)["Messages"][0]["Body"] == "saved"


@pytest.mark.slow
@pytest.mark.skipif(CHROMIUM is None, reason="no chromium")
def test_the_web_ui_shows_the_queue(cluster, sqs, name):
    sqs.CreateQueue(QueueName=name + ".fifo", Attributes={"FifoQueue": "true"})
    with Browser() as browser:
        page = browser.open(f"http://{cluster['n1'].http}/ui#/topics/{name}.fifo", "h1")
        page.wait("document.querySelector('h1')?.innerText.includes('SQS FIFO queue')")
        assert page.troubles() == []
