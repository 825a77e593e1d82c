package domainapi

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/records"
)

// HealthCheck finds the resources of one kind that do not work as requested. Every daemon runs it twice a minute, and
// "spinifex doctor", the metrics and the alerts report the result, so it must be cheap: read in-memory records, and do
// no I/O for each resource.
type HealthCheck struct {
	// Name is "<service>.<resources>". It is a metric label, so it never changes.
	Name string
	// Find returns the current problems. An error means that the list may be incomplete, which is reported too.
	Find func(ctx context.Context) ([]Problem, error)
	// Local says that Find also reports problems which only this daemon can see, so the doctor asks every daemon.
	Local bool
}

// Severity ranks a Problem.
type Severity string

const (
	// Critical is a resource that does not serve.
	Critical Severity = "critical"
	// Warning is a resource that serves with less capacity or redundancy than requested.
	Warning Severity = "warning"
	// Notice is worth knowing, and is no fault.
	Notice Severity = "notice"
)

// Problem is what is wrong with one resource.
type Problem struct {
	// Account is empty for a resource of the cloud itself. With Resource, such as "database orders", it identifies the
	// problem from one run of the check to the next.
	Account  string   `json:"account,omitzero"`
	Resource string   `json:"resource"`
	Severity Severity `json:"severity"`
	// Detail completes a sentence that begins with Resource, such as "has no standby".
	Detail string `json:"detail"`
	// Remedy is the command that fixes the problem or shows its cause.
	Remedy string `json:"remedy"`
	// Grace is how long the condition can last during normal operation. Until then it counts as a Notice.
	Grace time.Duration `json:"-"`
}

// CheckAccounts returns a HealthCheck that calls find with the current records of each account, and fills in the
// Account of its problems. An account with an unreadable record is skipped and reported as an error.
func CheckAccounts(name string, source *records.Records, find func(*records.Snapshot) []Problem) HealthCheck {
	return HealthCheck{Name: name, Find: func(ctx context.Context) ([]Problem, error) {
		return FindInAccounts(ctx, source, find)
	}}
}

// FindInAccounts runs the check that CheckAccounts describes once.
func FindInAccounts(
	ctx context.Context, source *records.Records, find func(*records.Snapshot) []Problem,
) ([]Problem, error) {
	accounts, err := source.ReadAll(ctx)
	var problems []Problem
	for _, account := range accounts {
		if fault := account.Fault(); fault != nil {
			err = errors.Join(err, fault)
			continue
		}
		for _, problem := range find(account) {
			problem.Account = account.Account
			problems = append(problems, problem)
		}
	}
	return problems, err
}

// HealthChecks returns the health checks of all domains.
func (all Domains) HealthChecks() []HealthCheck {
	return gather(all, func(d Domain) []HealthCheck { return d.Health })
}

// CheckEventRelay returns a HealthCheck that reports the accounts whose events have not reached the stream.
func CheckEventRelay(name string, source *records.Records) HealthCheck {
	return HealthCheck{Name: name, Find: func(context.Context) ([]Problem, error) {
		var problems []Problem
		for _, backlog := range source.EventBacklog() {
			if time.Since(backlog.Since) < time.Minute {
				continue
			}
			problems = append(problems, Problem{
				Account:  backlog.Account,
				Resource: "event outbox",
				Severity: Warning,
				Detail:   fmt.Sprintf("has %d events that cannot be published", backlog.Events),
				Remedy:   "spinifex bucket audit",
			})
		}
		return problems, nil
	}}
}
