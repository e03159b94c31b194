"""SNS topics and their fan-out to SQS queues, through boto3."""

import concurrent.futures
import datetime
import hashlib
import json
import threading

import boto3
import botocore.config
import botocore.exceptions
import pytest

from harness.rukun_cluster import wait_until

QUEUE_ARN = "arn:aws:sqs:us-east-1:000000000000:"
RAW = {"RawMessageDelivery": "true"}
SESSION = boto3.Session(region_name="us-east-1")


def connect(service, node):
    config = botocore.config.Config(parameter_validation=False, retries={"total_max_attempts": 1})
    key, secret = node.credentials
    return SESSION.client(service, endpoint_url=f"http{'s' if node.ca else ''}://{node.sqs}",
                          verify=node.ca, config=config, aws_access_key_id=key,
                          aws_secret_access_key=secret)


def text(value, kind="String"):
    return {"DataType": kind, "StringValue": value}


def error_of(call, **members):
    with pytest.raises(botocore.exceptions.ClientError) as caught:
        call(**members)
    return "{Code}: {Message}".format(**caught.value.response["Error"])


class Aws:
    """`sns` and `other` are clients of different nodes."""

    def __init__(self, cluster):
        self.node = cluster["n1"]
        self.sqs = connect("sqs", self.node)
        self.sns = connect("sns", cluster["n2"])
        self.other = connect("sns", cluster["n3"])

    def native(self, operation, **fields):
        response = self.node.post(f"/queue/{operation}", fields)
        assert response.status == 200, response
        return response.data

    def topic(self, name, **attributes):
        return self.sns.create_topic(Name=name, Attributes=attributes)["TopicArn"]

    def subscribe(self, topic, queue, **attributes):
        return self.sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=QUEUE_ARN + queue,
                                  Attributes=attributes)["SubscriptionArn"]

    def subscriber(self, topic, queue, settings=None, **attributes):
        self.sqs.create_queue(QueueName=queue, Attributes=settings or {})
        return self.subscribe(topic, queue, **attributes)

    def settle(self, topic):
        source = topic.split(":")[-1] + "/sns"
        wait_until(lambda: not self.native("outbox", topic=source)["outboxes"], pause=0.005)

    def receive(self, topic, queue):
        """Up to 10 messages, once all copies have arrived."""
        self.settle(topic)
        return self.sqs.receive_message(QueueUrl=queue, MaxNumberOfMessages=10,
                                        AttributeNames=["All"],
                                        MessageAttributeNames=["All"]).get("Messages", [])

    def bodies(self, topic, queue):
        return [message["Body"] for message in self.receive(topic, queue)]


@pytest.fixture(scope="module")
def aws(cluster):
    return Aws(cluster)


def test_raw_and_enveloped_delivery(aws, name):
    topic = aws.topic(name)
    aws.other.publish(TopicArn=topic, Message="before any subscription")
    aws.subscriber(topic, name)  # a queue may have the name of the topic
    aws.subscriber(topic, name + "-raw", **RAW)
    attributes = {"price": text("9.5", "Number"), "tags": text('["a"]', "String.Array"),
                  "blob": {"DataType": "Binary", "BinaryValue": b"\x02\x03\x04"}}
    body = 'a "quoted" <b>\u2013</b>\n'
    sent = aws.other.publish(TopicArn=topic, Message=body, Subject="Hi", MessageGroupId="acme",
                             MessageAttributes=attributes)

    [raw] = aws.receive(topic, name + "-raw")
    assert (raw["Body"], raw["MessageAttributes"]) == (body, attributes)
    assert raw["Attributes"]["MessageGroupId"] == "acme"
    [stored] = aws.native("peek", topic=name)["messages"]
    assert not stored.get("headers")
    [wrapped] = aws.receive(topic, name)
    assert stored["message"] == wrapped["Body"] and "MessageAttributes" not in wrapped
    envelope = json.loads(wrapped["Body"])
    datetime.datetime.strptime(envelope.pop("Timestamp"), "%Y-%m-%dT%H:%M:%S.%fZ")
    assert envelope == {
        "Type": "Notification", "MessageId": sent["MessageId"], "TopicArn": topic,
        "Subject": "Hi", "Message": body,
        "MessageAttributes": {"price": {"Type": "Number", "Value": "9.5"},
                              "tags": {"Type": "String.Array", "Value": '["a"]'},
                              "blob": {"Type": "Binary", "Value": "AgME"}}}
    assert aws.native("info", topic=name + "/sns")["ready"] == 0


