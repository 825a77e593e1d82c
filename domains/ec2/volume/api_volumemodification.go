package volume

import (
	"context"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

func volumeModification(r *ec2api.Volume) *api.VolumeModification {
	m := r.Modification
	out := &api.VolumeModification{
		VolumeId:          new(r.ID),
		StartTime:         new(m.Started),
		Progress:          new(int64(0)),
		ModificationState: new(api.VolumeModificationStateModifying),

		OriginalSize:               new(m.Original.Size),
		OriginalVolumeType:         new(m.Original.Type),
		OriginalIops:               reportedIOPS(m.Original),
		OriginalThroughput:         core.NonZero(m.Original.Throughput),
		OriginalMultiAttachEnabled: new(false),

		TargetSize:               new(r.Size),
		TargetVolumeType:         new(r.Type),
		TargetIops:               reportedIOPS(r.VolumeConfig),
		TargetThroughput:         core.NonZero(r.Throughput),
		TargetMultiAttachEnabled: new(false),
	}
	if !m.Ended.IsZero() {
		out.ModificationState = new(api.VolumeModificationStateCompleted)
		out.Progress = new(int64(100))
		out.EndTime = new(m.Ended)
	}
	return out
}

// ModifyVolume grows a volume, even an attached one, or changes its type, IOPS or throughput.
func (s *Service) ModifyVolume(ctx context.Context, call *aws.Call,
	in *api.ModifyVolumeRequest) (*api.ModifyVolumeResult, error) {
	options := volumeOptions{in.VolumeType, in.Size, in.Iops, in.Throughput}
	return update(ctx, s, call, func(c *Change) (*api.ModifyVolumeResult, error) {
		vol, err := c.liveVolume(in.VolumeId)
		switch {
		case err != nil:
			return nil, err
		case options == volumeOptions{}:
			return nil, aws.Errorf("InvalidParameterValue",
				"Invalid input: Must specify at least one of size, type, iops or throughput.")
		case vol.Modification != nil && vol.Modification.Ended.IsZero():
			return nil, aws.Errorf("IncorrectModificationState",
				"Volume '%s' cannot be modified in modification state 'MODIFYING'", vol.ID)
		case in.Size != nil && *in.Size < vol.Size:
			return nil, aws.Errorf("InvalidParameterValue", "New size cannot be smaller than existing size, %d GiB",
				vol.Size)
		}
		m := &ec2api.VolumeModification{Original: vol.VolumeConfig, Started: c.Now}
		if vol.VolumeConfig, err = options.apply(m.Original); err != nil {
			return nil, err
		}
		vol.Modification = m
		out := volumeModification(vol)
		if !vol.Used || vol.Size == m.Original.Size { // no file has to grow
			m.Ended = c.Now
		}
		c.Put(vol)
		return &api.ModifyVolumeResult{VolumeModification: out}, nil
	})
}

// DescribeVolumesModifications lists the latest modification of each volume.
func (s *Service) DescribeVolumesModifications(ctx context.Context, call *aws.Call,
	in *api.DescribeVolumesModificationsRequest) (*api.DescribeVolumesModificationsResult, error) {
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	all := []api.VolumeModification{}
	for vol := range records.Each[ec2api.Volume](v.Snapshot) {
		if vol.Modification != nil {
			all = append(all, *volumeModification(vol))
		}
	}
	l := resource.Listing[api.VolumeModification]{
		Operation: api.OpDescribeVolumesModifications,
		ID:        func(m *api.VolumeModification) string { return *m.VolumeId },
		Missing: func(id string) *aws.Error {
			if v.Get(ec2api.KindVolume, id) == nil {
				return core.NotFound(ec2api.KindVolume, id)
			}
			return aws.Errorf("InvalidVolumeModification.NotFound", "Modification for volume '%s' does not exist.", id)
		},
		Members: `modification-state=ModificationState original-iops=OriginalIops original-size=OriginalSize
			original-volume-type=OriginalVolumeType originalMultiAttachEnabled=OriginalMultiAttachEnabled
			start-time=StartTime target-iops=TargetIops target-size=TargetSize target-volume-type=TargetVolumeType
			targetMultiAttachEnabled=TargetMultiAttachEnabled volume-id=VolumeId`,
	}
	query := core.Query{IDs: in.VolumeIds, Filters: in.Filters, MaxResults: in.MaxResults, NextToken: in.NextToken}
	page, next, err := core.List(s.deps.Sealer, call, l, query, all)
	return &api.DescribeVolumesModificationsResult{VolumesModifications: page, NextToken: next}, err
}
