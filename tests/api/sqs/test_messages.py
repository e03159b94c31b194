"""Sending, receiving and deleting messages through the SQS API and the native one."""

import base64
import concurrent.futures
import hashlib
import json
import socket
import struct
import time
import uuid

import pytest

from harness.engine_markers import OWN_REDIS
from harness.rukun_cluster import MSGPACK, wait_until
from harness.signing import make_token, pair_of
from harness.sqs_client import Client, SqsError

TRACE = "Root=1-5759e988-bd862e3fe1be46a994272793;Parent=53995c3f42cd8ad8;Sampled=1"
EVERYTHING = {"AttributeNames": ["All"], "MessageAttributeNames": ["All"]}


class Queue:
    def __init__(self, client, name, **attributes):
        self.client = client
        self.name = name
        if name.endswith(".fifo"):
            attributes["FifoQueue"] = "true"
        self.url = client.call("CreateQueue", QueueName=name, Attributes=attributes)["QueueUrl"]

    def call(self, action, **members):
        return self.client.call(action, QueueUrl=self.url, **members)

    def send(self, body, group=None, deduplication=None, **members):
        if group is not None:
            members["MessageGroupId"] = group
        if deduplication is not None:
            members["MessageDeduplicationId"] = deduplication
        return self.call("SendMessage", MessageBody=body, **members)

    def batch(self, action, entries):
        """Returns the successful and the failed results by their position."""
        output = self.call(action, Entries=[{"Id": str(i), **e} for i, e in enumerate(entries)])
        return [{int(line["Id"]): line for line in output.get(kind, [])}
                for kind in ("Successful", "Failed")]

    def receive(self, count=10, **members):
        return self.call("ReceiveMessage", MaxNumberOfMessages=count, **members).get("Messages", [])

    def bodies(self, count=10, **members):
        return [message["Body"] for message in self.receive(count, **members)]

    def delete(self, message):
        self.call("DeleteMessage", ReceiptHandle=message["ReceiptHandle"])

    def hide(self, message, seconds):
        self.call("ChangeMessageVisibility", ReceiptHandle=message["ReceiptHandle"],
                  VisibilityTimeout=seconds)


@pytest.fixture
def queue(sqs, name):
    return Queue(sqs, name)


@pytest.fixture
def fifo(sqs, name):
    return Queue(sqs, name + ".fifo", ContentBasedDeduplication="true")


def error_of(function, *arguments, **members):
    with pytest.raises(SqsError) as caught:
        function(*arguments, **members)
    return caught.value


def text(value, kind="String"):
    return {"DataType": kind, "StringValue": value}


def binary(value, kind="Binary"):
    return {"DataType": kind, "BinaryValue": base64.b64encode(value).decode()}


def md5(body):
    return hashlib.md5(body.encode()).hexdigest()


def attributes_md5(attributes):
    """The algorithm of the Amazon SQS Developer Guide."""
    def field(data):
        return struct.pack(">I", len(data)) + data

    digest = hashlib.md5()
    for name, value in sorted(attributes.items()):
        digest.update(field(name.encode()) + field(value["DataType"].encode()))
        if "BinaryValue" in value:
            digest.update(b"\2" + field(base64.b64decode(value["BinaryValue"])))
        else:
            digest.update(b"\1" + field(value["StringValue"].encode()))
    return digest.hexdigest()


def wait_for_polls(node, topic, count):
    def waiting():
        consumers = node.post("/queue/consumers", {"topic": topic})["consumers"]
        return sum(consumer["waiting"] for consumer in consumers)

    wait_until(lambda: waiting() == count, what=f"{count} long polls")


def test_body_survives_with_its_checksum_and_no_other(queue):
    body = '{"a": "b\\"\\n – <c>&amp;\r\n\t😀"}'
    sent = queue.send(body)
    assert sent == {"MessageId": str(uuid.UUID(sent["MessageId"])), "MD5OfMessageBody": md5(body)}
    [message] = queue.receive(MessageAttributeNames=["All"])
    assert message == {"MessageId": sent["MessageId"], "Body": body, "MD5OfBody": md5(body),
                       "ReceiptHandle": message["ReceiptHandle"]}