def test_filter_policies(aws, name):
    values = {
        "rugby": text("rugby"), "Tennis": text("Tennis"), "ip": text("10.0.0.200"),
        "'100'": text("100"), "100": text("1e2", "Number"), "-5": text("-5.0", "Number"),
        "list": text('["rugby", 7, true]', "String.Array"),
        "blob": {"DataType": "Binary", "BinaryValue": b"rugby"}, "none": None,
    }
    cases = [
        ({"a": ["rugby", "tennis"]}, "rugby list"),
        ({"a": [100, True]}, "100 list"),
        ({"a": [{"prefix": "Ten"}, {"suffix": "00"}]}, "Tennis ip '100'"),
        ({"a": [{"equals-ignore-case": "TENNIS"}]}, "Tennis"),
        ({"a": [{"anything-but": ["rugby", 100]}]}, "Tennis ip '100' -5 list"),
        ({"a": [{"anything-but": {"prefix": "10"}}]}, "rugby Tennis 100 -5 list"),
        ({"a": [{"numeric": [">", -5, "<=", 100]}]}, "100 list"),
        ({"a": [{"numeric": ["=", -5]}]}, "-5"),
        ({"a": [{"cidr": "10.0.0.128/25"}]}, "ip"),
        ({"a": [{"exists": False}]}, "blob none"),
        ({"a": [{"exists": True}], "b": ["x"]}, ""),
        ({"b": [{"exists": False}], "$or": [{"a": [-5]}, {"a": ["Tennis"]}]}, "Tennis -5"),
    ]
    topic = aws.topic(name)
    with concurrent.futures.ThreadPoolExecutor(4) as pool:  # concurrent changes are all kept
        list(pool.map(lambda i: aws.subscriber(topic, f"{name}-{i}", **RAW,
                                               FilterPolicy=json.dumps(cases[i][0])),
                      range(len(cases))))
    result = aws.other.publish_batch(TopicArn=topic, PublishBatchRequestEntries=[
        {"Id": str(i), "Message": key, "MessageAttributes": {"a": value} if value else {}}
        for i, (key, value) in enumerate(values.items())])
    assert len({line["MessageId"] for line in result["Successful"]}) == len(values)
    for i, (policy, expected) in enumerate(cases):
        assert aws.bodies(topic, f"{name}-{i}") == expected.split(), policy


def test_invalid_filter_policies_are_rejected(aws, name):
    topic = aws.topic(name)
    many = list(range(13))
    for policy, reason in [
        ([], "not an object"),
        ({"a": "x"}, '"a" must be an object or an array'),
        ({"a": {"b": ["x"]}}, "does not support nested"),
        ({"a": []}, "Empty arrays"),
        ({"a": [["x"]]}, "Match value must be"),
        ({"a": [{"wildcard": "x*"}]}, "Unrecognized match type wildcard"),
        ({"a": [{"prefix": "x", "suffix": "y"}]}, "Only one key"),
        ({"a": [{"suffix": 1}]}, "must be a string"),
        ({"a": [{"exists": "no"}]}, "true or false"),
        ({"a": [{"cidr": "10.0.0.0/33"}]}, "Malformed CIDR"),
        ({"a": [{"anything-but": {"exists": True}}]}, "Unsupported anything-but"),
        ({"a": [{"numeric": [">", 3, "<", 1]}]}, "Bottom must be less than top"),
        ({"a": [{"numeric": [">", 3, "<"]}]}, "Value of < must be numeric"),
        ({"$or": [{"a": [1]}]}, "at least 2"),
        ({key: [1] for key in "abcdef"}, "more than 5 keys"),
        ({"a": many, "$or": [{"b": many[:6]}, {"c": many[:6]}]}, "too complex"),
    ]:
        error = error_of(aws.subscribe, topic=topic, queue=name, FilterPolicy=json.dumps(policy))
        assert error.startswith("InvalidParameter: ") and reason in error
    assert aws.sns.list_subscriptions_by_topic(TopicArn=topic)["Subscriptions"] == []


