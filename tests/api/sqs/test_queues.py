"""Creating, configuring, listing, purging and deleting queues."""

import concurrent.futures
import http.client
import itertools
import json
import time

import pytest

from api.sqs.queue_setup import ARN, NO_QUEUE, attributes_of, count_of, create, native, redrive
from harness.rukun_cluster import SPREAD, wait_until
from harness.sqs_client import Client, SqsError

ALLOW = {"Effect": "Allow", "Principal": "*", "Action": "sqs:SendMessage"}


@pytest.fixture
def once(cluster):
    """A client for behavior that does not depend on the protocol."""
    with Client(cluster["n1"].sqs) as client:
        yield client


def in_parallel(function, *arguments):
    with concurrent.futures.ThreadPoolExecutor(len(arguments[0])) as pool:
        return list(pool.map(function, *arguments))


def test_a_queue_from_creation_to_deletion(cluster, sqs, name):
    second, third = sqs.at(cluster["n2"]), sqs.at(cluster["n3"])
    assert sqs.error("GetQueueUrl", QueueName=name).code == NO_QUEUE
    url = create(sqs, name)
    found = attributes_of(second, url)
    for key in ("CreatedTimestamp", "LastModifiedTimestamp"):
        assert abs(int(found.pop(key)) - time.time()) < 60
    assert found == {
        "QueueArn": ARN + name, "ApproximateNumberOfMessages": "0",
        "ApproximateNumberOfMessagesNotVisible": "0", "ApproximateNumberOfMessagesDelayed": "0",
        "VisibilityTimeout": "30", "MessageRetentionPeriod": "345600", "DelaySeconds": "0",
        "MaximumMessageSize": "1048576", "ReceiveMessageWaitTimeSeconds": "0",
        "SqsManagedSseEnabled": "false"}
    changes = {"VisibilityTimeout": "0", "DelaySeconds": "900"}
    second.SetQueueAttributes(QueueUrl=url, Attributes=changes)
    assert attributes_of(third, url, *changes) == changes
    third.DeleteQueue(QueueUrl=url)
    assert sqs.error("GetQueueUrl", QueueName=name).code == NO_QUEUE
    assert second.error("DeleteQueue", QueueUrl=url).code == NO_QUEUE
    assert sqs.error("CreateQueue", QueueName=name).code.endswith("QueueDeletedRecently")


def test_urls_name_the_host_of_the_request_and_work_under_any_other(sqs, name):
    url = create(sqs.at(headers={"Host": "queues.example:81"}), name)
    scheme = "https" if sqs.context else "http"
    assert url == f"{scheme}://queues.example:81/000000000000/{name}"
    assert sqs.GetQueueUrl(QueueName=name)["QueueUrl"].startswith(f"{scheme}://{sqs.address}/")
    for alias in (url, url + "/", f"https://sqs.eu-west-1.amazonaws.com/123456789012/{name}", name):
        assert attributes_of(sqs, alias, "QueueArn") == {"QueueArn": ARN + name}


def test_creation_is_idempotent_for_equal_attributes(once, name):
    given = {"VisibilityTimeout": "7", "DelaySeconds": "1", "KmsDataKeyReusePeriodSeconds": "600"}
    url = create(once, name, **given)
    assert create(once, name) == create(once, name, **given) == url
    assert create(once, name, MaximumMessageSize="1048576", RedrivePolicy="") == url
    for key in ("VisibilityTimeout", "DelaySeconds", "ReceiveMessageWaitTimeSeconds"):
        error = once.error("CreateQueue", QueueName=name, Attributes={key: "2"})
        assert error.code == "QueueAlreadyExists" and error.message.endswith(key)
    assert once.error("CreateQueue", QueueName=name, tags={"a": "b"}).code == "QueueAlreadyExists"