def test_attributes_keep_their_types_and_have_checksums(queue):
    attributes = {"text": text("a=b\nc"), "text.n": text("-1.5e3", "Number.float"),
                  "größe": text("x", "String.a=b"),
                  "B": binary(bytes(range(256)) * 40, "Binary.png")}
    sent = queue.send("x", MessageAttributes=attributes,
                      MessageSystemAttributes={"AWSTraceHeader": text(TRACE)})
    assert sent["MD5OfMessageAttributes"] == attributes_md5(attributes)
    assert sent["MD5OfMessageSystemAttributes"] == "5ae4d5d7636402d80f4eb6d213245a88"  # from AWS

    filters = {"All": set(attributes), ".*": set(attributes), "text.*": {"text", "text.n"},
               "B": {"B"}}
    for count, (pattern, names) in enumerate(filters.items(), 1):
        [message] = queue.receive(VisibilityTimeout=0, MessageAttributeNames=[pattern, "other"],
                                  AttributeNames=["AWSTraceHeader", "ApproximateReceiveCount"])
        expected = {name: attributes[name] for name in names}
        assert message["MessageAttributes"] == expected
        assert message["MD5OfMessageAttributes"] == attributes_md5(expected)
        assert message["Attributes"] == {"AWSTraceHeader": TRACE,
                                         "ApproximateReceiveCount": str(count)}


def test_invalid_requests_get_the_errors_of_aws(queue, fifo):
    assert error_of(queue.send, "").code == "MissingParameter"
    for body in ("a\0", "a\x0b", "a\uffff", "a" * 300 + "\x1f" + "\n" * 300, "\ufffe" + "a" * 300):
        assert error_of(queue.send, body).code == "InvalidMessageContents"
    bad_attributes = [{name: text("v")} for name in ("aWs.x", ".a", "a..b", "a b", "§", "n" * 257)]
    bad_attributes += [{"a": value} for value in (
        text(""), text("\b"), text("v", "Text"), text("v", "Strings"), text("v", "Binary"),
        text("1x", "Number"), text("1e", "Number"), text("1" * 39, "Number"))]
    bad_attributes.append({f"a{i}": text("v") for i in range(11)})
    bad_sends = [{"MessageAttributes": attributes} for attributes in bad_attributes]
    bad_sends += [{"DelaySeconds": 901}, {"DelaySeconds": -1}, {"group": "a b"},
                  {"deduplication": "d"}, {"MessageSystemAttributes": {"Other": text("v")}}]
    for members in bad_sends:
        assert error_of(queue.send, "x", **members).code == "InvalidParameterValue", members
    for members in ({"count": 0}, {"count": 11}, {"WaitTimeSeconds": 21},
                    {"VisibilityTimeout": 43201}):
        assert error_of(queue.receive, **members).code == "InvalidParameterValue", members
    assert error_of(fifo.send, "x").code == "MissingParameter"
    assert error_of(fifo.send, "x", "g", DelaySeconds=1).code == "InvalidParameterValue"
    assert queue.bodies() == fifo.bodies() == []


def test_invalid_batches_are_rejected_whole(queue):
    for ids, code in (([], "EmptyBatchRequest"), ("abcdefghijk", "TooManyEntriesInBatchRequest"),
                      ("a:", "InvalidBatchEntryId"), ("aba", "BatchEntryIdsNotDistinct")):
        entries = [{"Id": entry_id, "MessageBody": "x"} for entry_id in ids]
        error = error_of(queue.call, "SendMessageBatch", Entries=entries)
        assert error.code == "AWS.SimpleQueueService." + code
    assert queue.bodies() == []


@pytest.mark.slow
def test_messages_and_attributes_may_fill_one_mebibyte(queue):
    body = "x" * 2**20
    attributes = {"a": binary(b"\xff" * (2**20 - len("xaBinary")))}
    queue.send(body)
    queue.send("x", MessageAttributes=attributes)
    assert error_of(queue.send, body + "x").code == "InvalidParameterValue"
    assert error_of(queue.send, "xx", MessageAttributes=attributes).code == "InvalidParameterValue"
    error = error_of(queue.batch, "SendMessageBatch", [{"MessageBody": body}, {"MessageBody": "x"}])
    assert error.code == "AWS.SimpleQueueService.BatchRequestTooLong"
    assert queue.bodies(1) == [body]
    assert queue.receive(1, **EVERYTHING)[0]["MessageAttributes"] == attributes


