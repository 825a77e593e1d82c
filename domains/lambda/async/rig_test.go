package async

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/domains/sqs/sqstest"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	"github.com/mulgadc/spinifex/foundation/aws/api/sqs"
	"github.com/mulgadc/spinifex/foundation/aws/awstest"
	"github.com/mulgadc/spinifex/foundation/config"
)

const (
	account     = "111111111111"
	queuePrefix = "arn:aws:sqs:us-east-1:" + account + ":"
)

// rig is a Service in virtual time, with fake functions and a fake SQS.
type rig struct {
	*Service
	t     *testing.T
	work  *sqstest.Work
	start time.Time
	// respond is what the functions do. call counts from 1.
	respond func(function string, call int) (*lambdaapi.Result, error)

	mu       sync.Mutex
	reserved *int
	deleted  bool
	// calls has "request ID@time" for each invocation.
	calls   []string
	sent    map[string][]*sqs.SendMessageRequest
	sendErr error
}

func withRig(t *testing.T, test func(t *testing.T, r *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, work: sqstest.NewWork(), start: time.Now(), sent: map[string][]*sqs.SendMessageRequest{}}
		r.respond = func(string, int) (*lambdaapi.Result, error) { return &lambdaapi.Result{}, nil }
		send := aws.NewOperation(sqs.Service, sqs.OpSendMessage, true, nil, r.sendMessage)
		r.Service = New(domainapi.Host{
			Config: &config.Config{Lambda: config.Lambda{RetryDelay: time.Minute}},
			Calls:  &awstest.Invoker{Operations: []aws.Operation{send}},
			Log:    slog.New(slog.DiscardHandler),
		}, r)
		r.Domain(r.work, r)
		var loops sync.WaitGroup
		loops.Go(func() { _ = r.runEvents(t.Context()) })
		loops.Go(func() { _ = r.runReports(t.Context()) })
		t.Cleanup(loops.Wait)
		test(t, r)
	})
}

func (r *rig) Resolve(_ context.Context, account, function, qualifier string) (*lambdaapi.Target, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.deleted {
		return nil, aws.Errorf(api.CodeResourceNotFoundException, "gone")
	}
	return &lambdaapi.Target{
		Version: &lambdaapi.Version{
			VersionRef: lambdaapi.VersionRef{Account: account, Function: function, Version: lambdaapi.Latest},
			ARN:        "arn:aws:lambda:us-east-1:" + account + ":function:" + function,
		},
		Qualifier: qualifier,
		Reserved:  r.reserved,
		Async: lambdaapi.AsyncConfig{
			MaxRetries:  2,
			MaxEventAge: time.Hour,
			OnSuccess:   queuePrefix + "success",
			OnFailure:   queuePrefix + "failure",
			DeadLetter:  queuePrefix + "dead",
		},
	}, nil
}

func (r *rig) Open(context.Context, lambdaapi.VersionRef) (*lambdaapi.Version, map[string]string, error) {
	return nil, nil, lambdaapi.ErrStale
}

func (r *rig) Invoke(_ context.Context, request lambdaapi.Request) (*lambdaapi.Result, error) {
	if reserved := request.Target.Reserved; reserved != nil && *reserved == 0 {
		return nil, aws.Errorf(api.CodeTooManyRequestsException, "Rate Exceeded.")
	}
	r.mu.Lock()
	r.calls = append(r.calls, fmt.Sprint(request.RequestID, "@", time.Since(r.start)))
	call := len(r.calls)
	r.mu.Unlock()
	return r.respond(request.Target.Version.Function, call)
}

func (r *rig) sendMessage(_ context.Context, _ *aws.Call, in *sqs.SendMessageRequest) (*sqs.SendMessageResult, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sendErr == nil {
		name := (*in.QueueUrl)[len(queuePrefix):]
		r.sent[name] = append(r.sent[name], in)
	}
	return &sqs.SendMessageResult{}, r.sendErr
}

func (r *rig) set(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
}

func (r *rig) messages(queue string) []*sqs.SendMessageRequest {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.sent[queue])
}

func (r *rig) invocations() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.calls)
}

func (r *rig) tryEvent(function, id string, payload []byte) error {
	target, err := r.Resolve(r.t.Context(), account, function, "")
	require.NoError(r.t, err)
	return r.Enqueue(r.t.Context(), lambdaapi.Request{Target: target, RequestID: id, Payload: payload})
}

func (r *rig) sendEvent(function, id string) {
	require.NoError(r.t, r.tryEvent(function, id, []byte(`{"n":1}`)))
}

func (r *rig) advance(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func (r *rig) problems() string {
	problems, err := r.faults.find(r.t.Context())
	require.NoError(r.t, err)
	return fmt.Sprint(problems)
}
