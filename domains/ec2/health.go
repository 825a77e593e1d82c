package ec2

import (
	"context"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// hostGrace allows for a restart of Spinifex on a host, during which its guests keep running.
	hostGrace = time.Minute
	// guestGrace allows for a reboot of a guest.
	guestGrace = 5 * time.Minute
)

func (s *Service) healthChecks() []domainapi.HealthCheck {
	return []domainapi.HealthCheck{
		{Name: "ec2.instances", Find: s.findImpairedInstances},
		{Name: "ec2.volumes", Find: s.findImpairedVolumes},
	}
}

// findImpairedInstances reports the running instances that fail a status check of DescribeInstanceStatus.
func (s *Service) findImpairedInstances(ctx context.Context) ([]domainapi.Problem, error) {
	machines, err := s.machinesByName(ctx)
	if err != nil {
		return nil, err
	}
	return domainapi.FindInAccounts(ctx, s.records, func(account *records.Snapshot) []domainapi.Problem {
		var problems []domainapi.Problem
		for i := range records.Each[ec2api.Instance](account) {
			if i.State != ec2api.InstanceRunning {
				continue
			}
			p := domainapi.Problem{Severity: domainapi.Critical, Grace: hostGrace}
			switch m := machines[i.ID]; {
			case m == nil:
				p.Detail = "is impaired: it has no machine"
			case m.Unreachable:
				p.Detail = "is impaired: its node " + m.Node + " is unreachable"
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

// findImpairedVolumes reports the volumes that DescribeVolumeStatus shows as impaired.
func (s *Service) findImpairedVolumes(ctx context.Context) ([]domainapi.Problem, error) {
	if s.deps.Storage == nil {
		return nil, nil
	}
	disks, err := s.deps.Storage.Disks(ctx)
	if err != nil {
		return nil, err
	}
	return domainapi.FindInAccounts(ctx, s.records, func(account *records.Snapshot) []domainapi.Problem {
		var problems []domainapi.Problem
		for v := range records.Each[ec2api.Volume](account) {
			if fault := volumeFault(v, disks); fault != "" {
				problems = append(problems, domainapi.Problem{
					Resource: "volume " + v.ID,
					Severity: domainapi.Critical,
					Detail:   "is impaired: " + fault,
					Remedy:   "aws ec2 describe-volume-status --volume-ids " + v.ID,
					Grace:    hostGrace,
				})
			}
		}
		return problems
	})
}
