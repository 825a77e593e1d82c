package faults

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/sqs"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
)

const (
	senders, consumers = 3, 3
	// keptBacklog messages stay in a queue until it is drained, so that every fault finds some that could be lost.
	keptBacklog = 40
	maxBacklog  = 400
	callTimeout = 3 * time.Second
	// pause paces the clients, which share the machine with three nodes.
	pause = 20 * time.Millisecond
)

// load is the clients of one queue.
type load struct {
	name, url string
	nodes     []*sqs.SQS
	clock     atomic.Int64
	draining  atomic.Bool
	sending   sync.WaitGroup

	mu      sync.Mutex
	history history
	// pending has the acknowledged bodies that no client has tried to delete, and tried those that one has.
	pending, tried map[string]bool
	sent, deleted  int
	lastFailure    error
}

// startLoad creates a queue and uses it until the test ends.
func startLoad(t *testing.T, nodes []*sqs.SQS, name string, fifo bool) *load {
	attributes := map[string]*string{"VisibilityTimeout": new("3")}
	if fifo {
		attributes["FifoQueue"] = new("true")
	}
	l := &load{name: name, nodes: nodes, pending: map[string]bool{}, tried: map[string]bool{}}
	l.history.fifo = fifo
	testkit.Eventually(t, time.Minute, func() (bool, string) { // the nodes may still be enabling the format
		created, err := nodes[0].CreateQueue(&sqs.CreateQueueInput{QueueName: &name, Attributes: attributes})
		if err == nil {
			l.url = *created.QueueUrl
		}
		return err == nil, fmt.Sprint(err)
	})
	var consuming sync.WaitGroup
	for n := range senders {
		l.sending.Go(func() { l.produce(t.Context(), &client{load: l, node: n}, "g"+strconv.Itoa(n)) })
	}
	for n := range consumers {
		consuming.Go(func() { l.consume(t.Context(), &client{load: l, node: n}) })
	}
	t.Cleanup(consuming.Wait)
	t.Cleanup(l.sending.Wait)
	return l
}

// client uses one node. It moves to the next after a failure, and now and then, so that it also meets the faulty node.
type client struct {
	*load
	node int
}

func (c *client) call(ctx context.Context, do func(context.Context, *sqs.SQS) error) bool {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := do(ctx, c.nodes[c.node%len(c.nodes)])
	if err != nil || rand.N(100) == 0 {
		c.node++
	}
	if err != nil {
		c.locked(func() { c.lastFailure = err })
		wait(ctx)
	}
	return err == nil
}

func wait(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-time.After(pause):
	}
}