def test_a_change_applies_to_the_next_publish_on_any_node(aws, name):
    topic = aws.topic(name)
    arn = aws.subscriber(topic, name, **RAW)
    assert aws.subscribe(topic, name) == arn
    assert "different attributes" in error_of(aws.subscribe, topic=topic, queue=name,
                                              RawMessageDelivery="false")
    for wanted in "ab":
        policy = json.dumps({"k": [wanted]})
        aws.sns.set_subscription_attributes(SubscriptionArn=arn, AttributeName="FilterPolicy",
                                            AttributeValue=policy)
        for value in "ab":
            aws.other.publish(TopicArn=topic, Message=wanted + value,
                              MessageAttributes={"k": text(value)})
    attributes = aws.other.get_subscription_attributes(SubscriptionArn=arn)["Attributes"]
    assert (attributes["FilterPolicy"], attributes["Endpoint"]) == (policy, QUEUE_ARN + name)
    for _ in range(2):
        aws.sns.unsubscribe(SubscriptionArn=arn)
    aws.other.publish(TopicArn=topic, Message="late", MessageAttributes={"k": text("b")})
    assert aws.bodies(topic, name) == ["aa", "bb"]
    assert aws.native("stats", topic=name + "/sns")["unrouted"] == 2
    assert error_of(aws.other.get_subscription_attributes, SubscriptionArn=arn).startswith(
        "NotFound")


def test_subscriptions_are_native_ones(aws, name):
    topic, source = aws.topic(name), name + "/sns"
    aws.subscriber(topic, name, **RAW)
    aws.native("subscribe", topic=source, to="native:" + name)
    assert [line["to"] for line in aws.native("subscriptions", topic=source)["subscriptions"]] == [
        "native:" + name, name]
    aws.native("publish", topic=source, data="native")
    aws.sns.publish(TopicArn=topic, MessageStructure="json",
                    Message=json.dumps({"default": "other", "sqs": "sns"}))
    assert aws.bodies(topic, name) == ["native", "sns"]
    copies = aws.native("peek", topic="native:" + name)["messages"]
    assert [line["message"] for line in copies] == ["native", "sns"]
    aws.native("unsubscribe", topic=source, to=name)
    assert aws.sns.list_subscriptions_by_topic(TopicArn=topic)["Subscriptions"] == []


def test_no_client_can_restrict_the_fan_out(aws, name):
    topic, source = aws.topic(name), name + "/sns"
    aws.subscriber(topic, name, **RAW)
    headers = {"rukun-destinations": "1:x"}
    aws.native("publish", topic=source, data="native", headers=headers)
    aws.sns.publish(TopicArn=topic, Message="sns",
                    MessageAttributes={"rukun-destinations": text("1:x")})
    aws.settle(topic)
    assert [line["headers"] for line in aws.native("peek", topic=name)["messages"]] == [headers] * 2
    forged = {"topic": source, "data": 1, "headers": {"\0destinations": "1:x"}}
    assert aws.node.post("/queue/publish", forged).status == 400


def test_data_may_contain_the_name_of_the_internal_header(aws, name):
    fields = {"topic": name, "data": "\0destinations"}
    assert aws.node.post("/queue/publish", fields, encoding="application/msgpack").status == 200
    assert aws.native("consume", topic=name)["message"] == "\0destinations"