def test_fifo_batch_keeps_order_deduplicates_and_fails_per_entry(fifo):
    entries = [{"MessageBody": body, "MessageGroupId": "g",
                "MessageSystemAttributes": {"AWSTraceHeader": text(TRACE)}}
               for body in ("c", "\1", "a", "c", "b")]
    sent, failed = fifo.batch("SendMessageBatch", entries)
    assert [(i, f["Code"], f["SenderFault"]) for i, f in failed.items()] == [
        (1, "InvalidMessageContents", True)]
    assert sent[3] == {**sent[0], "Id": "3"}
    assert sent[0]["SequenceNumber"] < sent[2]["SequenceNumber"] < sent[4]["SequenceNumber"]
    messages = fifo.receive(**EVERYTHING)
    assert [message["Body"] for message in messages] == ["c", "a", "b"]
    for message, result in zip(messages, (sent[0], sent[2], sent[4])):
        assert message["MessageId"] == result["MessageId"]
        assert "MessageAttributes" not in message
        assert message["Attributes"].items() >= {
            "SequenceNumber": result["SequenceNumber"], "MessageGroupId": "g",
            "MessageDeduplicationId": hashlib.sha256(message["Body"].encode()).hexdigest(),
            "AWSTraceHeader": TRACE}.items()


def test_deduplication_outlasts_the_message_and_has_a_scope(sqs, fifo, name):
    first = fifo.send("a", "g", "d")
    fifo.delete(fifo.receive()[0])
    again = fifo.send("b", "other", "d")
    assert again == {**first, "MD5OfMessageBody": md5("b")}
    assert fifo.bodies() == []

    scoped = Queue(sqs, name + "-scoped.fifo", DeduplicationScope="messageGroup")
    for body, group in (("a", "g"), ("b", "other"), ("c", "g")):
        scoped.send(body, group, "d")
    assert sorted(scoped.bodies()) == ["a", "b"]


def test_group_is_blocked_while_a_message_is_in_flight(cluster, sqs, fifo):
    for body in "abc":
        fifo.send(body, "g")

    def receive_at(node):
        return sqs.at(node).ReceiveMessage(QueueUrl=fifo.url, MaxNumberOfMessages=2)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        [(a, b)] = [out["Messages"] for out in pool.map(receive_at, cluster) if out.get("Messages")]
    assert (a["Body"], b["Body"]) == ("a", "b")
    fifo.hide(b, 0)
    assert fifo.bodies() == []
    fifo.delete(a)
    assert fifo.bodies() == ["b", "c"]


def test_message_in_flight_blocks_only_the_later_ones_of_its_group(cluster, sqs, fifo):
    for body in "abc":
        fifo.send(body, "g")
    a, _ = fifo.receive(2)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        poll = pool.submit(sqs.at(cluster["n2"]).ReceiveMessage, QueueUrl=fifo.url,
                           MaxNumberOfMessages=10, WaitTimeSeconds=20)
        wait_for_polls(cluster["n2"], fifo.name, 1)
        fifo.hide(a, 0)
        [again] = poll.result()["Messages"]
    assert again["Body"] == "a"
    fifo.delete(again)
    assert fifo.bodies() == []


def test_fifo_rejects_an_expired_handle(fifo):
    fifo.send("a", "g")
    [expired] = fifo.receive(VisibilityTimeout=0)
    assert "The receipt handle has expired" in error_of(fifo.delete, expired).message
    [current] = fifo.receive()
    assert error_of(fifo.delete, expired).code == "InvalidParameterValue"
    assert error_of(fifo.hide, expired, 0).code == "InvalidParameterValue"
    fifo.delete(current)
    fifo.delete(current)


def test_standard_queue_accepts_old_handles_of_its_own(cluster, sqs, queue):
    queue.send("a")
    [old] = queue.receive()
    queue.hide(old, 0)
    assert queue.bodies() == ["a"]
    assert queue.bodies() == []
    queue.hide(old, 0)
    assert queue.bodies() == ["a"]

    assert error_of(Queue(sqs, queue.name + "-other").delete, old).code == "ReceiptHandleIsInvalid"
    queue.delete(old)
    stats = cluster["n1"].post("/queue/stats", {"topic": queue.name})
    assert (stats["ready"], stats["in_flight"]) == (0, 0)
    queue.delete(old)
    assert "Message does not exist" in error_of(queue.hide, old, 1).message


