"""No action reveals or changes anything outside a token's prefixes."""

import base64
import json
import re

import pytest

from harness.rukun_cluster import ROOT
from harness.signing import Signed, make_token, pair_of

QUEUE_ARN = "arn:aws:sqs:eu-west-1:000000000000:"
TOPIC_ARN = "arn:aws:sns:eu-west-1:000000000000:"


def actions(kind):
    text = "".join(path.read_text() for path in ROOT.glob("server/rukund/sqs/*/actions.def"))
    return set(re.findall(rf"^RK_{kind}_ACTION\((\w+)", text, re.M))


def redrive(target):
    return {"RedrivePolicy": json.dumps({"deadLetterTargetArn": QUEUE_ARN + target,
                                         "maxReceiveCount": 1})}


def queue_requests(name, handle):
    url, arn = {"QueueUrl": f"http://localhost/000000000000/{name}"}, QUEUE_ARN + name
    task = base64.b64encode(json.dumps({"taskId": "1", "sourceArn": arn}).encode()).decode()
    of_messages = {"SendMessage": {"MessageBody": "x"}, "DeleteMessage": {"ReceiptHandle": handle},
                   "ChangeMessageVisibility": {"ReceiptHandle": handle, "VisibilityTimeout": 0}}
    return {
        **{action: url | fields for action, fields in of_messages.items()},
        **{f"{action}Batch": url | {"Entries": [{"Id": "1", **fields}]}
           for action, fields in of_messages.items()},
        **dict.fromkeys(("ReceiveMessage", "ListQueueTags", "PurgeQueue", "DeleteQueue",
                         "ListDeadLetterSourceQueues"), url),
        "GetQueueAttributes": url | {"AttributeNames": ["All"]},
        **dict.fromkeys(("CreateQueue", "GetQueueUrl"), {"QueueName": name}),
        **dict.fromkeys(("StartMessageMoveTask", "ListMessageMoveTasks"), {"SourceArn": arn}),
        "CancelMessageMoveTask": {"TaskHandle": task},
        "SetQueueAttributes": url | {"Attributes": {"DelaySeconds": "1"}},
        "TagQueue": url | {"Tags": {"a": "b"}}, "UntagQueue": url | {"TagKeys": ["a"]},
        "AddPermission": url | {"Label": "l", "AWSAccountIds": ["111111111111"],
                                "Actions": ["SendMessage"]},
        "RemovePermission": url | {"Label": "l"},
    }


def topic_requests(name, subscription, queue):
    topic, resource = {"TopicArn": TOPIC_ARN + name}, {"ResourceArn": TOPIC_ARN + name}
    subscription = {"SubscriptionArn": f"{TOPIC_ARN}{name}:{subscription.rpartition(':')[2]}"}
    entry = "PublishBatchRequestEntries.member.1."
    return {
        **dict.fromkeys(("DeleteTopic", "GetTopicAttributes", "ListSubscriptionsByTopic"), topic),
        **dict.fromkeys(("GetSubscriptionAttributes", "Unsubscribe"), subscription),
        "CreateTopic": {"Name": name}, "Publish": topic | {"Message": "x"},
        "PublishBatch": topic | {entry + "Id": "1", entry + "Message": "x"},
        "Subscribe": topic | {"Protocol": "sqs", "Endpoint": QUEUE_ARN + queue},
        "SetTopicAttributes": topic | {"AttributeName": "DisplayName", "AttributeValue": "x"},
        "SetSubscriptionAttributes": subscription | {"AttributeName": "RawMessageDelivery",
                                                     "AttributeValue": "true"},
        "ListTagsForResource": resource, "UntagResource": resource | {"TagKeys.member.1": "a"},
        "TagResource": resource | {"Tags.member.1.Key": "a", "Tags.member.1.Value": "b"},
    }


@pytest.fixture
def root(secured):
    return Signed(secured["n1"], pair_of(secured["n1"]))


@pytest.fixture
def team(secured, name):
    """May do everything with names that start with `name`."""
    token = make_token(secured["n1"], name, f"queue.* {name}")
    return Signed(secured["n2"], pair_of(secured["n2"], token))


def assert_denied(code, send):
    """send(name) gets the same error for a name that exists and for one that does not."""
    present, absent = (re.sub(r"<RequestId>.*</RequestId>|present|absent", "", response.text)
                       if response.code == code else pytest.fail(f"{response}")
                       for response in (send("present"), send("absent")))
    assert present == absent


