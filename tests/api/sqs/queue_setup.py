"""Helpers for the tests of queue management and move tasks."""

import json

ARN = "arn:aws:sqs:us-east-1:000000000000:"
NO_QUEUE = "AWS.SimpleQueueService.NonExistentQueue"


def create(sqs, name, **attributes):
    if name.endswith(".fifo"):
        attributes["FifoQueue"] = "true"
    return sqs.CreateQueue(QueueName=name, Attributes=attributes)["QueueUrl"]


def attributes_of(sqs, url, *names):
    output = sqs.GetQueueAttributes(QueueUrl=url, AttributeNames=list(names or ["All"]))
    return output.get("Attributes", {})


def count_of(sqs, url):
    return int(attributes_of(sqs, url)["ApproximateNumberOfMessages"])


def redrive(target, count=1):
    return json.dumps({"deadLetterTargetArn": ARN + target, "maxReceiveCount": count},
                      separators=(",", ":"))


def native(node, verb, **fields):
    response = node.post(f"/queue/{verb}", fields)
    assert response.status == 200, response
    return response.data