def test_old_handles_need_no_further_permission_and_reach_no_other_queue(secured, name):
    node = secured["n1"]
    token = make_token(node, name, f"queue.consume {name}", f"queue.ack {name}")
    with Client(node.sqs, credentials=pair_of(node)) as root:
        own, foreign = Queue(root, name), Queue(root, "other-" + name)
        handles = []
        for queue in (own, foreign):
            queue.send("a")
            handles.append(queue.receive(VisibilityTimeout=0)[0]["ReceiptHandle"])
            assert queue.bodies(VisibilityTimeout=0) == ["a"]
        consumer = root.at(credentials=pair_of(node, token))
        mixed = handles[1].split("-")[0] + "-" + handles[0].split("-")[1]
        error = consumer.error("DeleteMessage", QueueUrl=own.url, ReceiptHandle=mixed)
        assert error.code == "AccessDenied"
        consumer.DeleteMessage(QueueUrl=own.url, ReceiptHandle=handles[0])
        assert (own.bodies(), foreign.bodies()) == ([], ["a"])


def test_visibility_and_delete_batches_fail_per_entry(queue):
    queue.batch("SendMessageBatch", [{"MessageBody": body} for body in "abcd"])
    handles = [message["ReceiptHandle"] for message in queue.receive()] + ["garbage"]
    changed, failed = queue.batch("ChangeMessageVisibilityBatch", [
        {"ReceiptHandle": handle, "VisibilityTimeout": seconds}
        for handle, seconds in zip(handles, (0, 60, 43201, 0, 0))])
    assert list(changed) == [0, 1, 3]
    assert {i: line["Code"] for i, line in failed.items()} == {
        2: "InvalidParameterValue", 4: "ReceiptHandleIsInvalid"}
    assert queue.bodies(VisibilityTimeout=0) == ["a", "d"]
    deleted, failed = queue.batch("DeleteMessageBatch", [{"ReceiptHandle": h} for h in handles])
    assert (list(deleted), list(failed)) == ([0, 1, 2, 3], [4])
    assert queue.bodies() == []


def test_requests_override_the_delay_and_timeout_of_the_queue(sqs, name):
    queue = Queue(sqs, name, DelaySeconds="900", VisibilityTimeout="0")
    queue.send("later")
    queue.send("now", DelaySeconds=0)
    assert queue.bodies() == ["now"]
    assert queue.bodies(VisibilityTimeout=60) == ["now"]
    assert queue.bodies() == []


def test_receive_attempt_id_repeats_the_deliveries_in_flight(fifo):
    for body in "abc":
        fifo.send(body, "g")
    first = fifo.receive(2, ReceiveRequestAttemptId="try")
    assert [message["Body"] for message in first] == ["a", "b"]
    assert fifo.receive(2, ReceiveRequestAttemptId="try") == first
    assert fifo.receive(2, ReceiveRequestAttemptId="other") == []
    fifo.delete(first[0])
    assert fifo.receive(2, ReceiveRequestAttemptId="try") == first[1:]
    fifo.delete(first[1])
    assert fifo.bodies(2, ReceiveRequestAttemptId="try") == ["c"]


def test_receive_attempt_id_does_not_overtake_a_redelivery(fifo):
    for body in "ab":
        fifo.send(body, "g")
    first, _ = fifo.receive(ReceiveRequestAttemptId="try")
    fifo.hide(first, 0)
    assert fifo.bodies() == ["a"]
    assert fifo.bodies(ReceiveRequestAttemptId="try") == []


@pytest.mark.slow
def test_receive_attempt_ids_cannot_fill_the_idempotency_records(fresh, name):
    with Client(fresh(size=1).wait_ready()["n1"].sqs, "json") as client:
        fifo = Queue(client, name + ".fifo")
        fifo.send("x" * (1 << 20), "g", "d")
        for attempt in range(32):
            fifo.hide(fifo.receive(ReceiveRequestAttemptId=str(attempt))[0], 0)
        assert len(fifo.receive(ReceiveRequestAttemptId="last")) == 1
        assert len(fifo.receive(ReceiveRequestAttemptId="last")) == 0  # it was not stored


