package eventbridge

import (
	"context"
	"iter"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/events"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/streamlog"
)

// APICalls is the part of CloudTrail that supplies the events "AWS API Call via CloudTrail".
type APICalls interface {
	Calls(ctx context.Context, q streamlog.Query) iter.Seq2[streamlog.Message[auditlog.Event], error]
	Envelope(e auditlog.Event) (events.Envelope, bool)
	LoggingSince(account string) (time.Time, bool)
	WatchTrails(ctx context.Context, changed func()) error
}

// WithAPICalls makes the router match API calls too. Call it before the loops run.
func (s *Service) WithAPICalls(calls APICalls) *Service {
	s.calls = calls
	return s
}

func (s *Service) callFeed() *feed {
	return &feed{
		position:  "calls",
		read:      s.readCalls,
		since:     s.callsSince,
		enabled:   s.routesCalls,
		failure:   &s.callFailure,
		linger:    200 * time.Millisecond,
		saveEvery: time.Minute,
	}
}

// routesCalls is false while an earlier release may run. Its gateways do not mark data events, and its router leaves
// the position behind, so that rules would later fire for all calls made during a rollback.
func (s *Service) routesCalls() bool { return s.host.FormatEnabled(formats.AuditTrails) }

// asksForCalls reports whether a rule is written for API calls, as opposed to matching all events of a source.
// CloudTrail's own events are all calls, and a rule for StopLogging cannot depend on a trail that is logging.
func (r *rule) asksForCalls() bool {
	return r.ReadOnlyCalls || strings.Contains(r.Pattern, `"aws.cloudtrail"`) ||
		strings.Contains(r.Pattern, "AWS API Call") || strings.Contains(r.Pattern, `"eventSource"`)
}

// callsSince implements feed.since. Other rules than those that ask for calls need a trail, as all do on AWS. The time
// is zero for a rule that was stored before calls were routed.
func (s *Service) callsSince(r *rule) (time.Time, bool) {
	since, listens := r.CallsSince, true
	if !r.asksForCalls() {
		since, listens = s.calls.LoggingSince(r.Account)
	}
	if !since.IsZero() && r.ActiveSince.After(since) {
		since = r.ActiveSince
	}
	return since, listens
}

func (s *Service) readCalls(ctx context.Context, q streamlog.Query) iter.Seq2[storedEvent, error] {
	return func(yield func(storedEvent, error) bool) {
		for m, err := range s.calls.Calls(ctx, q) {
			call := m.Value
			event := storedEvent{sequence: m.Sequence, account: m.Account, id: call.ID, time: call.Time}
			// AWS counts these two as changes.
			isChange := !call.ReadOnly || call.Action == "GetSessionToken" || call.Action == "GetFederationToken"
			event.wanted = func(r *rule) bool {
				since, listens := s.callsSince(r)
				return listens && !call.Time.Before(since) && (isChange || r.ReadOnlyCalls)
			}
			event.envelope = func() (events.Envelope, bool) {
				// A delivery must not trigger the next, by starting a task or by using the key of its queue.
				if call.InvokedBy == servicePrincipal || call.ReadOnly && call.InvokedBy != "" {
					return events.Envelope{}, false
				}
				return s.calls.Envelope(call)
			}
			if !yield(event, err) {
				return
			}
		}
	}
}
