package faults

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/lambda"
	"github.com/aws/aws-sdk-go/service/sqs"

	"github.com/mulgadc/spinifex/internal/lambdalab"
)

// callTimeout bounds a request to a node that hangs.
const callTimeout = 30 * time.Second

// clients call one node, without retries.
type clients struct {
	lambda *lambda.Lambda
	sqs    *sqs.SQS
}

// load sends operations through all nodes, and records them in a history.
type load struct {
	*history
	lab     *lambdalab.Lab
	nodes   []atomic.Pointer[clients]
	senders sync.WaitGroup
	stopped chan struct{}
	// stop returns when all requests have ended.
	stop func()
}

func newLoad(t testing.TB, lab *lambdalab.Lab, h *history) *load {
	l := &load{history: h, lab: lab, stopped: make(chan struct{})}
	l.nodes = make([]atomic.Pointer[clients], len(lab.Nodes))
	for node := range lab.Nodes {
		l.connect(node)
	}
	l.stop = sync.OnceFunc(func() {
		close(l.stopped)
		l.senders.Wait()
	})
	t.Cleanup(l.stop)
	return l
}

// connect creates the clients of a node, which has a new endpoint after a restart.
func (l *load) connect(node int) {
	session := l.lab.Nodes[node].Session()
	l.nodes[node].Store(&clients{lambda: lambda.New(session), sqs: sqs.New(session)})
}

// stream says what to send. queue is the URL for kindMessage.
type stream struct {
	function string
	kind     kind
	queue    string
}

// repeat sends through each node at an interval, until the load stops.
func (l *load) repeat(s stream, interval time.Duration) {
	for node := range l.nodes {
		l.senders.Go(func() {
			ticker := time.NewTicker(interval)
			defer ticker.Stop()
			for {
				select {
				case <-l.stopped:
					return
				case <-ticker.C:
					l.send(node, s)
				}
			}
		})
	}
}

func (l *load) send(node int, s stream) {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	id := l.add(s.function, s.kind)
	response, err := l.nodes[node].Load().send(ctx, s, id)
	l.update(id, func(op *operation) {
		op.accepted = err == nil
		op.failure = err
		op.response = response
	})
}

func (c *clients) send(ctx context.Context, s stream, id string) (response string, err error) {
	if s.kind == kindMessage {
		_, err := c.sqs.SendMessageWithContext(ctx, &sqs.SendMessageInput{QueueUrl: &s.queue, MessageBody: &id})
		return "", err
	}
	in := &lambda.InvokeInput{FunctionName: &s.function, Payload: fmt.Appendf(nil, "%q", id)}
	if s.kind == kindEvent {
		in.InvocationType = new(lambda.InvocationTypeEvent)
	}
	out, err := c.lambda.InvokeWithContext(ctx, in)
	if err == nil && out.FunctionError != nil {
		err = fmt.Errorf("the function has failed: %s", out.Payload)
	}
	return string(out.Payload), err
}

func throttled(err error) bool {
	_, ok := errors.AsType[*lambda.TooManyRequestsException](err)
	return ok
}
