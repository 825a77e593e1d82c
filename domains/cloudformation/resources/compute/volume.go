package compute

import (
	"context"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/cloudformation/mapping"
	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
	"github.com/mulgadc/spinifex/foundation/aws/api/ec2"
)

func volume() mapping.Type {
	return ec2Resource(ec2.ResourceTypeVolume, "VolumeId", mapping.Type{
		NotFound: []string{noVolume},
		Create:   mapping.Call{In: ec2.CreateVolumeRequest{}},
		Updates: []mapping.Call{
			{Props: []string{"Size", "VolumeType", "Iops", "Throughput"}, Func: modifyVolume},
			setAttribute(ec2.ModifyVolumeAttributeRequest{}, "AutoEnableIO.Value", "AutoEnableIO"),
		},
		Defaults:     mapping.Args{"AutoEnableIO": false, "VolumeType": ec2.VolumeTypeGp2},
		Fixed:        mapping.Args{"MultiAttachEnabled": false},
		Refuse:       []string{"OutpostArn", "MultiAvailabilityZoneConfiguration", "TrimOnAttach"},
		Read:         mapping.Call{In: ec2.DescribeVolumesRequest{}, Result: "Volumes[0]"},
		Drift:        map[string]mapping.Call{"KmsKeyId": {}}, // may be an alias
		BeforeDelete: []mapping.Call{{Func: finalSnapshot, When: func(s *mapping.Step) bool { return s.Snapshot }}},
		Delete:       mapping.Call{In: ec2.DeleteVolumeRequest{}, Retry: []string{"VolumeInUse"}},
		Ready:        "State=='available' || State=='in-use'",
		Failed:       "State=='error' && State",
		Gone:         "State=='deleting' || State=='deleted'",
	})
}

func modifyVolume(ctx context.Context, s *mapping.Step) (any, error) {
	call := mapping.Call{
		In:    ec2.ModifyVolumeRequest{},
		Props: []string{"Size", "VolumeType", "Iops", "Throughput"},
		Retry: []string{"IncorrectModificationState"},
	}
	if s.RollingBack {
		delete(s.Properties, "Size") // a volume cannot shrink
	}
	if !slices.ContainsFunc(call.Props, func(name string) bool { return s.Properties[name] != nil }) {
		return nil, nil
	}
	return s.Run(ctx, call)
}

// finalSnapshot returns once the snapshot is complete, so that the data exists before the volume is deleted.
func finalSnapshot(ctx context.Context, s *mapping.Step) (any, error) {
	find := mapping.Call{In: ec2.DescribeSnapshotsRequest{}, Args: byMarker(), Result: "Snapshots[0]"}
	tags := s.AllTags()
	tags[mapping.MarkerTag] = s.Token
	create := mapping.Call{In: ec2.CreateSnapshotRequest{}, Args: mapping.Args{
		"Description":                    "Final snapshot of ${logicalID} in stack ${stack}",
		"TagSpecifications.ResourceType": ec2.ResourceTypeSnapshot,
		"TagSpecifications.Tags":         literal(tags),
	}}
	return nil, s.Wait(ctx, 12*time.Hour, func() (bool, error) {
		snapshot, err := s.Run(ctx, find)
		if snapshot == nil && err == nil {
			snapshot, err = s.Run(ctx, create)
		}
		if textAt(snapshot, "State") == ec2.SnapshotStateError {
			return false, provider.Failf("The final snapshot failed: %s", textAt(snapshot, "StateMessage"))
		}
		return textAt(snapshot, "State") == ec2.SnapshotStateCompleted, err
	})
}

func volumePart(volume, instance, device string) mapping.Part {
	return mapping.Part{Name: "attachment of volume " + volume + " to instance " + instance + " as " + device}
}

func volumeAttachment() association {
	return association{Type: mapping.Type{
		ID:       "${VolumeId}|${InstanceId}",
		Key:      mapping.Args{"VolumeIds": "${VolumeId}"},
		Replace:  []string{"Device", "InstanceId", "VolumeId"},
		NotFound: []string{noVolume, "InvalidAttachment.NotFound", "IncorrectState: 'available'"},
		Fixed:    mapping.Args{"EbsCardIndex": 0},
		Part:     volumePart("${VolumeId}", "${InstanceId}", "${Device}"),
		Create:   mapping.Call{In: ec2.AttachVolumeRequest{}},
		Read: mapping.Call{
			In:     ec2.DescribeVolumesRequest{},
			Result: "Volumes[0].Attachments[?InstanceId==${InstanceId} && Device==${Device}] | [0]",
		},
		Delete: mapping.Call{In: ec2.DetachVolumeRequest{}, Props: []string{"*"}},
		Ready:  "State=='attached'",
	}}
}