def test_encryption_can_only_be_off(once, name):
    off = {"KmsMasterKeyId": "", "SqsManagedSseEnabled": "false"}
    url = create(once, name, **off)
    for attributes in {"KmsMasterKeyId": "alias/aws/sqs"}, {"SqsManagedSseEnabled": "True"}:
        for error in (once.error("SetQueueAttributes", QueueUrl=url, Attributes=attributes),
                      once.error("CreateQueue", QueueName=name + "2", Attributes=attributes)):
            assert error.code == "InvalidAttributeValue" and "does not encrypt" in error.message
    assert attributes_of(once, url, *off) == {"SqsManagedSseEnabled": "false"}


def test_invalid_requests_create_nothing(once, name):
    for queue in ("", "a b", "a/b", "a\0", "é", "x" * 81, "a.fifo", "a.b"):
        assert once.error("CreateQueue", QueueName=queue).code == "InvalidParameterValue"
    deny = json.dumps({"Statement": [ALLOW, ALLOW | {"Effect": "Deny"}]})
    for code, cases in {
        "InvalidAttributeName": [
            {"Color": "red"}, {"QueueArn": "x"}, {"FifoQueue": "false"},
            {"DeduplicationScope": "queue"}],
        "InvalidAttributeValue": [
            {"DelaySeconds": "901"}, {"DelaySeconds": "-1"}, {"DelaySeconds": "1\0"},
            {"VisibilityTimeout": ""}, {"VisibilityTimeout": "9" * 30},
            {"MessageRetentionPeriod": "59"}, {"SqsManagedSseEnabled": "yes"}, {"Policy": "[]"},
            {"Policy": deny}, {"Policy": json.dumps({"Statement": ALLOW | {"Effect": "Deny"}})},
            {"Policy": '{"Statement":{"Effect":"Deny","Effect":"Allow"}}'},
            {"Policy": json.dumps({"Statement": [ALLOW] * 200})}],
        "InvalidParameterValue": [
            {"FifoQueue": "true"}, {"RedrivePolicy": "x"}, {"RedrivePolicy": redrive(name + "-no")},
            {"RedriveAllowPolicy": '{"redrivePermission":"byQueue"}'}],
    }.items():
        for attributes in cases:
            assert once.error("CreateQueue", QueueName=name, Attributes=attributes).code == code
    assert once.ListQueues(QueueNamePrefix=name) == {}


def test_fifo_attributes(once, name):
    url = create(once, name + ".fifo", ContentBasedDeduplication="True")
    expected = {"FifoQueue": "true", "ContentBasedDeduplication": "true",
                "DeduplicationScope": "queue", "FifoThroughputLimit": "perQueue"}
    assert attributes_of(once, url, *expected) == expected
    for attributes in ({"FifoQueue": "false"}, {"FifoThroughputLimit": "perMessageGroupId"}):
        error = once.error("SetQueueAttributes", QueueUrl=url, Attributes=attributes)
        assert error.code == "InvalidAttributeValue"


def test_a_native_topic_is_adopted_and_shares_its_settings(cluster, once, name):
    node = cluster["n2"]
    native(node, "configure", topic=name, dead_topic=name + "-old", deliveries_max=2, dedup_ms=1)
    native(node, "publish", topic=name, data="kept")
    assert once.error("GetQueueUrl", QueueName=name).code == NO_QUEUE
    url = create(once, name, VisibilityTimeout="7")
    info = native(node, "info", topic=name)
    assert (info["visibility_ms"], info["ttl_ms"], info["deliveries_max"]) == (7000, 0, 0)
    assert "dead_topic" not in info and info["dedup_ms"] == 300000
    native(node, "configure", topic=name, visibility_ms=9000)
    assert attributes_of(once, url)["VisibilityTimeout"] == "9"
    assert once.ReceiveMessage(QueueUrl=url)["Messages"][0]["Body"] == "kept"
    native(node, "drop", topic=name)
    assert once.error("GetQueueUrl", QueueName=name).code == NO_QUEUE
    assert attributes_of(once, create(once, name))["VisibilityTimeout"] == "30"


