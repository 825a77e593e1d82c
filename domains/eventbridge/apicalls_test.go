package eventbridge

import (
	"context"
	"iter"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/foundation/aws/api/events"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/events"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/streamlog"
)

// fakeCalls has a trail for the account "logged".
type fakeCalls struct {
	APICalls
	history []auditlog.Event
	since   time.Time
}

func (f fakeCalls) Calls(context.Context, streamlog.Query) iter.Seq2[streamlog.Message[auditlog.Event], error] {
	return func(yield func(streamlog.Message[auditlog.Event], error) bool) {
		for _, e := range f.history {
			yield(streamlog.Message[auditlog.Event]{Value: e}, nil)
		}
	}
}

func (fakeCalls) Envelope(auditlog.Event) (events.Envelope, bool) { return events.Envelope{}, true }

func (f fakeCalls) LoggingSince(account string) (time.Time, bool) {
	return f.since, account == "logged"
}

func TestReadCalls_SelectsRules(t *testing.T) {
	now := time.Now()
	s := new(Service).WithAPICalls(fakeCalls{since: now, history: []auditlog.Event{
		{ID: "earlier", Time: now.Add(-time.Second)},
		{ID: "write", Time: now},
		{ID: "read", Time: now, ReadOnly: true},
		{ID: "task of a target", Time: now, InvokedBy: servicePrincipal},
		{ID: "key of a target", Time: now, ReadOnly: true, InvokedBy: "sqs.amazonaws.com"},
	}})
	received := func(r *rule) (ids []string) {
		for event := range s.readCalls(t.Context(), streamlog.Query{}) {
			if _, ok := event.envelope(); ok && event.wanted(r) {
				ids = append(ids, event.id)
			}
		}
		return ids
	}
	const broad, specific = `{"source":["aws.ec2"]}`, `{"detail-type":["AWS API Call via CloudTrail"]}`
	assert.NotEmpty(t, received(&rule{Pattern: `{"source":["aws.cloudtrail"]}`}))
	assert.Empty(t, received(&rule{Pattern: broad}))
	assert.Equal(t, []string{"write"}, received(&rule{Pattern: broad, Head: resource.Head{Account: "logged"}}))
	assert.Equal(t, []string{"write"}, received(&rule{Pattern: specific, CallsSince: now}))
	assert.Equal(t, []string{"write", "read"}, received(&rule{Pattern: broad, CallsSince: now, ReadOnlyCalls: true}))
}

// storedCalls reads a real audit log, and uses an event's ID as its detail type.
type storedCalls struct {
	fakeCalls
	log *auditlog.Log
}

func (c storedCalls) Calls(ctx context.Context, q streamlog.Query) iter.Seq2[streamlog.Message[auditlog.Event], error] {
	return c.log.Messages(ctx, q)
}

func (storedCalls) Envelope(e auditlog.Event) (events.Envelope, bool) {
	return events.Envelope{Source: "aws.cloudtrail", DetailType: e.ID, Time: e.Time, Detail: []byte("{}")}, true
}

func (storedCalls) WatchTrails(ctx context.Context, _ func()) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestRouter_CallsWaitForTheFormat(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		var enabled atomic.Bool
		r.host.FormatEnabled = func(f formats.Feature) bool { return f != formats.AuditTrails || enabled.Load() }
		log := auditlog.New(r.js, clustersize.Size{})
		r.WithAPICalls(storedCalls{log: log})
		record := func(id string) {
			require.NoError(t, log.Append(t.Context(), auditlog.Event{ID: id, Account: testAccount, Time: time.Now()}))
			<-time.After(2 * clockSkew)
		}
		r.putRule(api.PutRuleRequest{EventPattern: new(`{"source":["aws.cloudtrail"]}`)})
		stop := r.lead("n1")
		record("during the upgrade")
		enabled.Store(true)
		record("first")
		stop()
		record("without a leader")
		r.lead("n2")
		assert.Equal(t, []string{"first", "without a leader"}, r.queuedTypes())
	})
}
