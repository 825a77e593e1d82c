package cluster

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/sqs"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// backlog is the number of messages, of 200 KB each, that take the other nodes a while to copy.
const backlog = 1000

// TestRecover_CrashWhileCopiesAreIncomplete kills all nodes of a forming cluster as soon as the first has handed its
// streams over, when the large ones have a single copy. Two nodes then return first, and can elect each other.
func TestRecover_CrashWhileCopiesAreIncomplete(t *testing.T) {
	testkit.RequireFull(t)
	var nodes []*cloud.Node
	for _, name := range []string{"n1", "n2", "n3"} {
		nodes = append(nodes, cloud.New(t, cloud.Options{Binary: binary, Name: name}))
	}
	first, others := nodes[0], nodes[1:]
	tokens := first.Init(3)
	first.Start("SPINIFEX_FAULT=cluster.copied=exit")
	first.WaitReady()
	putParameters(t, first)
	sendBacklog(t, first)
	for i, n := range others {
		r := n.JoinWith(tokens[i], first)
		require.Zero(t, r.Status, r.Stderr)
		n.Start()
	}
	ended(t, first, "all declared nodes are running")
	for _, n := range others {
		n.Kill()
	}

	for _, n := range others {
		n.Start()
	}
	const elections = 15 * time.Second
	<-time.After(elections)
	first.Start()
	for _, n := range nodes {
		n.WaitFormed()
	}
	well(t, first)
	testkit.Eventually(t, 2*time.Minute, func() (bool, string) {
		r := first.Spinifex("bucket", "audit")
		return r.Status == 0, r.Stdout + r.Stderr
	})
	first.Kill() // the others must have everything
	hasParameters(t, others[0], -1)
	hasBacklog(t, others[0])
}

func sendBacklog(t *testing.T, n *cloud.Node) {
	queues := sqs.New(n.Session())
	queue := testkit.Must(queues.CreateQueue(&sqs.CreateQueueInput{QueueName: new("backlog")}))(t).QueueUrl
	content := make([]byte, 150_000)
	for range backlog {
		rand.Read(content)
		body := base64.StdEncoding.EncodeToString(content)
		testkit.Must(queues.SendMessage(&sqs.SendMessageInput{QueueUrl: queue, MessageBody: &body}))(t)
	}
}

// hasBacklog receives every message. The SDK verifies their checksums.
func hasBacklog(t *testing.T, n *cloud.Node) {
	queues := sqs.New(n.Session())
	received := map[string]bool{}
	testkit.Eventually(t, 3*time.Minute, func() (bool, string) {
		queue, err := queues.GetQueueUrl(&sqs.GetQueueUrlInput{QueueName: new("backlog")})
		in := &sqs.ReceiveMessageInput{QueueUrl: queue.QueueUrl, MaxNumberOfMessages: new(int64(10))}
		for more := err == nil; more && len(received) < backlog; {
			var out *sqs.ReceiveMessageOutput
			out, err = queues.ReceiveMessage(in)
			for _, message := range out.Messages {
				received[*message.MessageId] = true
				done := &sqs.DeleteMessageInput{QueueUrl: in.QueueUrl, ReceiptHandle: message.ReceiptHandle}
				_, err = queues.DeleteMessage(done) // so that the loop ends even if a message is missing
			}
			more = len(out.Messages) > 0
		}
		return len(received) == backlog, fmt.Sprintf("%d of %d messages: %v", len(received), backlog, err)
	})
}
