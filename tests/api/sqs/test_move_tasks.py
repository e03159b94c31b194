"""Message move tasks."""

import functools
import time

import pytest

from api.sqs.queue_setup import ARN, NO_QUEUE, count_of, create, native, redrive
from harness.rukun_cluster import SPREAD, wait_until
from harness.signing import make_token, pair_of
from harness.sqs_client import Client

MOVED = "ApproximateNumberOfMessagesMoved"
ACTIVE = ("RUNNING", "CANCELLING")


class DeadLetters:
    """A dead-letter queue and its source queue, `name`."""

    def __init__(self, sqs, name, suffix=""):
        self.sqs, self.name = sqs, f"{name}-dead{suffix}"
        self.arn, self.url = ARN + self.name, create(sqs, self.name)
        self.source = self.add_source(name + suffix)

    def add_source(self, name):
        return create(self.sqs, name, RedrivePolicy=redrive(self.name))

    def fail(self, source, body, **members):
        count = count_of(self.sqs, self.url)
        sent = self.sqs.SendMessage(QueueUrl=source, MessageBody=body, **members)

        def has_arrived():
            self.sqs.ReceiveMessage(QueueUrl=source, VisibilityTimeout=0)
            return count_of(self.sqs, self.url) > count
        wait_until(has_arrived, what="the dead letter", pause=0.01)
        return sent

    def fill(self, node, count, **members):
        messages = [{"data": str(i), **members} for i in range(count)]
        native(node, "publish", topic=self.name, messages=messages)

    def start(self, destination=None, **members):
        if destination is not None:
            members["DestinationArn"] = ARN + destination
        return self.sqs.StartMessageMoveTask(SourceArn=self.arn, **members)["TaskHandle"]

    def task(self):
        task, = self.sqs.ListMessageMoveTasks(SourceArn=self.arn)["Results"]
        return task

    def result(self):
        """Waits for the end of the task, as long as it makes progress."""
        def progress(since):
            task = self.task()
            return (task["Status"] not in ACTIVE or task[MOVED] > since[MOVED]) and task

        task = self.task()
        while task["Status"] in ACTIVE:
            task = wait_until(functools.partial(progress, task), 30, f"progress after {task}")
        return task


@pytest.fixture
def dead(cluster, name):
    with Client(cluster["n1"].sqs) as client:
        yield DeadLetters(client, name)


def drain(sqs, url, count):
    wait_until(lambda: count_of(sqs, url) >= count, what="the moved messages", pause=0.01)
    messages = []
    while batch := sqs.ReceiveMessage(QueueUrl=url, MaxNumberOfMessages=10, AttributeNames=["All"],
                                      MessageAttributeNames=["All"]).get("Messages"):
        messages += batch
    return messages


def test_dead_letters_return_to_their_sources_as_new_messages(sqs, name):
    dead = DeadLetters(sqs, name)
    other = dead.add_source(name + "-other")
    attributes = {"long": {"DataType": "String.custom", "StringValue": "x" * 5000}}
    sent = dead.fail(dead.source, "first", MessageAttributes=attributes)
    dead.fail(other, "second")
    dead.start()
    task = dead.result()
    assert abs(task.pop("StartedTimestamp") / 1000 - time.time()) < 60
    assert task == {"Status": "COMPLETED", "SourceArn": dead.arn, MOVED: 2,
                    "ApproximateNumberOfMessagesToMove": 2}
    message, = drain(sqs, dead.source, 1)
    assert message["Body"] == "first" and message["MessageId"] != sent["MessageId"]
    assert message["MessageAttributes"] == attributes
    assert message["Attributes"]["ApproximateReceiveCount"] == "1"
    assert "DeadLetterQueueSourceArn" not in message["Attributes"]
    assert [item["Body"] for item in drain(sqs, other, 1)] == ["second"]
    assert count_of(sqs, dead.url) == 0


def test_a_fifo_group_keeps_its_order(cluster, name):
    with Client(cluster["n2"].sqs) as sqs:
        dead = DeadLetters(sqs, name, ".fifo")
        url = create(sqs, name + "-to.fifo")
        dead.fill(cluster["n1"], 10, group="g")
        dead.start(name + "-to.fifo")
        assert dead.result()["DestinationArn"] == f"{ARN}{name}-to.fifo"
        assert [item["Body"] for item in drain(sqs, url, 10)] == list("0123456789")


def test_a_task_keeps_its_rate_and_is_cancelled_through_another_node(cluster, dead, name):
    dead.fill(cluster["n1"], 200)
    began = time.monotonic()
    handle = dead.start(name, MaxNumberOfMessagesPerSecond=2)
    wait_until(lambda: dead.task()[MOVED] > 0, what="progress")
    assert dead.task()["TaskHandle"] == handle
    assert "already a task" in dead.sqs.error("StartMessageMoveTask", SourceArn=dead.arn).message
    dead.sqs.at(cluster["n2"], protocol="query").CancelMessageMoveTask(TaskHandle=handle)
    task = dead.result()
    assert task["Status"] == "CANCELLED" and "TaskHandle" not in task
    assert task[MOVED] <= 2 * (1 + time.monotonic() - began)
    assert len(drain(dead.sqs, dead.source, task[MOVED])) == task[MOVED]
    assert count_of(dead.sqs, dead.url) == 200 - task[MOVED]
    assert dead.sqs.error("CancelMessageMoveTask", TaskHandle=handle).status == 404