def test_publishes_during_subscription_changes_do_not_stay_in_the_topic(aws, name):
    topic, is_done = aws.topic(name), threading.Event()
    aws.sqs.create_queue(QueueName=name)

    def publish():
        while not is_done.is_set():
            aws.other.publish(TopicArn=topic, Message="x")

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        publishers = [pool.submit(publish) for _ in range(4)]
        try:
            for _ in range(10):
                aws.sns.unsubscribe(SubscriptionArn=aws.subscribe(topic, name))
        finally:
            is_done.set()
    assert not any(publisher.exception() for publisher in publishers)
    assert aws.native("info", topic=name + "/sns")["ready"] == 0


def test_delayed_and_deleted_queues(aws, name):
    topic = aws.topic(name)
    aws.subscriber(topic, name + "-slow", {"DelaySeconds": "600"})
    aws.subscriber(topic, name + "-gone")
    aws.subscriber(topic, name)
    aws.sqs.delete_queue(QueueUrl=name + "-gone")
    aws.sns.publish(TopicArn=topic, Message="x")
    assert len(aws.bodies(topic, name)) == 1
    assert aws.native("info", topic=name + "-slow")["delayed"] == 1
    assert aws.node.post("/queue/info", {"topic": name + "-gone"}).data.get("ready", 0) == 0


def test_a_retry_is_published_once_with_its_trace_header(aws, name):
    topic = aws.topic(name)
    aws.subscriber(topic, name)

    def same_invocation(request, **_):
        request.headers["amz-sdk-invocation-id"] = "5f1d6c0e-7b1a-4c58-9d3e-" + name[1:]
        request.headers["X-Amzn-Trace-Id"] = "Root=1"

    ids = set()
    for client in aws.sns, aws.other:
        client.meta.events.register("before-send", same_invocation)
        ids.add(client.publish(TopicArn=topic, Message="x")["MessageId"])
        client.meta.events.unregister("before-send", same_invocation)
    [message] = aws.receive(topic, name)
    assert {json.loads(message["Body"])["MessageId"]} == ids
    assert message["Attributes"]["AWSTraceHeader"] == "Root=1"


def test_fifo_topic(aws, name):
    queue = name + ".fifo"
    topic = aws.topic(queue, FifoTopic="true", ContentBasedDeduplication="true")
    aws.subscriber(topic, queue, {"FifoQueue": "true"}, **RAW)
    aws.subscriber(topic, name)
    for body in "1", "2", "1", "3":
        aws.other.publish(TopicArn=topic, Message=body, MessageGroupId="g")
    messages = aws.receive(topic, queue)
    assert [message["Body"] for message in messages] == ["1", "2", "3"]
    attributes = messages[0]["Attributes"]
    assert attributes["MessageGroupId"] == "g"
    assert attributes["MessageDeduplicationId"] == hashlib.sha256(b"1").hexdigest()
    assert len({json.loads(body)["SequenceNumber"] for body in aws.bodies(topic, name)}) == 3
    assert "MessageGroupId" in error_of(aws.sns.publish, TopicArn=topic, Message="x")
    assert "standard SNS topics" in error_of(aws.subscribe, topic=aws.topic(name), queue=queue)


def test_topic_lifecycle(aws, name):
    topic = aws.topic(name, DisplayName="One")
    assert aws.topic(name) == topic == f"arn:aws:sns:us-east-1:000000000000:{name}"
    assert "different attributes" in error_of(aws.topic, name=name, DisplayName="Two")
    aws.sns.set_topic_attributes(TopicArn=topic, AttributeName="DisplayName", AttributeValue="Two")
    aws.sns.tag_resource(ResourceArn=topic, Tags=[{"Key": key, "Value": ""} for key in "ab"])
    aws.sns.create_topic(Name=name, Tags=[{"Key": "a", "Value": ""}])
    assert "different tags" in error_of(aws.sns.create_topic, Name=name,
                                        Tags=[{"Key": "a", "Value": "1"}])
    aws.sns.untag_resource(ResourceArn=topic, TagKeys=["a"])
    arn = aws.subscriber(topic, name)
    assert aws.other.list_tags_for_resource(ResourceArn=topic)["Tags"] == [
        {"Key": "b", "Value": ""}]
    attributes = aws.other.get_topic_attributes(TopicArn=topic)["Attributes"]
    assert (attributes["DisplayName"], attributes["SubscriptionsConfirmed"]) == ("Two", "1")
    assert {"TopicArn": topic} in aws.other.list_topics()["Topics"]
    assert arn in str(aws.other.list_subscriptions()["Subscriptions"])

    for _ in range(2):
        aws.sns.delete_topic(TopicArn=topic)
    assert error_of(aws.other.publish, TopicArn=topic, Message="x").startswith("NotFound")
    assert {"TopicArn": topic} not in aws.other.list_topics()["Topics"]
    assert aws.native("subscriptions", topic=name + "/sns")["subscriptions"] == []
    assert aws.sqs.get_queue_url(QueueName=name)["QueueUrl"].endswith(name)


