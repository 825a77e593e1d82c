package instance

import (
	"cmp"
	"context"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// guestGrace allows for a reboot of a guest.
const guestGrace = 5 * time.Minute

// InstanceHealth returns the health check of instances.
func (s *Service) InstanceHealth() domainapi.HealthCheck {
	return domainapi.HealthCheck{Name: "ec2.instances", Find: s.findImpairedInstances}
}

// findImpairedInstances reports the running instances that fail a status check of DescribeInstanceStatus.
func (s *Service) findImpairedInstances(ctx context.Context) ([]domainapi.Problem, error) {
	machines, err := s.machinesByName(ctx)
	if err != nil {
		return nil, err
	}
	return domainapi.FindInAccounts(ctx, s.store.Records, func(account *records.Snapshot) []domainapi.Problem {
		var problems []domainapi.Problem
		for i := range records.Each[ec2api.Instance](account) {
			if i.State != ec2api.InstanceRunning {
				continue
			}
			p := domainapi.Problem{Severity: domainapi.Critical, Grace: core.HostGrace}
			switch m := machines[i.ID]; {
			case m == nil:
				p.Detail = "is impaired: it has no machine"
			case m.Unreachable && m.Blocked != "":
				p.Detail = "is impaired: its node " + m.Node + " is unreachable, and it cannot recover: " + m.Blocked
			case m.Unreachable:
				p.Detail = "is impaired: its node " + m.Node + " is unreachable"
			case m.State == machinesapi.Pending:
				p.Detail = "is impaired: " + cmp.Or(m.Message, "it is starting on another node")
				p.Grace = guestGrace
			case m.Health != machinesapi.Healthy && m.Health != machinesapi.Initializing:
				p.Detail = "fails its instance status check"
				p.Severity = domainapi.Warning
				p.Grace = guestGrace
			default:
				continue
			}
			p.Resource = "instance " + i.ID
			p.Remedy = "aws ec2 describe-instance-status --instance-ids " + i.ID
			problems = append(problems, p)
		}
		return problems
	})
}
