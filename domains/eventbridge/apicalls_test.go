package eventbridge

import (
	"context"
	"iter"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/events"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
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
	assert.Empty(t, received(&rule{Pattern: broad}))
	assert.Equal(t, []string{"write"}, received(&rule{Pattern: broad, Head: resource.Head{Account: "logged"}}))
	assert.Equal(t, []string{"write"}, received(&rule{Pattern: specific, CallsSince: now}))
	assert.Equal(t, []string{"write", "read"}, received(&rule{Pattern: broad, CallsSince: now, ReadOnlyCalls: true}))
}
