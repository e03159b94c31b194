#!/bin/bash
# Sends, receives and deletes one message with the AWS CLI. Arguments: endpoint, queue name, body.
set -euo pipefail
sqs=(aws --endpoint-url "$1" --output text sqs)
url=$("${sqs[@]}" create-queue --queue-name "$2")
"${sqs[@]}" send-message --queue-url "$url" --message-body "$3" \
    --message-attributes 'kind={DataType=String,StringValue=test}' >/dev/null
message=$("${sqs[@]}" receive-message --queue-url "$url" --wait-time-seconds 10 \
    --message-attribute-names All \
    --query 'Messages[0].[ReceiptHandle,MessageAttributes.kind.StringValue,Body]')
read -r handle kind body <<<"$message"
"${sqs[@]}" delete-message --queue-url "$url" --receipt-handle "$handle"
printf '%s %s\n' "$kind" "$body"
