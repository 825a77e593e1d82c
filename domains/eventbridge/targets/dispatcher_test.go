package targets

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/sqs/sqstest"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/ecs"
	"github.com/mulgadc/spinifex/foundation/aws/api/sqs"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

const (
	testQueue      = "arn:aws:sqs:r-1:111111111111:target"
	testDeadLetter = "arn:aws:sqs:r-1:111111111111:dead"
)

// rig runs a Dispatcher against targets that fail as told.
type rig struct {
	aws.Invoker
	*Dispatcher
	t    *testing.T
	work *sqstest.Work

	mu sync.Mutex
	// failures are the results of the next calls, by target. The last one repeats.
	failures   map[string][]error
	calls      map[string][]any
	identities []aws.Identity
}

func (r *rig) Invoke(_ context.Context, as aws.Identity, _, _ string, in any) (any, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	target := "task"
	if send, isSend := in.(*sqs.SendMessageRequest); isSend {
		target = *send.QueueUrl
	}
	r.calls[target] = append(r.calls[target], in)
	r.identities = append(r.identities, as)
	if failures := r.failures[target]; len(failures) > 0 {
		return &ecs.RunTaskResponse{}, failures[min(len(r.calls[target]), len(failures))-1]
	}
	return &ecs.RunTaskResponse{}, nil
}

// deliver makes one delivery, and returns when it is finished.
func deliver(t *testing.T, target Target, failures map[string][]error) *rig {
	r := &rig{t: t, work: sqstest.NewWork(), failures: failures, calls: map[string][]any{}}
	host := domainapi.Host{Region: "r-1", Calls: r, Log: slog.New(slog.DiscardHandler)}
	r.Dispatcher = New(Options{Host: host, Queues: r.work, Queue: "q", Service: "events.amazonaws.com"})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = r.Run(ctx) })
	defer running.Wait()
	defer cancel()
	d := Delivery{
		ID: "id", Account: "111111111111", SourceARN: "rule", Target: target, Time: time.Now(), Payload: "{\n}",
	}
	require.NoError(t, r.Enqueue(ctx, []Delivery{d}))
	for synctest.Wait(); len(r.work.Pending("q")) > 0; synctest.Wait() {
		require.Less(t, time.Since(d.Time), 2*DefaultMaxAge)
		<-time.After(time.Minute)
	}
	return r
}

func (r *rig) deadLetter() map[string]string {
	calls := r.calls[testDeadLetter]
	require.NotEmpty(r.t, calls)
	in := calls[len(calls)-1].(*sqs.SendMessageRequest)
	assert.Equal(r.t, "{\n}", *in.MessageBody)
	attributes := map[string]string{}
	for name, value := range in.MessageAttributes {
		attributes[name] = *value.StringValue
	}
	return attributes
}

func TestDispatcher_Failures(t *testing.T) {
	unavailable := aws.Unavailable("later")
	for name, c := range map[string]struct {
		err                      error
		maxRetries               int
		minAttempts, maxAttempts int
		code, exhausted          string
	}{
		"denied":    {aws.Errorf("AccessDeniedException", "no"), 9, 1, 1, "NO_PERMISSIONS", ""},
		"missing":   {aws.Errorf("QueueDoesNotExist", "no"), 9, 1, 1, "NO_RESOURCE", ""},
		"retries":   {unavailable, 2, 3, 3, "ERROR_FROM_TARGET", "MaximumRetryAttempts"},
		"disk full": {aws.Errorf("InsufficientCapacity", "no"), 1, 2, 2, "ERROR_FROM_TARGET", "MaximumRetryAttempts"},
		"age":       {unavailable, 185, 5, 6, "ERROR_FROM_TARGET", "MaximumEventAgeInSeconds"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				target := Target{
					ARN: testQueue, MaxRetries: c.maxRetries, MaxAge: time.Minute, DeadLetterARN: testDeadLetter,
				}
				r := deliver(t, target, map[string][]error{testQueue: {c.err}})
				assert.GreaterOrEqual(t, len(r.calls[testQueue]), c.minAttempts)
				assert.LessOrEqual(t, len(r.calls[testQueue]), c.maxAttempts)
				assert.Equal(t, c.code, r.deadLetter()["ERROR_CODE"])
				assert.Equal(t, c.exhausted, r.deadLetter()["EXHAUSTED_RETRY_CONDITION"])
				for _, as := range r.identities {
					assert.True(t, as.NeedsPolicy)
					assert.Equal(t, "rule", as.SourceARN)
				}
			})
		})
	}
}

func TestDispatcher_OutageOutlastsRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		target := Target{ARN: testQueue, MaxAge: time.Hour, DeadLetterARN: testDeadLetter}
		outage := aws.Unavailable("later").WithCause(kvsync.ErrUnavailable)
		r := deliver(t, target, map[string][]error{testQueue: {kvsync.ErrUnavailable, outage, nil}})
		assert.Len(t, r.calls[testQueue], 3)
		assert.Empty(t, r.calls[testDeadLetter])

		r = deliver(t, target, map[string][]error{testQueue: {outage}})
		assert.Equal(t, "MaximumEventAgeInSeconds", r.deadLetter()["EXHAUSTED_RETRY_CONDITION"])

		r = deliver(t, target, map[string][]error{testQueue: {kvsync.ErrUnknownOutcome, nil}})
		assert.Len(t, r.calls[testQueue], 1)
	})
}

func TestDispatcher_WaitsForTheDeadLetterQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := deliver(t, Target{ARN: testQueue, MaxAge: time.Hour, DeadLetterARN: testDeadLetter}, map[string][]error{
			testQueue:      {aws.Errorf("AccessDeniedException", "no")},
			testDeadLetter: {aws.Unavailable("later"), nil},
		})
		assert.Len(t, r.calls[testDeadLetter], 2)
		problems, err := r.Health("h").Find(t.Context())
		require.NoError(t, err)
		assert.Empty(t, problems)
	})
}

func TestDispatcher_ReportsDroppedDeliveries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		denied := map[string][]error{testQueue: {aws.Errorf("AccessDeniedException", "no")}}
		r := deliver(t, Target{ARN: testQueue, MaxAge: time.Hour}, denied)
		problems, err := r.Health("h").Find(t.Context())
		require.NoError(t, err)
		require.Len(t, problems, 1)
		assert.Contains(t, problems[0].Detail, "NO_PERMISSIONS")
	})
}

func TestDispatcher_RepeatedTaskHasTheSameToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		target := Target{
			ARN:        "arn:aws:ecs:r-1:111111111111:cluster/c",
			Role:       "role",
			Task:       &ecs.RunTaskRequest{TaskDefinition: new("job")},
			MaxRetries: 1,
			MaxAge:     time.Hour,
		}
		r := deliver(t, target, map[string][]error{"task": {context.DeadlineExceeded, nil}})
		require.Len(t, r.calls["task"], 2)
		assert.Equal(t, r.calls["task"][0], r.calls["task"][1])
		assert.Equal(t, "id", *r.calls["task"][1].(*ecs.RunTaskRequest).ClientToken)
		assert.Equal(t, "role", r.identities[0].Role)
	})
}
