// Command gosdk uses a queue through the Go SDK v2, which verifies the digests of bodies. The argument is the endpoint.
// The test builds it in a temporary module.
package main

import (
	"context"
	"errors"
	"log"
	"os"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
)

func must[T any](out T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return out
}

func credentials(context.Context) (aws.Credentials, error) {
	return aws.Credentials{AccessKeyID: os.Getenv("KEY_ID"), SecretAccessKey: os.Getenv("KEY_SECRET")}, nil
}

func main() {
	ctx := context.Background()
	client := sqs.New(sqs.Options{
		BaseEndpoint: &os.Args[1], Region: "us-east-1", Credentials: aws.CredentialsProviderFunc(credentials),
	})
	url := must(client.CreateQueue(ctx, &sqs.CreateQueueInput{QueueName: aws.String("go")})).QueueUrl
	must(client.SendMessage(ctx, &sqs.SendMessageInput{
		QueueUrl: url, MessageBody: aws.String("héllo"), DelaySeconds: 1,
		MessageAttributes: map[string]types.MessageAttributeValue{
			"kind": {DataType: aws.String("String"), StringValue: aws.String("greeting")},
		},
	}))
	messages := must(client.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{
		QueueUrl: url, WaitTimeSeconds: 20, MessageAttributeNames: []string{"All"},
	})).Messages
	if len(messages) != 1 || *messages[0].Body != "héllo" || len(messages[0].MessageAttributes) != 1 {
		log.Fatalf("received %+v", messages)
	}
	must(client.DeleteMessage(ctx, &sqs.DeleteMessageInput{QueueUrl: url, ReceiptHandle: messages[0].ReceiptHandle}))
	must(client.DeleteQueue(ctx, &sqs.DeleteQueueInput{QueueUrl: url}))

	_, err := client.GetQueueAttributes(ctx, &sqs.GetQueueAttributesInput{QueueUrl: url})
	var missing *types.QueueDoesNotExist
	if !errors.As(err, &missing) || missing.ErrorCode() != "AWS.SimpleQueueService.NonExistentQueue" {
		log.Fatalf("a deleted queue gives %v", err)
	}
}
