package eventbridge

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/eventbridge/targets"
	"github.com/mulgadc/spinifex/foundation/metrics"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	metricsNamespace = "AWS/Events"
	// overdueAfter is longer than a change of leader takes.
	overdueAfter = 2 * time.Minute
)

// count reports one occurrence of each named metric for a rule.
func (s *Service) count(account, ruleARN string, names ...string) {
	path := strings.Split(ruleARN, "/")[1:]
	dimensions := map[string]string{"RuleName": path[len(path)-1]}
	if len(path) > 1 {
		dimensions["EventBusName"] = path[0]
	}
	for _, name := range names {
		point := metrics.Point{Name: name, Dimensions: dimensions, Value: 1, Unit: "Count"}
		s.host.Metrics.Put(account, metricsNamespace, point)
	}
}

func (s *Service) observe(d *targets.Delivery, outcome targets.Outcome) {
	switch outcome {
	case targets.Attempted:
		s.count(d.Account, d.SourceARN, "InvocationAttempts")
	case targets.Delivered:
		s.count(d.Account, d.SourceARN, "Invocations", "SuccessfulInvocationAttempts")
	case targets.Failed:
		s.count(d.Account, d.SourceARN, "Invocations", "FailedInvocations")
	case targets.DeadLettered:
		s.count(d.Account, d.SourceARN, "InvocationsSentToDlq")
	case targets.DeadLetterFailed:
		s.count(d.Account, d.SourceARN, "InvocationsFailedToBeSentToDlq")
	}
}

// findProblems reports unreadable and overdue rules and, on the leader, a stream of events that cannot be routed.
func (s *Service) findProblems(ctx context.Context) ([]domainapi.Problem, error) {
	problems, err := domainapi.FindInAccounts(ctx, s.records, s.brokenRules)
	if failure := s.routeFailure.Load(); failure != nil {
		problems = append(problems, domainapi.Problem{
			Resource: "event router",
			Severity: domainapi.Critical,
			Detail:   fmt.Sprintf("cannot route the services' events to rules: %v", *failure),
			Remedy:   "spinifex bucket audit",
			Grace:    time.Minute,
		})
	}
	return problems, err
}

func (s *Service) brokenRules(account *records.Snapshot) []domainapi.Problem {
	var problems []domainapi.Problem
	for r := range records.Where[rule](account, byBus.Is(defaultBus)) {
		if !r.active() {
			continue
		}
		next, err := s.nextFiring(r)
		problem := domainapi.Problem{
			Resource: "rule " + r.Name,
			Severity: domainapi.Critical,
			Remedy:   "spinifex locks ls",
		}
		switch {
		case err != nil:
			problem.Detail = fmt.Sprintf("cannot be read: %v", err)
		case !next.IsZero() && time.Since(next) > overdueAfter:
			problem.Detail = "has not fired for " + next.Format(time.RFC3339)
		default:
			continue
		}
		problems = append(problems, problem)
	}
	return problems
}
