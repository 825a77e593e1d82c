package cloudtrail

import (
	"slices"
	"time"

	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudtrail"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	version   = 1
	kindTrail = "trail"
	// maxPeriods bounds the starts and stops that a trail remembers.
	maxPeriods = 20
)

func kinds() records.Kinds {
	return records.NewKinds(records.Of[trail](version), records.Of[progress](version), records.Of[signingKey](version))
}

// trail is a trail's configuration.
type trail struct {
	resource.Head
	Name     string   `json:"name"`
	Settings settings `json:"settings"`
	// At most one kind of selectors is set. Without any, the trail selects all management events.
	Selectors []api.EventSelector         `json:"selectors,omitzero"`
	Advanced  []api.AdvancedEventSelector `json:"advanced,omitzero"`
	// Periods are the times of logging, oldest first.
	Periods []period `json:"periods,omitzero"`
	// Deleted hides the trail until its worker has made the last delivery.
	Deleted bool `json:"deleted,omitzero"`
}

// Kind implements records.Record.
func (*trail) Kind() string { return kindTrail }

// settings are what UpdateTrail changes.
type settings struct {
	Bucket string `json:"bucket"`
	Prefix string `json:"prefix,omitzero"`
	KMSKey string `json:"kms_key,omitzero"`
	// Topic is a name or an ARN.
	Topic        string `json:"topic,omitzero"`
	LogGroupARN  string `json:"log_group_arn,omitzero"`
	LogsRole     string `json:"logs_role,omitzero"`
	GlobalEvents bool   `json:"global_events,omitzero"`
	MultiRegion  bool   `json:"multi_region,omitzero"`
	Validation   bool   `json:"validation,omitzero"`
}

// period is a time of logging. Stop is zero while it lasts.
type period struct {
	Start time.Time `json:"start"`
	Stop  time.Time `json:"stop,omitzero"`
}

func (t *trail) latest() period {
	if len(t.Periods) == 0 {
		return period{}
	}
	return t.Periods[len(t.Periods)-1]
}

func (t *trail) logging() bool { return len(t.Periods) > 0 && t.latest().Stop.IsZero() }

// now keeps the periods in order if the nodes' clocks differ.
func (t *trail) now() time.Time {
	times := []time.Time{time.Now().UTC(), t.latest().Start.Add(1), t.latest().Stop.Add(1)}
	return slices.MaxFunc(times, time.Time.Compare)
}

func (t *trail) start() {
	if t.logging() {
		return
	}
	t.Periods = append(t.Periods, period{Start: t.now()})
	if len(t.Periods) > maxPeriods { // joining the oldest two loses no event that still waits
		t.Periods[1].Start = t.Periods[0].Start
		t.Periods = t.Periods[1:]
	}
}

func (t *trail) stop() {
	if t.logging() {
		t.Periods[len(t.Periods)-1].Stop = t.now()
	}
}

func (t *trail) delete() {
	t.stop()
	t.Deleted = true
}

func (t *trail) loggedAt(at time.Time) bool {
	return slices.ContainsFunc(t.Periods, func(p period) bool {
		return !at.Before(p.Start) && (p.Stop.IsZero() || !at.After(p.Stop))
	})
}

// progress is what a trail's worker has done. It has the trail's ID.
type progress struct {
	resource.Head
	Files destination `json:"files,omitzero"`
	Logs  destination `json:"logs,omitzero"`
	// Unannounced are the files of which the topic has not been notified.
	Unannounced  []logFile   `json:"unannounced,omitzero"`
	Notification outcome     `json:"notification,omitzero"`
	Chain        digestChain `json:"chain,omitzero"`
	Digest       outcome     `json:"digest,omitzero"`
	// Finished is the end of the last period that has been delivered completely.
	Finished time.Time `json:"finished,omitzero"`
	// Lost is when the audit log was last found to have dropped events after a cursor.
	Lost time.Time `json:"lost,omitzero"`
}

// Kind implements records.Record.
func (*progress) Kind() string { return "trail-progress" }

type destination struct {
	Cursor  auditlog.Cursor `json:"cursor,omitzero"`
	Outcome outcome         `json:"outcome,omitzero"`
}

// outcome has the time of the last success, and the error code of a failure since.
type outcome struct {
	Succeeded time.Time `json:"succeeded,omitzero"`
	Error     string    `json:"error,omitzero"`
}

// note records the result of an attempt, and returns err.
func (o *outcome) note(err error) error {
	o.Error = errorCode(err)
	if err == nil {
		o.Succeeded = time.Now().UTC()
	}
	return err
}

// progressOf returns a copy of a trail's progress.
func progressOf(now *records.Snapshot, t *trail) progress {
	stored := records.Find[progress](now, t.ID)
	if stored == nil {
		return progress{Head: resource.Head{Account: t.Account, ID: t.ID}}
	}
	p := *stored
	p.Unannounced = slices.Clone(p.Unannounced)
	p.Chain.Files = slices.Clone(p.Chain.Files)
	return p
}
