package volume

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// MaxAttached is the maximum number of volumes on an instance, including the root volume.
const MaxAttached = 16

var deviceName = regexp.MustCompile(`^(?:/dev/)?(?:sd|xvd)([a-z]{1,2})1?$`)

// DeviceSlot normalizes a device name: both /dev/sdf and xvdf become "f". It returns "" for an invalid name.
func DeviceSlot(name string) string {
	if m := deviceName.FindStringSubmatch(name); m != nil {
		return m[1]
	}
	return ""
}

// InvalidMapping returns an InvalidBlockDeviceMapping error.
func InvalidMapping(format string, args ...any) *aws.Error {
	return aws.Errorf("InvalidBlockDeviceMapping", format, args...)
}

// mergeDevices returns the devices of an image with the mappings of a request applied.
func (c *Change) mergeDevices(devices []ec2api.BlockDevice, root string,
	mappings []api.BlockDeviceMapping) ([]ec2api.BlockDevice, error) {
	devices = slices.Clone(devices)
	seen := map[string]bool{}
	for _, m := range mappings {
		name := resource.Value(m.DeviceName)
		slot := DeviceSlot(name)
		i := slices.IndexFunc(devices, func(d ec2api.BlockDevice) bool { return DeviceSlot(d.Device) == slot })
		switch {
		case slot == "":
			return nil, InvalidMapping("Invalid device name %s: use /dev/sd[a-z] or /dev/xvd[a-z].",
				resource.Clip(name))
		case seen[slot]:
			return nil, InvalidMapping("The device '%s' is used in more than one block-device mapping", name)
		case resource.Value(m.VirtualName) != "":
			return nil, core.Unsupported("VirtualName", "no instance type has instance store volumes")
		case m.NoDevice != nil && slot == DeviceSlot(root):
			return nil, InvalidMapping("The root device %s cannot be suppressed.", root)
		case m.NoDevice != nil:
			if i >= 0 {
				devices = slices.Delete(devices, i, i+1)
			}
		case m.Ebs == nil:
			return nil, aws.Errorf("MissingParameter", "The request must contain the parameter ebs")
		default:
			if i < 0 {
				i = len(devices)
				devices = append(devices, ec2api.BlockDevice{Device: name, DeleteOnTermination: true})
			}
			if err := c.applyMapping(&devices[i], m.Ebs, slot == DeviceSlot(root)); err != nil {
				return nil, err
			}
		}
		seen[slot] = true
	}
	if len(devices) > MaxAttached {
		return nil, InvalidMapping("An instance can have at most %d volumes.", MaxAttached)
	}
	return devices, nil
}

func (c *Change) applyMapping(d *ec2api.BlockDevice, ebs *api.EbsBlockDevice, root bool) (err error) {
	err = core.OnlyMembers("Ebs.", ebs, `SnapshotId VolumeSize VolumeType Iops Throughput Encrypted KmsKeyId
		DeleteOnTermination VolumeInitializationRate`)
	if err != nil {
		return err
	}
	if id := resource.Value(ebs.SnapshotId); id != "" && id != d.Snapshot {
		if root && d.Snapshot != "" {
			return InvalidMapping("snapshotId cannot be modified on root device")
		}
		snap, err := c.completedSnapshot(id)
		if err != nil {
			return err
		}
		d.Snapshot, d.Size = id, snap.Size
	}
	if d.Size == 0 && ebs.VolumeSize == nil {
		return aws.Errorf("MissingParameter", "The request must contain the parameter size or snapshotId")
	}
	if d.InitializationRate, err = c.initializationRate(ebs.VolumeInitializationRate, d.Snapshot); err != nil {
		return err
	}
	d.Encrypted = d.Encrypted || resource.Value(ebs.Encrypted)
	d.KMSKey = resource.Value(ebs.KmsKeyId)
	d.DeleteOnTermination = *cmp.Or(ebs.DeleteOnTermination, &d.DeleteOnTermination)
	d.VolumeConfig, err = volumeOptions{ebs.VolumeType, ebs.VolumeSize, ebs.Iops, ebs.Throughput}.apply(d.VolumeConfig)
	return err
}

// checkFits rejects a volume that is smaller than its snapshot.
func checkFits(code string, size int32, snap *ec2api.Snapshot) error {
	if size < snap.Size {
		return aws.Errorf(code, "Volume of size %dGB is smaller than snapshot '%s', expect size >= %dGB",
			size, snap.ID, snap.Size)
	}
	return nil
}

