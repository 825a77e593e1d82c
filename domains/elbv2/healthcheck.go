package elbv2

import (
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// repairGrace is how long the automatic repair of an appliance, or the replacement of targets, normally takes.
const repairGrace = 3 * time.Minute

func (s *Service) healthChecks() []domainapi.HealthCheck {
	return []domainapi.HealthCheck{domainapi.CheckAccounts("elbv2.load_balancers", s.records, balancerProblems)}
}

// balancerProblems finds load balancers whose appliances do not serve, and target groups whose targets all fail their
// health checks.
func balancerProblems(account *records.Snapshot) []domainapi.Problem {
	var problems []domainapi.Problem
	for b := range records.Each[balancer](account) {
		p := domainapi.Problem{
			Resource: "load balancer " + b.Name,
			Severity: domainapi.Critical,
			Remedy:   "aws elbv2 describe-load-balancers --names " + b.Name,
		}
		switch st := records.Find[status](account, b.ID); {
		case st == nil, st.State == provisioning:
			p.Detail = "is still provisioning"
			p.Grace = 2 * provisionTime
		case st.State == failed:
			p.Detail = "is unavailable in all zones: " + st.Reason
		case st.State == impaired:
			p.Detail = "is impaired: " + st.Reason
			p.Severity = domainapi.Warning
			p.Grace = repairGrace
		default:
			continue
		}
		problems = append(problems, p)
	}
	for g := range records.Each[group](account) {
		health := records.Find[groupHealth](account, g.ID)
		if health == nil {
			continue
		}
		has := func(state string) bool {
			return slices.ContainsFunc(g.Targets, func(t target) bool {
				return !t.draining() && health.Targets[t.Registration].State == state
			})
		}
		if has(elbv2api.Unhealthy) && !has(elbv2api.Healthy) {
			problems = append(problems, domainapi.Problem{
				Resource: "target group " + g.Name,
				Severity: domainapi.Warning,
				Detail:   "has no healthy target",
				Remedy:   "aws elbv2 describe-target-health --target-group-arn " + g.ARN,
				Grace:    repairGrace,
			})
		}
	}
	return problems
}
