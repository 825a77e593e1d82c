package volume

import (
	"slices"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/api/kms"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// A new volume is authorized with the settings that it will have, after defaults and inheritance.

func planCreateVolume(p *core.Planner, in *api.CreateVolumeRequest) {
	p.Use(in.SnapshotId)
	source := lookupSnapshot(p, in.SnapshotId)
	zone := p.Zone(in.AvailabilityZone, in.AvailabilityZoneId)
	planned := api.Volume{
		AvailabilityZone:         zone.ZoneName,
		AvailabilityZoneId:       zone.ZoneId,
		SnapshotId:               in.SnapshotId,
		Size:                     source.VolumeSize,
		VolumeInitializationRate: in.VolumeInitializationRate,
	}
	planned.Encrypted = new(resource.Value(in.Encrypted) || resource.Value(source.Encrypted) || encryptsByDefault(p))
	volumeOptions{in.VolumeType, in.Size, in.Iops, in.Throughput}.predict(&planned)
	keys := p.VolumeKeys(planned)
	if *planned.Encrypted {
		keys.Add("ec2:KmsKeyId", plannedKMSKey(p, in.KmsKeyId, source)...)
	}
	p.Create(api.ResourceTypeVolume, in.TagSpecifications, keys)
	p.UseQuota(DimensionGiB, validSize(planned.Size))
}

// predict applies the options to a planned volume.
func (o volumeOptions) predict(v *api.Volume) {
	config, _ := o.apply(ec2api.VolumeConfig{ // the handler rejects invalid options
		Type:       resource.Value(v.VolumeType),
		Size:       resource.Value(v.Size),
		IOPS:       resource.Value(v.Iops),
		Throughput: resource.Value(v.Throughput),
	})
	v.VolumeType = &config.Type
	v.Size = core.NonZero(config.Size)
	v.Iops = reportedIOPS(config)
	v.Throughput = core.NonZero(config.Throughput)
}

func encryptsByDefault(p *core.Planner) bool {
	in := &api.GetEbsEncryptionByDefaultRequest{}
	out := core.Describe[api.GetEbsEncryptionByDefaultResult](p, api.OpGetEbsEncryptionByDefault, in)
	return resource.Value(out.EbsEncryptionByDefault)
}

// plannedKMSKey returns the ARN and the ID of the key that chooseKMSKey selects, and the alias that names it, if any.
// A policy on either identifier then applies however the request spells the key.
func plannedKMSKey(p *core.Planner, requested *string, source api.Snapshot) []string {
	name := resource.Value(requested)
	if name == "" && resource.Value(source.OwnerId) == p.Call.Account {
		name = resource.Value(source.KmsKeyId)
	}
	if name == "" {
		in := &api.GetEbsDefaultKmsKeyIdRequest{}
		out := core.Describe[api.GetEbsDefaultKmsKeyIdResult](p, api.OpGetEbsDefaultKmsKeyId, in)
		name = resource.Value(out.KmsKeyId)
	}
	names := []string{name}
	if out := p.LookupOptional(kms.Service, kms.OpDescribeKey, &kms.DescribeKeyRequest{KeyId: &name}); out != nil {
		key := out.(*kms.DescribeKeyResponse).KeyMetadata
		names = append(names, *key.Arn, *key.KeyId)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// PlanLaunchVolumes returns the volumes that mergeDevices gives an instance, by device slot and without a zone. It adds
// the snapshots that are not the image's to the plan.
func PlanLaunchVolumes(p *core.Planner, image api.Image, mappings []api.BlockDeviceMapping) map[string]api.Volume {
	if len(mappings) > 2*MaxAttached { // each may cost a lookup
		p.Fail(InvalidMapping("An instance can have at most %d volumes.", MaxAttached))
		return nil
	}
	volumes := map[string]api.Volume{}
	for _, m := range image.BlockDeviceMappings {
		ebs := resource.Value(m.Ebs)
		volumes[DeviceSlot(resource.Value(m.DeviceName))] = api.Volume{
			Encrypted:  ebs.Encrypted,
			Iops:       ebs.Iops,
			Size:       ebs.VolumeSize,
			SnapshotId: ebs.SnapshotId,
			Throughput: ebs.Throughput,
			VolumeType: ebs.VolumeType,
		}
	}
	requested := map[string]api.EbsBlockDevice{}
	for _, m := range mappings {
		slot := DeviceSlot(resource.Value(m.DeviceName))
		if m.NoDevice != nil {
			delete(volumes, slot)
			continue
		}
		ebs := resource.Value(m.Ebs)
		v := volumes[slot]
		if id := resource.Value(ebs.SnapshotId); id != "" && id != resource.Value(v.SnapshotId) {
			p.Use(&id)
			query := &api.DescribeSnapshotsRequest{SnapshotIds: []string{id}} // a dry run reports an unknown ID too
			found := core.Describe[api.DescribeSnapshotsResult](p, api.OpDescribeSnapshots, query)
			source := core.First(found.Snapshots)
			v.SnapshotId = &id
			v.Size = source.VolumeSize
			v.Encrypted = source.Encrypted
		}
		volumes[slot] = v
		requested[slot] = ebs
	}
	byDefault := encryptsByDefault(p)
	for slot, v := range volumes {
		ebs := requested[slot]
		volumeOptions{ebs.VolumeType, ebs.VolumeSize, ebs.Iops, ebs.Throughput}.predict(&v)
		v.Encrypted = new(byDefault || resource.Value(v.Encrypted) || resource.Value(ebs.Encrypted))
		v.VolumeInitializationRate = core.NonZero(resource.Value(ebs.VolumeInitializationRate))
		volumes[slot] = v
	}
	return volumes
}
