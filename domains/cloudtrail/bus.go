package cloudtrail

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/foundation/events"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/foundation/state/streamlog"
)

// Calls yields the events of the audit log, as [streamlog.Read] describes.
func (s *Service) Calls(ctx context.Context, q streamlog.Query) iter.Seq2[streamlog.Message[auditlog.Event], error] {
	return func(yield func(streamlog.Message[auditlog.Event], error) bool) {
		if _, err := s.records.ReadAll(ctx); err != nil { // LoggingSince and Envelope need the trails
			yield(streamlog.Message[auditlog.Event]{}, err)
			return
		}
		s.log.Messages(ctx, q)(yield)
	}
}

// LoggingSince returns since when an account has had a trail that is logging, and false if it has none.
func (s *Service) LoggingSince(account string) (since time.Time, logging bool) {
	for t := range records.Each[trail](s.records.Snapshot(account)) {
		if t.logging() && (!logging || t.latest().Start.Before(since)) {
			since = t.latest().Start
			logging = true
		}
	}
	return since, logging
}

// Envelope returns a call as an event for the default bus, or false for a data event that no trail selects.
func (s *Service) Envelope(e auditlog.Event) (events.Envelope, bool) {
	selects := func(t *trail) bool { return t.selects(e) }
	if e.Data && !slices.ContainsFunc(liveTrails(s.records.Snapshot(e.Account)), selects) {
		return events.Envelope{}, false
	}
	return events.Envelope{
		Version:    "0",
		ID:         e.ID,
		DetailType: "AWS API Call via CloudTrail",
		Source:     "aws." + e.Service,
		Account:    e.Account,
		Time:       e.Time.UTC().Truncate(time.Second),
		Region:     s.host.Region,
		Resources:  []string{},
		Detail:     recordOf(e).encode(maxMessageBytes),
	}, true
}