def test_one_of_several_concurrent_creations_decides_all_attributes(cluster, once, name):
    def attempt(client, number):
        try:
            create(client, name, VisibilityTimeout=number, DelaySeconds=number)
        except SqsError as error:
            assert error.code == "QueueAlreadyExists"
            return None
        return number

    numbers = ["1", "2", "3"] * 3
    clients = [once.at(node) for node in cluster for _ in range(3)]
    winners = [number for number in in_parallel(attempt, clients, numbers) if number]
    found = attributes_of(once, name)
    assert winners == [found["VisibilityTimeout"]] * 3 == [found["DelaySeconds"]] * 3


def test_concurrent_changes_are_all_kept(cluster, once, name):
    url, keys = create(once, name), [f"key{i}" for i in range(9)]
    clients = [once.at(node) for node in cluster for _ in range(3)]
    in_parallel(lambda client, key: client.TagQueue(QueueUrl=url, Tags={key: "v"}), clients, keys)
    assert once.ListQueueTags(QueueUrl=url)["Tags"] == dict.fromkeys(keys, "v")


def test_tags(sqs, name):
    url = sqs.CreateQueue(QueueName=name, tags={"a": "1", "b": ""})["QueueUrl"]
    sqs.TagQueue(QueueUrl=url, Tags={"a": "é" * 256, "A": "<&>"})
    sqs.UntagQueue(QueueUrl=url, TagKeys=["b", "unknown"])
    for tags in ({str(i): "" for i in range(49)}, {"k" * 129: ""}, {"k": "v" * 257}):
        assert sqs.error("TagQueue", QueueUrl=url, Tags=tags).code == "InvalidParameterValue"
    assert sqs.ListQueueTags(QueueUrl=url)["Tags"] == {"a": "é" * 256, "A": "<&>"}


def test_permissions_edit_the_policy(sqs, name):
    url = create(sqs, name)
    grant = {"QueueUrl": url, "Label": "team", "AWSAccountIds": ["111111111111"],
             "Actions": ["SendMessage", "DeleteMessage"]}
    sqs.AddPermission(**grant)
    assert json.loads(attributes_of(sqs, url)["Policy"])["Statement"] == [{
        "Sid": "team", "Effect": "Allow", "Principal": {"AWS": "arn:aws:iam::111111111111:root"},
        "Action": ["SQS:SendMessage", "SQS:DeleteMessage"], "Resource": ARN + name}]
    assert "Already exists" in sqs.error("AddPermission", **grant).message
    sqs.RemovePermission(QueueUrl=url, Label="team")
    assert attributes_of(sqs, url, "Policy") == {}
    assert sqs.error("RemovePermission", QueueUrl=url, Label="team").code == "InvalidParameterValue"


def test_lists_have_pages(sqs, name):
    dead = create(sqs, name)
    urls = [create(sqs, f"{name}-{i}", RedrivePolicy=redrive(name)) for i in range(3)]
    for action, member, fields in (("ListQueues", "QueueUrls", {"QueueNamePrefix": name + "-"}),
                                   ("ListDeadLetterSourceQueues", "queueUrls", {"QueueUrl": dead})):
        assert sqs.call(action, MaxResults=3, **fields) == {member: urls}
        first = sqs.call(action, MaxResults=2, **fields)
        assert first[member] == urls[:2]
        assert sqs.call(action, NextToken=first["NextToken"], **fields) == {member: urls[2:]}
        assert sqs.error(action, MaxResults=1001, **fields).code == "InvalidParameterValue"


def test_purge_forgets_messages_and_deduplication_ids_once_a_minute(cluster, once, name):
    url = create(once, name + ".fifo")
    message = {"QueueUrl": url, "MessageGroupId": "g", "MessageDeduplicationId": "d"}
    once.SendMessage(MessageBody="old", **message)
    once.PurgeQueue(QueueUrl=url)
    once.SendMessage(MessageBody="new", **message)
    assert once.at(cluster["n2"]).error("PurgeQueue", QueueUrl=url).code.endswith("InProgress")
    received = once.ReceiveMessage(QueueUrl=url, MaxNumberOfMessages=10)["Messages"]
    assert [item["Body"] for item in received] == ["new"]


