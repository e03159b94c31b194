"""Signed SQS and SNS requests: standard and FIFO queues, dead letters, filters and errors.

    python3 -m 2f6f8116.sqs RUKUND TOOL"""

import hashlib
import json
import sys
from typing import Any

from fixtures.aws import aws, notification, queue_arn, subscription, with_sqs
from fixtures.secured import Secured
from kit import Checks, done
from tables import Fields

check = Checks()


def sqs(rukund: str, tool: str) -> None:
    with with_sqs(Secured(rukund, tool, size=1)) as cluster:
        node = cluster.start().nodes[0]
        pair = done(node.http, "token.access_key")

        def call(action: str, wanted: Fields | None = None, /, **fields: Any) -> Fields:
            answer = aws(node, pair, action, fields)
            check.has(action, answer, {"status": 200} | (wanted or {}))
            return answer

        def create(name: str, **attributes: str) -> str:
            wanted = {"QueueUrl": f"https://{node.sqs}/000000000000/{name}"}
            return call("CreateQueue", wanted, QueueName=name, Attributes=attributes)["QueueUrl"]

        def receive(url: str, *messages: Fields) -> Fields:
            return call("ReceiveMessage", {"Messages": list(messages)}, QueueUrl=url,
                        WaitTimeSeconds=20, MaxNumberOfMessages=10, AttributeNames=["All"],
                        MessageAttributeNames=["All"])["Messages"][0]

        dead, fifo = create("dead"), create("jobs.fifo", FifoQueue="true")
        url = create("orders", RedrivePolicy=json.dumps(
            {"deadLetterTargetArn": queue_arn("dead"), "maxReceiveCount": 1}))
        call("ListQueues", {"QueueUrls": [url]}, QueueNamePrefix="o")
        call("sqs:GetQueueUrl", {"QueueUrl": url}, QueueName="orders")
        attributes = {"n": {"DataType": "Number", "StringValue": "7"}}
        sent = call("SendMessage", {"MD5OfMessageBody": hashlib.md5("ü".encode()).hexdigest()},
                    QueueUrl=url, MessageBody="ü", MessageAttributes=attributes, MessageGroupId="t")
        check.has("the native view", done(node.http, "queue.peek", topic="orders"),
                  {"messages": [{"message": "ü", "headers": {"n": "7"}, "tenant": "t"}]})
        got = receive(url, {"MessageId": sent["MessageId"], "MessageAttributes": attributes,
                            "Attributes": {"ApproximateReceiveCount": "1"}})
        call("ChangeMessageVisibility", QueueUrl=url, ReceiptHandle=got["ReceiptHandle"],
             VisibilityTimeout=0)
        call("ReceiveMessage", QueueUrl=url)
        call("DeleteMessage", QueueUrl=dead,
             ReceiptHandle=receive(dead, {"Body": "ü"})["ReceiptHandle"])

        for bodies in "ab", "bc":
            call("SendMessageBatch", {"Successful": [{"SequenceNumber": str}] * 2}, QueueUrl=fifo,
                 Entries=[{"Id": body, "MessageBody": body, "MessageGroupId": "g",
                           "MessageDeduplicationId": body} for body in bodies])
        receive(fifo, *({"Body": body} for body in "abc"))

        topic = call("sns:CreateTopic", Name="events")["TopicArn"]
        call("sns:Subscribe", **subscription(topic, "orders", RawMessageDelivery="true",
                                             FilterPolicy='{"kind": ["order"]}'))
        call("sns:Publish", {"MessageId": str}, **notification(topic, "other"))
        made = call("sns:Subscribe", **subscription(topic, "dead"))["SubscriptionArn"]
        call("sns:Publish", **notification(topic, "order"))
        receive(url, {"Body": "order"})
        check.has("the envelope", json.loads(receive(dead, {})["Body"]),
                  {"Type": "Notification", "TopicArn": topic, "Message": "order"})
        call("sns:Unsubscribe", SubscriptionArn=made)
        call("sns:DeleteTopic", TopicArn=topic)
        call("PurgeQueue", QueueUrl=url)
        call("DeleteQueue", QueueUrl=url)
        call("GetQueueUrl", {"status": 400, "Code": "QueueDoesNotExist"}, QueueName="orders")
        pair["secret_access_key"] = "wrong"
        call("sqs:ListQueues", {"status": 403, "Code": "SignatureDoesNotMatch"})


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    check.part(sqs, *sys.argv[1:])
    check.end()
