// Sends, receives and deletes one message with the AWS SDK for Go, which verifies the checksums.
// Arguments: endpoint, queue name, body.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func credentials(context.Context) (aws.Credentials, error) {
	return aws.Credentials{
		AccessKeyID:     os.Getenv("AWS_ACCESS_KEY_ID"),
		SecretAccessKey: os.Getenv("AWS_SECRET_ACCESS_KEY"),
	}, nil
}

func main() {
	ctx := context.Background()
	client := sqs.New(sqs.Options{
		Region:           os.Getenv("AWS_DEFAULT_REGION"),
		Credentials:      aws.CredentialsProviderFunc(credentials),
		EndpointResolver: sqs.EndpointResolverFromURL(os.Args[1]),
	})
	url := must(client.CreateQueue(ctx, &sqs.CreateQueueInput{QueueName: &os.Args[2]})).QueueUrl
	must(client.SendMessage(ctx, &sqs.SendMessageInput{
		QueueUrl:    url,
		MessageBody: &os.Args[3],
		MessageAttributes: map[string]types.MessageAttributeValue{
			"kind": {DataType: aws.String("String"), StringValue: aws.String("test")},
		},
	}))
	message := must(client.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{
		QueueUrl:              url,
		WaitTimeSeconds:       10,
		MessageAttributeNames: []string{"All"},
	})).Messages[0]
	must(client.DeleteMessage(ctx, &sqs.DeleteMessageInput{
		QueueUrl:      url,
		ReceiptHandle: message.ReceiptHandle,
	}))
	fmt.Println(*message.MessageAttributes["kind"].StringValue, *message.Body)
}