@pytest.mark.engines(*OWN_REDIS, reason="reads the keys of its Redis server")
def test_redis_keeps_idempotency_records_for_about_a_minute(cluster, sqs, queue, fifo):
    redis = cluster.redis.own
    client = sqs.at(cluster["n1"], headers={"amz-sdk-invocation-id": str(uuid.uuid4())})
    client.SendMessage(QueueUrl=queue.url, MessageBody="a")
    fifo.send("a", "g")
    fifo.receive(ReceiveRequestAttemptId="try")
    expiry = "return (struct.unpack('<d', redis.call('HGET', KEYS[1], ARGV[1])))"
    lifetimes = [redis("EVAL", expiry, 1, key, client) // 1000 - int(redis("TIME")[0])
                 for key in redis("KEYS", f"*{queue.name}*:table:client:*")
                 for client in redis("HKEYS", key) if client.startswith(("sqs#", "sqs-receive-"))]
    # A node that has just started may not use the tables yet.
    lifetimes += [redis("TTL", key) for prefix in ("sqs#", "sqs-receive-")
                  for key in redis("KEYS", f"*{queue.name}*:client:{prefix}*")]
    assert len(lifetimes) == 2 and all(30 < seconds <= 70 for seconds in lifetimes), lifetimes


def test_retried_send_is_stored_once(cluster, sqs, queue):
    def send(node, invocation):
        client = sqs.at(node, headers={"amz-sdk-invocation-id": invocation})
        return client.SendMessage(QueueUrl=queue.url, MessageBody="a")

    invocation = str(uuid.uuid4())
    assert send(cluster["n1"], invocation) == send(cluster["n2"], invocation)
    send(cluster["n1"], str(uuid.uuid4()))
    assert queue.bodies() == ["a", "a"]


@pytest.mark.slow
@pytest.mark.embedded("a send to Redis needs no quorum")
def test_send_with_an_unknown_outcome_says_so_and_can_be_retried(fresh, name):
    nodes = fresh(size=3, flags=["--groups", "1"]).wait_ready()
    leader = nodes.leader(1)
    with Client(leader.sqs, headers={"amz-sdk-invocation-id": str(uuid.uuid4())}) as client:
        queue = Queue(client, name)
        followers = [node for node in nodes if node is not leader]
        for node in followers:
            node.pause()
        try:
            error = error_of(queue.send, "a")
        finally:
            for node in followers:
                node.resume()
        assert (error.status, error.fault) == (503, "Receiver")
        assert "may still take effect" in error.message
        nodes.wait_ready()
        queue.send("a")
        assert queue.bodies() == ["a"]


def test_long_poll_uses_the_default_wait_and_returns_the_first_message(cluster, sqs, name):
    queue = Queue(sqs, name, ReceiveMessageWaitTimeSeconds="20")
    assert queue.bodies(WaitTimeSeconds=0) == []
    with concurrent.futures.ThreadPoolExecutor() as pool:
        poll = pool.submit(queue.bodies)
        wait_for_polls(cluster["n1"], name, 1)
        cluster["n2"].post("/queue/publish", {"topic": name, "data": "a"})
        assert poll.result(timeout=10) == ["a"]


def test_long_poll_ends_with_its_queue(cluster, sqs, queue):
    with concurrent.futures.ThreadPoolExecutor() as pool, sqs.at(cluster["n2"]) as other:
        poll = pool.submit(queue.bodies, WaitTimeSeconds=20)
        wait_for_polls(cluster["n1"], queue.name, 1)
        assert cluster["n2"].post("/queue/drop", {"topic": queue.name}).status == 200
        successor = Queue(other, queue.name)
        successor.send("new")
        assert poll.result(timeout=10) == []
        assert successor.bodies(WaitTimeSeconds=10) == ["new"]


