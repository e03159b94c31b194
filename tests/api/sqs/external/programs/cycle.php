<?php
// Sends, receives and deletes one message with AsyncAws. Arguments: endpoint, queue name, body.
require 'AsyncAws/Sqs/autoload.php';

[, $endpoint, $name, $body] = $argv;
$sqs = new AsyncAws\Sqs\SqsClient(['endpoint' => $endpoint]);
$url = $sqs->createQueue(['QueueName' => $name])->getQueueUrl();
$sqs->sendMessage([
    'QueueUrl' => $url,
    'MessageBody' => $body,
    'MessageAttributes' => ['kind' => ['DataType' => 'String', 'StringValue' => 'test']],
])->resolve();
[$message] = $sqs->receiveMessage([
    'QueueUrl' => $url,
    'WaitTimeSeconds' => 10,
    'MessageAttributeNames' => ['All'],
])->getMessages();
$sqs->deleteMessage(['QueueUrl' => $url, 'ReceiptHandle' => $message->getReceiptHandle()])
    ->resolve();
echo $message->getMessageAttributes()['kind']->getStringValue(), ' ', $message->getBody(), "\n";
