package volume

import (
	"context"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// findImpairedVolumes reports the volumes that DescribeVolumeStatus shows as impaired.
func (s *Service) findImpairedVolumes(ctx context.Context) ([]domainapi.Problem, error) {
	if s.deps.Storage == nil {
		return nil, nil
	}
	disks, err := s.deps.Storage.Disks(ctx)
	if err != nil {
		return nil, err
	}
	return domainapi.FindInAccounts(ctx, s.store.Records, func(account *records.Snapshot) []domainapi.Problem {
		var problems []domainapi.Problem
		for v := range records.Each[ec2api.Volume](account) {
			if fault := volumeFault(v, disks); fault != "" {
				problems = append(problems, domainapi.Problem{
					Resource: "volume " + v.ID,
					Severity: domainapi.Critical,
					Detail:   "is impaired: " + fault,
					Remedy:   "aws ec2 describe-volume-status --volume-ids " + v.ID,
					Grace:    core.HostGrace,
				})
			}
		}
		return problems
	})
}

// VolumeHealth returns the health check of volumes.
func (s *Service) VolumeHealth() domainapi.HealthCheck {
	return domainapi.HealthCheck{Name: "ec2.volumes", Find: s.findImpairedVolumes}
}