@pytest.mark.slow
def test_disconnected_long_poll_takes_no_message(cluster, queue):
    node = cluster["n1"]
    host, port = node.sqs.rsplit(":", 1)
    with socket.create_connection((host, int(port))) as connection:
        connection.sendall(f"GET /?Action=ReceiveMessage&WaitTimeSeconds=20&QueueUrl={queue.name} "
                           "HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
        wait_for_polls(node, queue.name, 1)
    queue.send("a")
    [message] = queue.receive(WaitTimeSeconds=10, **EVERYTHING)
    assert message["Attributes"]["ApproximateReceiveCount"] == "1"


def dead_letter(sqs, name):
    """Lets a message fail in a FIFO queue. Returns its first delivery and the dead-letter queue."""
    dead = Queue(sqs, name + "-dead.fifo")
    policy = {"deadLetterTargetArn": "arn:aws:sqs:us-east-1:000000000000:" + dead.name,
              "maxReceiveCount": 1}
    source = Queue(sqs, name + ".fifo", RedrivePolicy=json.dumps(policy))
    source.send("a", "g", "d", MessageAttributes={"n": text("1", "Number")})
    [first] = source.receive(VisibilityTimeout=0, **EVERYTHING)
    assert source.bodies() == []
    return first, dead


def test_dead_letter_keeps_its_id_times_and_attributes(sqs, name):
    first, dead = dead_letter(sqs, name)
    [message] = dead.receive(WaitTimeSeconds=10, **EVERYTHING)
    assert abs(int(first["Attributes"]["SentTimestamp"]) / 1000 - time.time()) < 600
    assert message == {**first, "ReceiptHandle": message["ReceiptHandle"], "Attributes": {
        **first["Attributes"], "ApproximateReceiveCount": "2",
        "SequenceNumber": message["Attributes"]["SequenceNumber"],
        "DeadLetterQueueSourceArn": f"arn:aws:sqs:us-east-1:000000000000:{name}.fifo"}}


@pytest.mark.slow
def test_deleted_dead_letter_stays_deleted_after_a_restart(fresh, name):
    nodes = fresh(size=1).wait_ready()
    with Client(nodes["n1"].sqs, "json") as client:
        _, dead = dead_letter(client, name)
        dead.delete(dead.receive(WaitTimeSeconds=10, VisibilityTimeout=1)[0])
    nodes["n1"].kill()
    nodes["n1"].start()
    nodes.wait_ready()
    with Client(nodes["n1"].sqs, "json") as dead.client:
        assert dead.bodies(WaitTimeSeconds=3) == []


def test_native_consumer_gets_a_string_and_headers(cluster, queue):
    queue.send('"é"', "tenant-1", MessageAttributes={"s": text("v"), "b": binary(b"\xff")})
    delivery = cluster["n2"].post("/queue/consume", {"topic": queue.name})
    assert (delivery["message"], delivery["tenant"]) == ('"é"', "tenant-1")
    assert delivery["headers"] == {"s": "v", "b": "/w==", "aws.types": "b=Binary"}


def test_every_native_value_has_a_body(cluster, queue):
    node = cluster["n2"]
    for value in ("a\"é", {"a": [1, None]}, "\1"):
        node.post("/queue/publish", {"topic": queue.name, "data": value})
    for value in ("é", {"a": 1.5}, [b"x"], b"text"):
        node.post("/queue/publish", {"topic": queue.name, "data": value}, encoding=MSGPACK)
    for raw in (b"plain", b"\xff\0"):
        node.request("POST", "/raw/queue/" + queue.name, raw,
                     {"Content-Type": "application/octet-stream"})
    messages = queue.receive(**EVERYTHING)
    marker = {"rukun-body-encoding": text("base64")}
    assert [(message["Body"], message.get("MessageAttributes")) for message in messages] == [
        ('a"é', None), ('{"a": [1, null]}', None), ("AQ==", marker),
        ("é", None), ('{"a":1.5}', None), ("kcQBeA==", marker), ("text", None),
        ("plain", None), ("/wA=", marker)]
    assert all(message["MD5OfBody"] == md5(message["Body"]) for message in messages)


def test_native_headers_and_groups(cluster, queue, fifo):
    headers = {"ok": "v", "not a name": "v", "empty": "", "control": "\1", "n": "x",
               "aws.types": "n=Number", "rukun-origin": "1 x"}
    for topic in (queue.name, fifo.name):
        cluster["n2"].post("/queue/publish", {"topic": topic, "messages": [
            {"data": "a", "group": "g", "headers": headers}, {"data": "b", "group": "g"},
            {"data": "c"}]})
    a, c = queue.receive(**EVERYTHING)
    assert (a["Body"], c["Body"], a["Attributes"]["MessageGroupId"]) == ("a", "c", "g")
    assert a["MessageAttributes"] == {"ok": text("v")}
    assert a["Attributes"]["ApproximateReceiveCount"] == "1"
    queue.delete(a)
    assert queue.bodies() == ["b"]

    messages = fifo.receive(**EVERYTHING)
    assert [(m["Body"], m["Attributes"]["MessageGroupId"]) for m in messages] == [
        ("a", "g"), ("b", "g"), ("c", messages[2]["MessageId"])]