def test_a_redrive_policy_needs_a_suitable_target(cluster, once, name):
    def set_policy(url, policy):
        once.SetQueueAttributes(QueueUrl=url, Attributes={"RedrivePolicy": policy})
        return attributes_of(once, url).get("RedrivePolicy", "")

    def rejection(url, policy):
        error = once.error("SetQueueAttributes", QueueUrl=url, Attributes={"RedrivePolicy": policy})
        assert error.code == "InvalidParameterValue"
        return error.message

    allow = {"redrivePermission": "byQueue", "sourceQueueArns": [ARN + name]}
    dead = create(once, name + "-dead", RedriveAllowPolicy=json.dumps(allow))
    url, other = create(once, name), create(once, name + "-other")
    create(once, name + ".fifo")
    assert "RedriveAllowPolicy" in rejection(other, redrive(name + "-dead"))
    assert "same type" in rejection(url, redrive(name + ".fifo"))
    assert "maxReceiveCount" in rejection(url, redrive(name + "-dead", 1001))
    assert set_policy(url, redrive(name + "-dead", "5")) == redrive(name + "-dead", 5)
    assert "cycle" in rejection(dead, redrive(name))
    assert set_policy(url, redrive(name)) == redrive(name)
    assert native(cluster["n1"], "info", topic=name)["deliveries_max"] == 0
    assert set_policy(url, "") == ""


def test_a_creation_that_the_engine_rejects_leaves_the_name_free(cluster, once, name):
    create(once, name + "-dead")
    native(cluster["n1"], "subscribe", topic=name + "-dead", to=name)
    policy = {"RedrivePolicy": redrive(name + "-dead")}
    assert "cycle" in once.error("CreateQueue", QueueName=name, Attributes=policy).message
    assert once.error("GetQueueUrl", QueueName=name).code == NO_QUEUE
    assert "RedrivePolicy" not in attributes_of(once, create(once, name))


def test_dead_letters_survive_the_deletion_of_their_queue(cluster, once, name):
    create(once, name + "-dead")
    url = create(once, name, RedrivePolicy=redrive(name + "-dead"))
    native(cluster["n1"], "drop", topic=name + "-dead")
    once.SendMessage(QueueUrl=url, MessageBody="poison")
    once.ReceiveMessage(QueueUrl=url, VisibilityTimeout=0)
    wait_until(lambda: not once.ReceiveMessage(QueueUrl=url).get("Messages"))
    assert attributes_of(once, url)["RedrivePolicy"] == redrive(name + "-dead")
    dead = create(once, name + "-dead")
    wait_until(lambda: count_of(once, dead) == 1, what="the dead letter")


@pytest.mark.slow
def test_a_node_dies_during_creations(fresh):
    cluster = fresh(flags=SPREAD).wait_ready()
    wanted = {"VisibilityTimeout": "7", "DelaySeconds": "3", "RedrivePolicy": redrive("dead")}
    victim = next(node for node in cluster if node is not cluster.leader())
    created = []

    def create_until_killed(worker):
        with Client(victim.sqs) as client:
            for name in (f"q{worker}-{i}" for i in itertools.count()):
                try:
                    created.append(create(client, name, **wanted))
                except (OSError, http.client.HTTPException):
                    return name

    with Client(cluster.leader().sqs) as sqs, concurrent.futures.ThreadPoolExecutor(24) as pool:
        create(sqs, "dead")
        workers = [pool.submit(create_until_killed, worker) for worker in range(24)]
        try:
            wait_until(lambda: len(created) > 100, what="queues", pause=0.001)
        finally:
            victim.kill()
        interrupted = [worker.result() for worker in workers]
        cluster.wait_ready()
        for url in sqs.ListQueues(QueueNamePrefix="q")["QueueUrls"] + created:
            assert attributes_of(sqs, url, *wanted) == wanted
        for name in interrupted:
            assert attributes_of(sqs, create(sqs, name, **wanted), *wanted) == wanted