func (l *load) locked(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

func (l *load) backlog() (n int) {
	l.locked(func() { n = len(l.pending) })
	return n
}

// produce sends a group's messages one by one. It repeats a FIFO message until it is acknowledged.
func (l *load) produce(ctx context.Context, c *client, group string) {
	previous := ""
	for n := 0; ctx.Err() == nil && !l.draining.Load(); n++ {
		wait(ctx)
		if l.backlog() > maxBacklog {
			continue
		}
		body := group + "-" + strconv.Itoa(n)
		acked := c.send(ctx, group, body)
		retried := !acked
		for l.history.fifo && !acked && ctx.Err() == nil {
			acked = c.send(ctx, group, body)
		}
		l.locked(func() {
			l.history.sends = append(l.history.sends, send{body, group, acked})
			if acked {
				l.sent++
			}
			if acked && !l.tried[body] {
				l.pending[body] = true
			}
		})
		// After a retry the owner has often changed, and the new one must know what its predecessor stored.
		if l.history.fifo && previous != "" && (retried || n%10 == 0) {
			c.send(ctx, group, previous)
		}
		previous = body
	}
}

func (c *client) send(ctx context.Context, group, body string) bool {
	in := &sqs.SendMessageInput{QueueUrl: &c.url, MessageBody: &body}
	if c.history.fifo {
		in.MessageGroupId = &group
		in.MessageDeduplicationId = &body
	}
	return c.call(ctx, func(ctx context.Context, node *sqs.SQS) error {
		_, err := node.SendMessageWithContext(ctx, in)
		return err
	})
}

// consume deletes what it receives in order. It abandons the rest of a batch after a failure, and sometimes at random.
func (l *load) consume(ctx context.Context, c *client) {
	for ctx.Err() == nil {
		if l.backlog() < keptBacklog && !l.draining.Load() {
			wait(ctx)
			continue
		}
		for _, m := range c.receive(ctx) {
			if !l.draining.Load() && rand.N(100) == 0 || !c.delete(ctx, m) {
				break
			}
		}
	}
}

func (c *client) receive(ctx context.Context) []*sqs.Message {
	in := &sqs.ReceiveMessageInput{QueueUrl: &c.url, MaxNumberOfMessages: new(int64(5)), WaitTimeSeconds: new(int64(1))}
	var out *sqs.ReceiveMessageOutput
	r := receive{start: c.clock.Add(1)}
	ok := c.call(ctx, func(ctx context.Context, node *sqs.SQS) (err error) {
		out, err = node.ReceiveMessageWithContext(ctx, in)
		return err
	})
	if !ok {
		return nil
	}
	r.end = c.clock.Add(1)
	for _, m := range out.Messages {
		r.messages = append(r.messages, message{*m.Body, *m.MessageId})
	}
	c.locked(func() { c.history.receives = append(c.history.receives, r) })
	return out.Messages
}

func (c *client) delete(ctx context.Context, m *sqs.Message) bool {
	// The attempt is recorded first, because the queue may act on it before the call returns.
	var index int
	c.locked(func() {
		index = len(c.history.deletes)
		attempt := deletion{message: message{*m.Body, *m.MessageId}, start: c.clock.Add(1)}
		c.history.deletes = append(c.history.deletes, attempt)
		c.tried[*m.Body] = true
		delete(c.pending, *m.Body)
	})
	in := &sqs.DeleteMessageInput{QueueUrl: &c.url, ReceiptHandle: m.ReceiptHandle}
	acked := c.call(ctx, func(ctx context.Context, node *sqs.SQS) error {
		_, err := node.DeleteMessageWithContext(ctx, in)
		return err
	})
	c.locked(func() {
		c.history.deletes[index].end = c.clock.Add(1)
		c.history.deletes[index].acked = acked
		if acked {
			c.deleted++
		}
	})
	return acked
}

// awaitProgress waits until n more sends and n more deletes have been acknowledged.
func (l *load) awaitProgress(t *testing.T, n int) {
	t.Helper()
	var sent, deleted int
	l.locked(func() {
		sent = l.sent
		deleted = l.deleted
	})
	testkit.Eventually(t, 90*time.Second, func() (bool, string) {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.sent >= sent+n && l.deleted >= deleted+n, fmt.Sprintf(
			"%s: %d sends and %d deletes; last failure: %v", l.name, l.sent-sent, l.deleted-deleted, l.lastFailure)
	})
}

// check drains the queue and judges its history.
func (l *load) check(t *testing.T) {
	t.Helper()
	l.draining.Store(true)
	l.sending.Wait()
	testkit.Eventually(t, 90*time.Second, func() (bool, string) {
		names := []*string{new("ApproximateNumberOfMessages"), new("ApproximateNumberOfMessagesNotVisible")}
		out, err := l.nodes[0].GetQueueAttributes(&sqs.GetQueueAttributesInput{QueueUrl: &l.url, AttributeNames: names})
		if err != nil {
			return false, err.Error()
		}
		return *out.Attributes[*names[0]] == "0" && *out.Attributes[*names[1]] == "0", out.String()
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	t.Logf("%s: %d sends, %d receives and %d deletes", l.name, l.sent, len(l.history.receives), l.deleted)
	require.Empty(t, l.history.violations(), l.name)
}
