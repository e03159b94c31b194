"""Sends, receives and deletes one message with boto3. Arguments: endpoint, queue name, body."""

import sys

import boto3

endpoint, name, body = sys.argv[1:]
sqs = boto3.client("sqs", endpoint_url=endpoint)
url = sqs.create_queue(QueueName=name)["QueueUrl"]
sqs.send_message(QueueUrl=url, MessageBody=body,
                 MessageAttributes={"kind": {"DataType": "String", "StringValue": "test"}})
message, = sqs.receive_message(QueueUrl=url, WaitTimeSeconds=10,
                               MessageAttributeNames=["All"])["Messages"]
sqs.delete_message(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])
print(message["MessageAttributes"]["kind"]["StringValue"], message["Body"])