def test_the_attributes_that_terraform_sets_on_every_topic(aws, name):
    topic = aws.topic(name)
    wanted = {protocol + "SuccessFeedbackSampleRate": "0"
              for protocol in ("Application", "Firehose", "HTTP", "Lambda", "SQS")}
    wanted["SQSFailureFeedbackRoleArn"] = "arn:aws:iam::000000000000:role/logs"
    for key, value in wanted.items():
        aws.sns.set_topic_attributes(TopicArn=topic, AttributeName=key, AttributeValue=value)
    assert wanted.items() <= aws.other.get_topic_attributes(TopicArn=topic)["Attributes"].items()


def test_a_subscribe_during_delete_topic_leaves_no_subscription(aws, name):
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        for attempt in range(6):
            topic = aws.topic(f"{name}-{attempt}")
            calls = [pool.submit(aws.subscribe, topic, f"{name}-{i}") for i in range(8)]
            concurrent.futures.wait(calls[:1])
            aws.other.delete_topic(TopicArn=topic)
            for error in filter(None, (call.exception() for call in calls)):
                assert error.response["Error"]["Code"] == "NotFound"
            assert not aws.native("subscriptions", topic=f"{name}-{attempt}/sns")["subscriptions"]


def test_maximum_message_size(aws, name):
    def set_size(value):
        aws.sns.set_topic_attributes(TopicArn=topic, AttributeName="MaximumMessageSize",
                                     AttributeValue=value)

    def size_attribute():
        return aws.other.get_topic_attributes(TopicArn=topic)["Attributes"].get(
            "MaximumMessageSize")

    topic, largest = aws.topic(name), '"' * (1 << 20)  # an envelope escapes each quote
    assert size_attribute() is None
    assert aws.topic(name, MaximumMessageSize="262144") == topic
    for invalid in ("1023", "1048577", "", "1e4", "-2048", "9" * 30):
        assert "from 1024 to 1048576" in error_of(set_size, value=invalid)
    aws.subscriber(topic, name + "-raw", RawMessageDelivery="true")
    aws.subscriber(topic, name + "-wrapped")
    set_size("1048576")
    aws.other.publish(TopicArn=topic, Message=largest)
    assert [message["Body"] for message in aws.receive(topic, name + "-raw")] == [largest]
    [wrapped] = aws.receive(topic, name + "-wrapped")
    assert json.loads(wrapped["Body"])["Message"] == largest
    assert "too long" in error_of(aws.other.publish, TopicArn=topic, Message=largest + "x")

    set_size("1024")
    assert size_attribute() == "1024"
    assert "too long" in error_of(aws.other.publish, TopicArn=topic, Message="x" * 1025)
    assert "BatchRequestTooLong" in error_of(
        aws.other.publish_batch, TopicArn=topic,
        PublishBatchRequestEntries=[{"Id": key, "Message": "x" * 600} for key in "ab"])


