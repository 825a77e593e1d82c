package ochre

import (
	"context"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ochre/catalog"
	"github.com/mulgadc/spinifex/domains/ochre/fleet"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// placementGrace is how long a provisioned model may be without an endpoint, as while it leaves a drained node.
const placementGrace = 3 * time.Minute

func (s *Service) healthChecks() []domainapi.HealthCheck {
	return []domainapi.HealthCheck{{Name: "ochre.models", Find: s.findProblems}}
}

func (s *Service) findProblems(ctx context.Context) ([]domainapi.Problem, error) {
	problems, err := domainapi.FindInAccounts(ctx, s.records, func(account *records.Snapshot) []domainapi.Problem {
		return throughputProblems(account, s.shared())
	})
	return append(problems, modelProblems(s.shared())...), err
}

// modelProblems finds the models whose engine failed the last time it was started.
func modelProblems(shared *records.Snapshot) []domainapi.Problem {
	var problems []domainapi.Problem
	for f := range records.Each[fleet.Failure](shared) {
		if catalog.Find(shared, f.Model) == nil {
			continue
		}
		problems = append(problems, domainapi.Problem{
			Resource: "model " + f.Model,
			Severity: domainapi.Warning,
			Detail:   fmt.Sprintf("failed to start on %s at %s: %s", f.Node, f.At.Format(time.RFC3339), f.Detail),
			Remedy:   "spinifex models list",
		})
	}
	return problems
}

// throughputProblems finds the provisioned models that have no endpoint. An endpoint that is starting has a timeout,
// after which the model is reported as failed.
func throughputProblems(account, shared *records.Snapshot) []domainapi.Problem {
	var problems []domainapi.Problem
	for pin := range records.Each[fleet.Pin](account) {
		if fleet.Serving(shared, account.Account, pin.Model) != nil {
			continue
		}
		problems = append(problems, domainapi.Problem{
			Resource: "provisioned model " + pin.Name,
			Severity: domainapi.Critical,
			Detail:   "has no endpoint for " + pin.Model,
			Remedy:   "spinifex models list",
			Grace:    placementGrace,
		})
	}
	return problems
}