def test_queues_of_others(root, team, name):
    url = root("CreateQueue", QueueName=f"present{name}")["QueueUrl"]
    root("SendMessage", QueueUrl=url, MessageBody="secret")
    handle = root("ReceiveMessage", QueueUrl=url)["Messages"][0]["ReceiptHandle"]
    own = team("CreateQueue", QueueName=name)["QueueUrl"]
    assert queue_requests(name, handle).keys() | {"ListQueues"} == actions("SQS")
    for action in queue_requests(name, handle):
        assert_denied("AccessDenied",
                      lambda kind: team(action, **queue_requests(kind + name, handle)[action]))
    assert team("ListQueues")["QueueUrls"] == [own]
    assert "present" not in team("ListQueues", QueueNamePrefix="present", MaxResults=1).text

    assert team("DeleteMessage", QueueUrl=own, ReceiptHandle=handle).code != "ok"
    root("ChangeMessageVisibility", QueueUrl=url, ReceiptHandle=handle, VisibilityTimeout=0)
    (kept,) = root("ReceiveMessage", QueueUrl=url, WaitTimeSeconds=5)["Messages"]
    assert kept["Body"] == "secret"


def test_dead_letter_queues_of_others(root, team, name):
    own, dead = team("CreateQueue", QueueName=name)["QueueUrl"], f"{name}-dead"
    dead_url = team("CreateQueue", QueueName=dead)["QueueUrl"]
    assert root("CreateQueue", QueueName=f"present{name}", Attributes=redrive(dead)).code == "ok"
    for send in (
        lambda kind: team("CreateQueue", QueueName=f"{name}-2", Attributes=redrive(kind + name)),
        lambda kind: team("SetQueueAttributes", QueueUrl=own, Attributes=redrive(kind + name)),
        lambda kind: team("StartMessageMoveTask", SourceArn=QUEUE_ARN + dead,
                          DestinationArn=QUEUE_ARN + kind + name),
    ):
        assert_denied("AccessDenied", send)
    assert team("ListDeadLetterSourceQueues", QueueUrl=dead_url)["queueUrls"] == []
    back = team("StartMessageMoveTask", SourceArn=QUEUE_ARN + dead)
    assert back.code == "AccessDenied" and "present" not in back.text


def test_topics_of_others(root, team, name):
    topic = root.sns("CreateTopic", Name=f"present{name}").element("TopicArn")
    root("CreateQueue", QueueName=f"present{name}")
    team("CreateQueue", QueueName=name)
    subscription = root.sns("Subscribe", TopicArn=topic, Protocol="sqs",
                            Endpoint=f"{QUEUE_ARN}present{name}").element("SubscriptionArn")
    requests = topic_requests(name, subscription, name)
    assert requests.keys() | {"ListTopics", "ListSubscriptions"} == actions("SNS")
    for action in requests:
        assert_denied("AuthorizationError", lambda kind: team.sns(
            action, **topic_requests(kind + name, subscription, name)[action]))
    own = team.sns("CreateTopic", Name=name).element("TopicArn")
    assert_denied("AuthorizationError", lambda kind: team.sns(
        "Subscribe", TopicArn=own, Protocol="sqs", Endpoint=QUEUE_ARN + kind + name))
    assert re.findall("<TopicArn>(.*?)<", team.sns("ListTopics").text) == [own]
    listed = team.sns("ListSubscriptions")
    assert listed.code == "ok" and "present" not in listed.text


def test_a_producer_and_a_consumer_need_only_their_own_rules(secured, root, name):
    node = secured["n3"]
    root("CreateQueue", QueueName=name)
    producer, consumer = (
        Signed(node, pair_of(node, make_token(node, f"{name}-{verbs[0]}",
                                              *(f"queue.{verb} {name}" for verb in verbs))))
        for verbs in (["publish"], ["consume", "ack", "extend"]))
    url = producer("GetQueueUrl", QueueName=name)["QueueUrl"]
    assert consumer("GetQueueUrl", QueueName=name)["QueueUrl"] == url
    assert producer("SendMessage", QueueUrl=url, MessageBody="x").code == "ok"
    handle = consumer("ReceiveMessage", QueueUrl=url)["Messages"][0]["ReceiptHandle"]

    def allowed(client):
        return {action.removesuffix("Batch")
                for action, fields in queue_requests(name, handle).items()
                if client(action, **fields).code != "AccessDenied"}

    assert allowed(producer) == {"GetQueueUrl", "SendMessage"}
    assert allowed(consumer) == {"GetQueueUrl", "ReceiveMessage", "DeleteMessage",
                                 "ChangeMessageVisibility"}
