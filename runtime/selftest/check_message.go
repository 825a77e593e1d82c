package selftest

import (
	"context"
	"crypto/rand"
	"fmt"
)

// checkMessage sends, receives and deletes a message through the node's gateway.
func (s *session) checkMessage(ctx context.Context, t *target) error {
	gateway, err := s.gatewayOf(ctx, t)
	if err != nil {
		return err
	}
	var queue struct{ QueueURL string }
	if err := gateway.call(ctx, "sqs", "CreateQueue", object{"QueueName": uniqueName()}, &queue); err != nil {
		return err
	}
	call := func(operation string, in object, out any) error {
		in["QueueUrl"] = queue.QueueURL
		return gateway.call(ctx, "sqs", operation, in, out)
	}
	body := rand.Text()
	if err := call("SendMessage", object{"MessageBody": body}, nil); err != nil {
		return err
	}
	return await(ctx, func() error {
		var out struct {
			Messages []struct{ Body, ReceiptHandle string }
		}
		if err := call("ReceiveMessage", object{"WaitTimeSeconds": 1}, &out); err != nil {
			return err
		}
		if len(out.Messages) == 0 {
			return pending("the message has not arrived")
		}
		if got := out.Messages[0].Body; got != body {
			return fmt.Errorf("received the message %.100q instead of %q", got, body)
		}
		return call("DeleteMessage", object{"ReceiptHandle": out.Messages[0].ReceiptHandle}, nil)
	})
}
