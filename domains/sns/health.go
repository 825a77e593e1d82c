package sns

import (
	"context"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// faultLifetime is how long the doctor reports a failure that no success has followed.
	faultLifetime = 15 * time.Minute
	// faultRefresh is the age at which a lasting fault is stored again.
	faultRefresh = 5 * time.Minute
	// faultWriteInterval bounds the writes for an endpoint that fails and recovers all the time.
	faultWriteInterval = time.Minute
)

// fault is a recent failure to deliver. It is stored, because the doctor may ask another node than the one that failed.
type fault struct {
	Reason string `json:"reason"`
	// DeadLetter is why the dead-letter queue did not accept the message either.
	DeadLetter string    `json:"dead_letter,omitzero"`
	At         time.Time `json:"at"`
}

// faultHolder is a record that can have a fault.
type faultHolder interface {
	resource.Record
	latestFault() *fault
}

func (t *topic) latestFault() *fault          { return &t.Fault }
func (sub *subscription) latestFault() *fault { return &sub.Fault }

type faultKey struct {
	id          string
	messageLost bool
}

// noteFault stores a failure, unless the record has a recent one that says as much.
func (s *Service) noteFault(ctx context.Context, record faultHolder, f fault) {
	stored := record.latestFault()
	if time.Since(stored.At) < faultRefresh && (f.DeadLetter == "" || stored.DeadLetter != "") {
		return
	}
	key := faultKey{id: record.Meta().ID, messageLost: f.DeadLetter != ""}
	if _, recent := s.recentFaults.Get(key, time.Now()); recent {
		return
	}
	s.recentFaults.Put(key, none{}, time.Now().Add(faultWriteInterval))
	f.At = time.Now().UTC()
	s.storeFault(ctx, record, f)
}

func (s *Service) clearFault(ctx context.Context, record faultHolder) {
	if record.latestFault().Reason != "" {
		s.storeFault(ctx, record, fault{})
	}
}

// storeFault only logs its failure, which must not affect the delivery.
func (s *Service) storeFault(ctx context.Context, record faultHolder, f fault) {
	account, id := record.Owner()
	err := s.change(ctx, account, func(tx *records.Tx, _ *records.Snapshot) error {
		current, exists := tx.Edit(account, record.Kind(), id).(faultHolder)
		if exists && *current.latestFault() != f {
			*current.latestFault() = f
			tx.Put(current)
		}
		return nil
	})
	if err != nil && ctx.Err() == nil {
		s.host.Log.Warn("cannot store the outcome of an SNS delivery", "account", account, "id", id, "error", err)
	}
}

// findProblems reports the topics and subscriptions whose latest delivery has failed.
func findProblems(snap *records.Snapshot) []domainapi.Problem {
	var problems []domainapi.Problem
	for t := range records.Each[topic](snap) {
		if time.Since(t.Fault.At) < faultLifetime {
			problems = append(problems, domainapi.Problem{
				Resource: "topic " + t.Name,
				Severity: domainapi.Warning,
				Detail:   "has messages that wait for their KMS key: " + t.Fault.Reason,
				Remedy:   "aws sns get-topic-attributes --topic-arn " + t.ARN,
			})
		}
	}
	for sub := range records.Each[subscription](snap) {
		if time.Since(sub.Fault.At) >= faultLifetime {
			continue
		}
		detail := "has failing deliveries: " + sub.Fault.Reason
		if sub.Fault.DeadLetter != "" {
			detail += "; its dead-letter queue fails too: " + sub.Fault.DeadLetter
		}
		problems = append(problems, domainapi.Problem{
			Resource: "subscription " + sub.arn(),
			Severity: domainapi.Warning,
			Detail:   detail,
			Remedy:   "aws sns get-subscription-attributes --subscription-arn " + sub.arn(),
		})
	}
	return problems
}