// CreateLaunchVolumes stores the volumes of a new instance, with one write for each. Call UseKeys first.
func (c *Change) CreateLaunchVolumes(image *ec2api.Image, mappings []api.BlockDeviceMapping, inst *ec2api.Instance,
	tags []resource.Tag) error {
	devices, err := c.mergeDevices(image.Devices, image.RootDevice, mappings)
	if err != nil {
		return err
	}
	for _, d := range devices {
		vol := &ec2api.Volume{
			Head:         c.stableHead(fmt.Sprint(inst.LaunchIndex, d.Device), ec2api.KindVolume, tags),
			VolumeConfig: d.VolumeConfig,
			Zone:         inst.Zone,
			Snapshot:     d.Snapshot,
			Used:         true,
			Attachment: &ec2api.VolumeAttachment{
				Instance:            inst.ID,
				Device:              d.Device,
				Root:                d.Device == image.RootDevice,
				Time:                c.Now,
				State:               api.AttachmentStatusAttached,
				DeleteOnTermination: d.DeleteOnTermination,
			},
		}
		vol.InitializationRate = d.InitializationRate
		var from machinesapi.VolumeKey
		if d.Snapshot != "" {
			// Permission to launch an image covers its snapshots; mergeDevices has checked all others.
			snap := records.Find[ec2api.Snapshot](c.recordsOf(image.Account), d.Snapshot)
			if snap == nil {
				if snap, err = c.completedSnapshot(d.Snapshot); err != nil {
					return err
				}
			}
			if err := checkFits("InvalidBlockDeviceMapping", d.Size, snap); err != nil {
				return err
			}
			vol.Source = snap.Content
			from = snap.Key
		}
		if err := c.encryptVolume(vol, encryption{encrypted: d.Encrypted, kmsKey: d.KMSKey}, from); err != nil {
			return err
		}
		c.Put(vol)
	}
	return nil
}

// AttachedTo returns a predicate for the volumes that are attached to an instance.
func AttachedTo(instance string) func(*ec2api.Volume) bool {
	return func(v *ec2api.Volume) bool { return v.Attachment != nil && v.Attachment.Instance == instance }
}

// ReleaseVolumes detaches the volumes of a terminated instance, and deletes those with DeleteOnTermination.
func (c *Change) ReleaseVolumes(instance string) {
	core.EditEach(c.Change, AttachedTo(instance), func(v *ec2api.Volume) {
		v.Deleting = v.Attachment.DeleteOnTermination && v.Attachment.State != api.AttachmentStatusDetaching
		v.Attachment = nil
	})
}

// volumes returns the volumes that are attached to an instance, with the root first and the rest by device name.
func (v *View) volumes(instance string) []*ec2api.Volume {
	order := func(vol *ec2api.Volume) string {
		if vol.Attachment.Root {
			return ""
		}
		return vol.Attachment.Device
	}
	return slices.SortedFunc(records.Where[ec2api.Volume](v.Snapshot, ec2api.ByInstance.Is(instance)),
		func(a, b *ec2api.Volume) int { return strings.Compare(order(a), order(b)) })
}

// attachedVolumes returns the volumes that an instance's machine should have, with the root first.
func (v *View) attachedVolumes(instance string) []*ec2api.Volume {
	return slices.DeleteFunc(v.volumes(instance),
		func(vol *ec2api.Volume) bool { return vol.Attachment.State == api.AttachmentStatusDetaching })
}

// BlockDevices renders the block device mappings of an instance.
func (v *View) BlockDevices(instance string) []api.InstanceBlockDeviceMapping {
	out := []api.InstanceBlockDeviceMapping{}
	for _, vol := range v.volumes(instance) {
		a := vol.Attachment
		out = append(out, api.InstanceBlockDeviceMapping{
			DeviceName: new(a.Device),
			Ebs: &api.EbsInstanceBlockDevice{
				AttachTime:          new(a.Time),
				DeleteOnTermination: new(a.DeleteOnTermination),
				Status:              new(a.State),
				VolumeId:            new(vol.ID),
			},
		})
	}
	return out
}

// ModifyBlockDevices sets whether volumes of an instance are deleted with it.
func (c *Change) ModifyBlockDevices(instance string, specs []api.InstanceBlockDeviceMappingSpecification) error {
	volumes := c.view().volumes(instance)
	wanted := map[string]bool{} // DeleteOnTermination by volume ID
	for _, spec := range specs {
		if spec.Ebs == nil || spec.NoDevice != nil || spec.VirtualName != nil {
			return aws.Errorf("InvalidParameterCombination",
				"Only Ebs.DeleteOnTermination of a device can be modified.")
		}
		device := resource.Value(spec.DeviceName)
		matches := func(v *ec2api.Volume) bool {
			return DeviceSlot(v.Attachment.Device) == DeviceSlot(device) &&
				(spec.Ebs.VolumeId == nil || *spec.Ebs.VolumeId == v.ID)
		}
		i := slices.IndexFunc(volumes, matches)
		if i < 0 {
			return aws.Errorf("InvalidInstanceAttributeValue", "No device is currently mapped at %s",
				resource.Clip(device))
		}
		wanted[volumes[i].ID] = *cmp.Or(spec.Ebs.DeleteOnTermination, new(true))
	}
	named := func(v *ec2api.Volume) bool {
		_, ok := wanted[v.ID]
		return ok
	}
	core.EditEach(c.Change, named, func(v *ec2api.Volume) { v.Attachment.DeleteOnTermination = wanted[v.ID] })
	return nil
}
