package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws/awserr"
	"github.com/aws/aws-sdk-go/aws/request"
	"github.com/aws/aws-sdk-go/aws/session"
	"github.com/aws/aws-sdk-go/service/sqs"
	"github.com/aws/aws-sdk-go/service/ssm"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const clientPause = 250 * time.Millisecond

var callTimeout = flag.Duration("call-timeout", 10*time.Second, "when a call on the busy machine counts as failed")

// callLog records the calls to one cluster.
type callLog struct {
	mu     sync.Mutex
	times  []time.Duration
	failed int
	errors map[string]uint64 // by operation and code
}

// session returns a session without retries, all of whose calls are recorded.
func (l *callLog) session(n *cloud.Node) *session.Session {
	s := n.Session()
	limited := *s.Config.HTTPClient
	limited.Timeout = *callTimeout
	s.Config.HTTPClient = &limited
	s.Handlers.Complete.PushBack(l.record)
	return s
}

func (l *callLog) record(r *request.Request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.times = append(l.times, time.Since(r.Time))
	if r.Error == nil {
		return
	}
	code := "unknown"
	if failure, ok := errors.AsType[awserr.Error](r.Error); ok {
		code = failure.Code()
	}
	if l.errors == nil {
		l.errors = map[string]uint64{}
	}
	l.errors[r.Operation.Name+": "+code]++
	l.failed++
}

// client makes one round of calls. Its session records the errors.
type client func()

func (c client) repeat(ctx context.Context) {
	for retry.Sleep(ctx, clientPause) == nil {
		c()
	}
}

func newQueueClient(b *testing.B, n *cloud.Node, calls *callLog) client {
	url := createQueue(b, n, n.Name()).url
	message := &sqs.SendMessageInput{QueueUrl: url, MessageBody: new("message")}
	testkit.Must(sqs.New(n.Session()).SendMessage(message))(b) // creates the log before the load starts
	queues := sqs.New(calls.session(n))
	return func() {
		_, _ = queues.SendMessage(message)
		received, err := queues.ReceiveMessage(&sqs.ReceiveMessageInput{QueueUrl: url})
		if err != nil {
			return
		}
		for _, m := range received.Messages {
			_, _ = queues.DeleteMessage(&sqs.DeleteMessageInput{QueueUrl: url, ReceiptHandle: m.ReceiptHandle})
		}
	}
}

func newParameterClient(n *cloud.Node, calls *callLog) client {
	parameters := ssm.New(calls.session(n))
	name := "/bench/" + n.Name()
	return func() {
		input := &ssm.PutParameterInput{Name: &name, Type: new("String"), Value: new(rand.Text()), Overwrite: new(true)}
		if _, err := parameters.PutParameter(input); err == nil {
			_, _ = parameters.GetParameter(&ssm.GetParameterInput{Name: &name})
		}
	}
}
