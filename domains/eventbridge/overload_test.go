package eventbridge

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
	api "github.com/mulgadc/spinifex/foundation/aws/api/events"
	"github.com/mulgadc/spinifex/foundation/events"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const floodAccount = "222222222222"

// slowWork queues 100 items a second.
type slowWork struct{ sqsapi.WorkQueues }

func (w slowWork) Enqueue(ctx context.Context, queue string, items ...sqsapi.Item) error {
	<-time.After(time.Duration(len(items)) * 10 * time.Millisecond)
	return w.WorkQueues.Enqueue(ctx, queue, items...)
}

// leadSlowly starts a slow router on a stream with room for about 2,000 events. Two accounts have a rule.
func (r *rig) leadSlowly() (stop func()) {
	r.Service = Wire(r.host, nil, slowWork{r.work}, nil, &fakeSecrets{})
	r.start(r.records.Run)
	for _, r.call.Account = range []string{floodAccount, testAccount} {
		rule := &api.PutRuleRequest{Name: new("rule"), EventPattern: new(`{"source":["aws.ec2"]}`)}
		testkit.Must(r.PutRule(r.t.Context(), r.call, rule))(r.t)
		queue := strings.Replace(testQueue, testAccount, r.call.Account, 1)
		require.NoError(r.t, r.putTargets(api.Target{Id: new("t"), Arn: &queue}))
	}
	stop = r.lead("n1")
	r.publish(floodAccount, "first")
	require.NoError(r.t, kvstore.BoundEventStream(r.t.Context(), r.js, events.Stream, 640<<10))
	return stop
}

// flood publishes 250 events a second, of which one in 50 is testAccount's.
func (r *rig) flood(count int) {
	for n := range count {
		e := events.Event{Account: floodAccount, Source: "aws.ec2", DetailType: "flood", Detail: none{}}
		if n%50 == 0 {
			e.Account = testAccount
			e.DetailType = "quiet"
			<-time.After(200 * time.Millisecond)
		}
		require.NoError(r.t, r.host.Events.Publish(r.t.Context(), testkit.Must(r.host.Events.Wrap(e))(r.t)))
	}
}

func TestRouter_FloodLosesOnlyItsOwnEvents(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.leadSlowly()
		r.flood(6000)
		<-time.After(time.Minute)
		r.publish(floodAccount, "afterwards")
		queued := strings.Join(r.queuedTypes(), " ")
		assert.Equal(t, 120, strings.Count(queued, "quiet"))
		assert.Equal(t, 1, strings.Count(queued, "afterwards"))
		problems := testkit.Must(r.findProblems(t.Context()))(t)
		require.Len(t, problems, 1)
		assert.Equal(t, floodAccount, problems[0].Account)
	})
}

func TestRouter_ReportsWhatTheStreamDropped(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		stop := r.leadSlowly()
		stop()
		r.flood(2500)
		r.lead("n2")
		problems := testkit.Must(r.findProblems(t.Context()))(t)
		require.Len(t, problems, 1, "a shrinking backlog is routed in full")
		assert.Empty(t, problems[0].Account)
	})
}

func TestOverload_SkipsOnlyForSustainedGrowth(t *testing.T) {
	var o overload
	skipsAfter := func(costliest string, cost time.Duration, backlogs ...float64) bool {
		o.charge(costliest, cost)
		for _, backlog := range backlogs {
			o.update(backlog)
		}
		return o.skips(costliest)
	}
	assert.False(t, skipsAfter(testAccount, time.Second, 0.95, 0.94, 0.941, 0.9), "a burst while catching up")
	assert.False(t, skipsAfter(testAccount, time.Second, 0.1, 0.9, 0.89), "one stall")
	assert.True(t, skipsAfter(floodAccount, time.Minute, 0.7, 0.76, 0.79, 0.82))
	assert.False(t, skipsAfter(testAccount, time.Hour, 0.81, 0.811), "skipping the flood is enough")
	assert.True(t, skipsAfter(testAccount, time.Hour, 0, 0.98, 0.995), "little room is left")
}
