package policies

import (
	"time"

	"github.com/mulgadc/spinifex/domains/autoscaling/autoscalingapi"
	"github.com/mulgadc/spinifex/domains/cloudwatch/cloudwatchapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// LeaseKey elects the node that tracks targets and runs scheduled actions.
const LeaseKey = "autoscaling.policies"

// Deps is what the Service needs of other services.
type Deps struct {
	Groups  autoscalingapi.Groups
	Metrics cloudwatchapi.Metrics
}

// Service runs the operations. It is safe for concurrent use, and works while its loops run.
type Service struct {
	host    domainapi.Host
	lease   *kvsync.Lease
	deps    Deps
	records *records.Records
}

// Module describes the service to every process.
func Module() domainapi.Module {
	var s Service
	return domainapi.Module{Name: "policies", Operations: s.operations(), RetireMarkers: []string{Bucket}}
}

// Wire creates the daemon's Service.
func Wire(host domainapi.Host, lease *kvsync.Lease, deps Deps) *Service {
	kinds := records.NewKinds(records.Of[plan](version))
	store := records.New(records.Options{Bucket: host.Bucket(Bucket), Kinds: kinds, Log: host.Log})
	return &Service{host: host, lease: lease, deps: deps, records: store}
}

// ForAlarms returns what executes policies for alarms.
func (s *Service) ForAlarms() cloudwatchapi.ScalingPolicies { return s }

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain {
	return domainapi.Domain{
		Operations: s.operations(),
		Account:    accountapi.Part{Name: "scaling-policies", Remove: accountapi.Records(s.host.Bucket(Bucket))},
		Health:     []domainapi.HealthCheck{domainapi.CheckAccounts("autoscaling.policies", s.records, problems)},
		Loops: []domainapi.Loop{
			{Name: "autoscaling.policies.records", Run: s.records.Run},
			{Name: LeaseKey, Lease: s.lease, Run: s.lead},
		},
	}
}

func (s *Service) period() time.Duration { return s.host.Config.AutoScaling.Period }

// problems reports the groups that their policies or actions could not resize.
func problems(snap *records.Snapshot) []domainapi.Problem {
	var found []domainapi.Problem
	for p := range records.Each[plan](snap) {
		problem := domainapi.Problem{
			Resource: "Auto Scaling group " + p.Group,
			Severity: domainapi.Warning,
			Remedy:   "aws autoscaling describe-scheduled-actions --auto-scaling-group-name GROUP",
		}
		switch {
		case p.Pending != nil && time.Since(p.Pending.Decided) > time.Minute:
			problem.Detail = "has not been resized although " + p.Pending.Cause
			problem.Remedy = "spinifex locks ls"
		case p.skipsTimes(time.Now()):
			problem.Detail = "skips runs of its scheduled actions, because a clock is or was wrong"
			problem.Remedy = "correct the nodes' clocks; if the warning persists, run " +
				"aws autoscaling put-scheduled-update-group-action again for each action"
		case p.failing():
			problem.Detail = "was not resized when " + p.Failure
		default:
			continue
		}
		found = append(found, problem)
	}
	return found
}