def test_invalid_and_unsupported_requests(aws, name):
    topic, sns = aws.topic(name), aws.sns
    entry = {"Id": "a", "Message": "x" * 140000}
    deny = json.dumps({"Statement": [{"Effect": "Deny"}]})

    def publish(**members):
        return error_of(sns.publish, **{"TopicArn": topic, "Message": "x", **members})

    def batch(*entries):
        return error_of(sns.publish_batch, TopicArn=topic, PublishBatchRequestEntries=entries)

    for error, expected in [
        (error_of(aws.topic, name="a/b"), "Topic Name"),
        (error_of(aws.topic, name=name + ".fifo"), "Topic Name"),
        (error_of(aws.topic, name=name + "2", Policy=deny), "must be Allow"),
        (error_of(aws.topic, name=name + "2", KmsMasterKeyId="key"), "does not encrypt"),
        (publish(TopicArn="a:b"), "at least 6 elements, not 2"),
        (publish(Message=""), "Empty message"),
        (publish(Message="x" * 262140, MessageAttributes={"a": text("b")}), "Message too long"),
        (publish(Subject="a\nb"), "Subject"),
        (publish(MessageStructure="json", Message="{}"), "No default entry"),
        (publish(MessageDeduplicationId="d"), "not valid for this topic type"),
        (publish(MessageAttributes={"a": text("x", "Number")}), "ParameterValueInvalid"),
        (batch(entry, {**entry, "Id": "b"}), "BatchRequestTooLong"),
        (publish(MessageAttributes={"a..b": text("x")}), "successive '.'"),
        (error_of(sns.publish, TargetArn=topic + "/GCM/app", Message="x"), "not supported"),
        (batch(entry, entry), "BatchEntryIdsNotDistinct"),
        (batch({"Id": "a.b", "Message": "x"}), "InvalidBatchEntryId"),
        (batch(*[{"Id": str(i), "Message": "x"} for i in range(11)]), "TooManyEntries"),
        (error_of(sns.unsubscribe, SubscriptionArn=topic), "SubscriptionId"),
        (error_of(aws.subscribe, topic=topic, queue="a/dead"), "SQS endpoint ARN"),
        (error_of(sns.publish, PhoneNumber="+15550100", Message="x"), "not supported"),
        (error_of(sns.subscribe, TopicArn=topic, Protocol="email", Endpoint="a"), "not supported"),
        (error_of(aws.subscribe, topic=topic, queue=name, FilterPolicyScope="MessageBody"),
         "not supported"),
        (error_of(sns.list_platform_applications), "not supported"),
    ]:
        assert expected in error


@pytest.mark.slow
def test_listings_have_pages(fresh):
    sns = connect("sns", fresh(size=1).wait_ready()["n1"])
    topics = sorted(sns.create_topic(Name=f"t{i:03}")["TopicArn"] for i in range(101))
    arns = [sns.subscribe(TopicArn=topic, Protocol="sqs",
                          Endpoint=f"{QUEUE_ARN}q{i:03}")["SubscriptionArn"]
            for topic, count in zip(topics, [101, 3]) for i in range(count)]

    def pages(action, member, key, **members):
        return [[line[key] for line in page[member]]
                for page in sns.get_paginator(action).paginate(**members)]

    assert pages("list_topics", "Topics", "TopicArn") == [topics[:100], topics[100:]]
    assert pages("list_subscriptions", "Subscriptions", "SubscriptionArn") == [
        arns[:100], arns[100:]]
    assert pages("list_subscriptions_by_topic", "Subscriptions", "SubscriptionArn",
                 TopicArn=topics[0]) == [arns[:100], arns[100:101]]


@pytest.mark.slow
def test_acknowledged_publishes_survive_crashes(fresh):
    cluster = fresh().wait_ready()
    aws = Aws(cluster)
    topic = aws.topic("t")
    aws.subscriber(topic, "wrapped")
    aws.subscriber(topic, "odd", **RAW, FilterPolicy='{"odd": [1]}')
    for number in range(10):
        aws.sns.publish(TopicArn=topic, Message=str(number),
                        MessageAttributes={"odd": text(str(number % 2), "Number")})
        if number in (3, 7):
            for node in cluster:
                node.kill()
            cluster.start()
            cluster.wait_ready()
    assert aws.bodies(topic, "odd") == list("13579")
    assert [json.loads(body)["Message"] for body in aws.bodies(topic, "wrapped")] == list(
        "0123456789")
    assert aws.bodies(topic, "wrapped") == []
