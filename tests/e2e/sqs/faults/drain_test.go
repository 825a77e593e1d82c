package faults

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/sqs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
)

// relay passes numbered messages through a FIFO queue, one at a time. Their visibility timeout outlasts the test, so
// the relay stops for good if a message is hidden without reaching it.
type relay struct {
	url    string
	nodes  []*sqs.SQS
	node   int
	passed atomic.Int64
}

func startRelay(t *testing.T, nodes []*sqs.SQS, index int) *relay {
	r := &relay{nodes: nodes, node: index}
	in := &sqs.CreateQueueInput{
		QueueName:  new(fmt.Sprintf("relay%d.fifo", index)),
		Attributes: map[string]*string{"FifoQueue": new("true"), "VisibilityTimeout": new("900")},
	}
	testkit.Eventually(t, time.Minute, func() (bool, string) { // the nodes may still be enabling the format
		created, err := nodes[0].CreateQueue(in)
		if err == nil {
			r.url = *created.QueueUrl
		}
		return err == nil, fmt.Sprint(err)
	})
	var running sync.WaitGroup
	running.Go(func() { r.run(t) })
	t.Cleanup(running.Wait)
	return r
}

// retry repeats a call, on the next node after each error, until it succeeds or ctx ends.
func (r *relay) retry(ctx context.Context, call func(*sqs.SQS) error) {
	for ctx.Err() == nil && call(r.nodes[r.node%len(r.nodes)]) != nil {
		r.node++
		wait(ctx)
	}
}

func (r *relay) run(t *testing.T) {
	ctx := t.Context()
	for ctx.Err() == nil {
		body := strconv.FormatInt(r.passed.Load(), 10)
		r.retry(ctx, func(node *sqs.SQS) error {
			_, err := node.SendMessageWithContext(ctx, &sqs.SendMessageInput{
				QueueUrl: &r.url, MessageBody: &body, MessageGroupId: new("g"), MessageDeduplicationId: &body,
			})
			return err
		})
		m := r.receive(ctx)
		if m == nil || !assert.Equal(t, body, *m.Body) {
			return
		}
		r.retry(ctx, func(node *sqs.SQS) error {
			in := &sqs.DeleteMessageInput{QueueUrl: &r.url, ReceiptHandle: m.ReceiptHandle}
			_, err := node.DeleteMessageWithContext(ctx, in)
			return err
		})
		r.passed.Add(1)
	}
}

// receive returns nil if ctx ends first.
func (r *relay) receive(ctx context.Context) (m *sqs.Message) {
	in := &sqs.ReceiveMessageInput{QueueUrl: &r.url, WaitTimeSeconds: new(int64(5))}
	for m == nil && ctx.Err() == nil {
		r.retry(ctx, func(node *sqs.SQS) error {
			out, err := node.ReceiveMessageWithContext(ctx, in)
			if err == nil && len(out.Messages) > 0 {
				m = out.Messages[0]
			}
			return err
		})
	}
	return m
}

func awaitRelays(t *testing.T, relays []*relay, when string) {
	t.Helper()
	for _, r := range relays {
		before := r.passed.Load()
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			passed := r.passed.Load()
			return passed >= before+3, fmt.Sprintf("%s: %s is stuck at message %d", when, r.url, passed)
		})
	}
}

func TestHandover_HidesNoMessage(t *testing.T) {
	testkit.RequireFull(t)
	c := formCluster(t, "20s")
	var relays []*relay
	for i := range 12 {
		relays = append(relays, startRelay(t, c.clients(), i))
	}
	awaitRelays(t, relays, "at the start")
	for range 2 * *rounds {
		owner := c.owner(t)
		name := c.nodes[owner].Name()
		other := c.nodes[(owner+1)%len(c.nodes)]
		drained := other.Spinifex("node", "drain", name)
		require.Zero(t, drained.Status, drained.Stderr)
		awaitRelays(t, relays, "after the drain of "+name)
		require.NotEqual(t, owner, c.owner(t))
		uncordoned := other.Spinifex("node", "uncordon", name)
		require.Zero(t, uncordoned.Status, uncordoned.Stderr)
	}
	for range *rounds {
		restart := stop(c, c.owner(t))
		awaitRelays(t, relays, "after the shutdown of the owner")
		restart()
	}
}
