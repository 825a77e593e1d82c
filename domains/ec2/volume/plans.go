package volume

import (
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// The authorization plans of volumes, snapshots and images, with the quota that each call uses.

func planCreateVolume(p *core.Planner, in *api.CreateVolumeRequest) {
	p.Use(in.SnapshotId)
	size := in.Size
	if size == nil {
		size = lookupSnapshot(p, in.SnapshotId).VolumeSize
	}
	p.UseQuota(DimensionGiB, validSize(size))
	encrypted, err := WillBeEncrypted(p.Lookup, in.Encrypted, in.SnapshotId)
	p.Fail(err)
	keys := aws.Keys(CreateConditionKeys(in))
	keys.AddBool("ec2:Encrypted", &encrypted)
	keys.AddString("ec2:AvailabilityZone", in.AvailabilityZone)
	p.Create(api.ResourceTypeVolume, in.TagSpecifications, keys)
}

func planDeleteVolume(p *core.Planner, in *api.DeleteVolumeRequest) {
	p.Use(in.VolumeId)
}

func planAttachVolume(p *core.Planner, in *api.AttachVolumeRequest) {
	p.Use(in.InstanceId)
	p.Use(in.VolumeId)
}

func planDetachVolume(p *core.Planner, in *api.DetachVolumeRequest) {
	p.Use(in.InstanceId)
	p.Use(in.VolumeId)
}

func planModifyVolume(p *core.Planner, in *api.ModifyVolumeRequest) {
	p.Use(in.VolumeId)
	if size := lookupVolume(p, in.VolumeId).Size; size != nil {
		p.UseQuota(DimensionGiB, validSize(in.Size)-int(*size))
	}
}

func planModifyVolumeAttribute(p *core.Planner, in *api.ModifyVolumeAttributeRequest) {
	p.Modify(in.VolumeId).BoolValue("AutoEnableIO", in.AutoEnableIO)
}

func planCreateSnapshot(p *core.Planner, in *api.CreateSnapshotRequest) {
	p.Use(in.VolumeId)
	p.Create(api.ResourceTypeSnapshot, in.TagSpecifications, nil)
}

func planCopySnapshot(p *core.Planner, in *api.CopySnapshotRequest) {
	p.Use(in.SourceSnapshotId)
	p.Create(api.ResourceTypeSnapshot, in.TagSpecifications, nil)
}

func planDeleteSnapshot(p *core.Planner, in *api.DeleteSnapshotRequest) {
	p.Use(in.SnapshotId)
}

func planModifySnapshotAttribute(p *core.Planner, in *api.ModifySnapshotAttributeRequest) {
	p.Use(in.SnapshotId)
}

func planResetSnapshotAttribute(p *core.Planner, in *api.ResetSnapshotAttributeRequest) {
	p.Use(in.SnapshotId)
}

func planNewImage(p *core.Planner, specs []api.TagSpecification, mappings []api.BlockDeviceMapping) {
	p.Create(api.ResourceTypeImage, specs, nil)
	p.UseQuota(dimensionImages, 1)
	for _, mapping := range mappings {
		p.Use(resource.Value(mapping.Ebs).SnapshotId)
	}
}

func planRegisterImage(p *core.Planner, in *api.RegisterImageRequest) {
	planNewImage(p, in.TagSpecifications, in.BlockDeviceMappings)
}

func planCreateImage(p *core.Planner, in *api.CreateImageRequest) {
	p.Use(in.InstanceId)
	planNewImage(p, in.TagSpecifications, in.BlockDeviceMappings)
	volumes := p.Volumes(core.Is("attachment.instance-id", in.InstanceId))
	p.UseQuota(dimensionSnapshots, len(volumes))
}

func planCopyImage(p *core.Planner, in *api.CopyImageRequest) {
	p.Use(in.SourceImageId)
	planNewImage(p, in.TagSpecifications, nil)
	p.UseQuota(dimensionSnapshots, len(lookupDevices(p, in.SourceImageId)))
}

func planDeregisterImage(p *core.Planner, in *api.DeregisterImageRequest) {
	p.Use(in.ImageId)
	p.Needs = DeregisterNeeds(p.Call, in)
}

func planModifyImageAttribute(p *core.Planner, in *api.ModifyImageAttributeRequest) {
	attributes := p.Modify(in.ImageId)
	attributes.TextValue("Description", in.Description)
	attributes.TextValue("ImdsSupport", in.ImdsSupport)
}

func planResetImageAttribute(p *core.Planner, in *api.ResetImageAttributeRequest) {
	p.Use(in.ImageId)
}

func planEnableImageDeprecation(p *core.Planner, in *api.EnableImageDeprecationRequest) {
	p.Use(in.ImageId)
}

func planDisableImageDeprecation(p *core.Planner, in *api.DisableImageDeprecationRequest) {
	p.Use(in.ImageId)
}

func lookupVolume(p *core.Planner, id *string) api.Volume {
	return core.First(p.Volumes(core.Is("volume-id", id)))
}

func lookupSnapshot(p *core.Planner, id *string) api.Snapshot {
	if resource.Value(id) == "" {
		return api.Snapshot{}
	}
	return core.First(p.Snapshots(core.Is("snapshot-id", id)))
}

func lookupDevices(p *core.Planner, image *string) []api.BlockDeviceMapping {
	return core.First(p.Images(core.Is("image-id", image))).BlockDeviceMappings
}

// validSize returns a size in GiB, or 0 for one that the handler rejects.
func validSize(given *int32) int {
	if size := resource.Value(given); size > 0 && size <= MaxSize {
		return int(size)
	}
	return 0
}