def test_a_cancelled_task_leaves_the_other_messages(cluster, dead, name):
    dead.fill(cluster["n1"], 200)
    dead.sqs.CancelMessageMoveTask(TaskHandle=dead.start(name, MaxNumberOfMessagesPerSecond=1))
    task = dead.result()
    assert task["Status"] == "CANCELLED"
    assert count_of(dead.sqs, dead.url) == 200 - task[MOVED] > 0


def test_a_message_without_a_destination_fails_the_task_and_stays(cluster, dead, name):
    for members, reason in (({}, "CouldNotDetermineMessageSource"),
                            ({"headers": {"rukun-source": name + "-gone"}}, NO_QUEUE)):
        native(cluster["n1"], "purge", topic=dead.name)
        dead.fill(cluster["n1"], 1, **members)
        dead.start()
        task = dead.result()
        assert (task["Status"], task["FailureReason"], task[MOVED]) == ("FAILED", reason, 0)
        assert count_of(dead.sqs, dead.url) == 1
    both = dead.sqs.ListMessageMoveTasks(SourceArn=dead.arn, MaxResults=10)["Results"]
    assert [task["FailureReason"] for task in both] == [NO_QUEUE, "CouldNotDetermineMessageSource"]


def test_invalid_requests_start_nothing(dead, name):
    create(dead.sqs, name + ".fifo")
    for status, members in (
        (400, {"SourceArn": "nonsense"}), (404, {"SourceArn": dead.arn + "x"}),
        (400, {"SourceArn": ARN + name}), (404, {"DestinationArn": dead.arn + "x"}),
        (400, {"DestinationArn": dead.arn}), (400, {"DestinationArn": f"{ARN}{name}.fifo"}),
        (400, {"MaxNumberOfMessagesPerSecond": 0}), (400, {"MaxNumberOfMessagesPerSecond": 501}),
    ):
        error = dead.sqs.error("StartMessageMoveTask", **{"SourceArn": dead.arn, **members})
        assert error.status == status, members
    for handle in ("", "====", "e30=", "x" * 2000):
        assert dead.sqs.error("CancelMessageMoveTask", TaskHandle=handle).status == 400
    assert dead.sqs.ListMessageMoveTasks(SourceArn=dead.arn) == {"Results": []}


def test_a_forged_source_header_reaches_no_queue_of_others(secured, name):
    node = secured["n1"]
    token = make_token(node, name, f"queue.* {name}")
    with Client(node.sqs, credentials=pair_of(node)) as root:
        foreign = create(root, "other-" + name)
        dead = DeadLetters(root.at(credentials=pair_of(node, token)), name)
        forged = {"topic": dead.name, "data": "x", "headers": {"rukun-source": "other-" + name}}
        assert node.post("/queue/publish", forged,
                         headers={"Authorization": f"Bearer {token}"}).status == 200
        dead.start()
        assert dead.result()["FailureReason"] == "AccessDenied"
        assert count_of(root, foreign) == 0


@pytest.mark.slow
def test_another_node_continues_the_task_of_a_dead_node(fresh):
    cluster = fresh(flags=SPREAD).wait_ready()
    with Client(cluster["n1"].sqs) as first, Client(cluster["n2"].sqs) as second:
        dead = DeadLetters(first, "jobs")
        dead.fill(cluster["n1"], 600)
        dead.start("jobs", MaxNumberOfMessagesPerSecond=200)
        wait_until(lambda: count_of(first, dead.source) > 20, what="progress", pause=0.01)
        cluster["n1"].kill()
        cluster.wait_ready()
        dead.sqs = second
        assert dead.result()["Status"] == "COMPLETED"
        moved = drain(second, dead.source, 600)
        assert sorted(int(item["Body"]) for item in moved) == list(range(600))
        left = native(cluster["n2"], "info", topic=dead.name)
        assert left["ready"] == left["in_flight"] == 0


def test_an_older_handle_works_after_a_native_redrive(cluster, sqs, name):
    dead = DeadLetters(sqs, name)
    dead.fail(dead.source, "job")
    native(cluster["n1"], "configure", topic=name, deliveries_max=10)
    native(cluster["n1"], "redrive", topic=dead.name)
    receive = functools.partial(sqs.ReceiveMessage, QueueUrl=dead.source, WaitTimeSeconds=20)
    handle = receive(VisibilityTimeout=0)["Messages"][0]["ReceiptHandle"]
    assert receive(VisibilityTimeout=600)["Messages"]
    sqs.ChangeMessageVisibility(QueueUrl=dead.source, ReceiptHandle=handle, VisibilityTimeout=0)
    assert receive()["Messages"]
