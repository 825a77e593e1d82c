package ec2

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
)

func (r *instanceRig) newVolume(zone string) string {
	return r.get("VolumeId", "CreateVolume", `'AvailabilityZone':'eu-central-1%s','Size':1`, zone)
}

func (r *instanceRig) showVolume(id, query string) string {
	return r.get("Volumes[0]."+query, "DescribeVolumes", `'VolumeIds':['%s']`, id)
}

func TestAttachmentsFollowTheMachine(t *testing.T) {
	withInstances(t, func(t *testing.T, r *instanceRig) {
		const attach = `'VolumeId':'%s','InstanceId':'%s','Device':'%s'`
		id, vol := r.run(`'Placement':{'AvailabilityZone':'eu-central-1a'}`), r.newVolume("a")
		guestHas := func(volumes ...string) string {
			m := r.machines.all[id]
			m.Volumes = volumes
			r.machines.all[id] = m
			r.settle()
			return r.showVolume(vol, "[State, Attachments[0].State]")
		}
		r.refuses("IncorrectState", "AttachVolume", attach, vol, id, "/dev/sdf")
		r.settle()
		r.refuses("InvalidVolume.ZoneMismatch", "AttachVolume", attach, r.newVolume("b"), id, "/dev/sdf")
		for _, device := range []string{"/dev/sda1", "/dev/../sdf", "/dev/nvme1n1"} {
			r.refuses("InvalidParameterValue", "AttachVolume", attach, vol, id, device)
		}
		r.do("AttachVolume", attach, vol, id, "/dev/sdf")
		assert.Equal(t, "[in-use attaching]", guestHas())
		assert.Equal(t, "[in-use attached]", guestHas(vol))
		r.refuses("VolumeInUse", "AttachVolume", attach, vol, id, "/dev/sdg")
		r.refuses("VolumeInUse", "DeleteVolume", `'VolumeId':'%s'`, vol)
		r.refuses("InvalidAttachment.NotFound", "DetachVolume", attach, vol, id, "/dev/sdg")
		root := r.show(id, "BlockDeviceMappings[0].Ebs.VolumeId")
		r.refuses("IncorrectState", "DetachVolume", `'VolumeId':'%s'`, root)

		r.do("DetachVolume", `'VolumeId':'%s','Force':true`, vol)
		assert.Equal(t, "[in-use detaching]", guestHas(vol))
		assert.Equal(t, []string{vol}, r.machines.all[id].Spec.ForceDetach)
		assert.Equal(t, "[available <nil>]", guestHas())

		r.do("AttachVolume", attach, vol, id, "xvdf")
		r.order("Terminate", id)
		assert.Equal(t, "available", r.showVolume(vol, "State"))
		assert.Equal(t, "deleting", r.showVolume(root, "State"))
	})
}

func TestBlockDeviceMappings(t *testing.T) {
	withInstances(t, func(t *testing.T, r *instanceRig) {
		const sdf = `{'DeviceName':'/dev/sdf','Ebs':{'VolumeSize':3,'DeleteOnTermination':false}}`
		for mapping, code := range map[string]string{
			sdf + `,{'DeviceName':'xvdf','Ebs':{'VolumeSize':1}}`:            "InvalidBlockDeviceMapping",
			`{'DeviceName':'/dev/xvda','NoDevice':''}`:                       "InvalidBlockDeviceMapping",
			`{'DeviceName':'/etc','Ebs':{'VolumeSize':1}}`:                   "InvalidBlockDeviceMapping",
			`{'DeviceName':'/dev/sdf','Ebs':{}}`:                             "MissingParameter",
			`{'DeviceName':'/dev/sdf','Ebs':{'SnapshotId':'snap-00000000'}}`: "InvalidSnapshot.NotFound",
			`{'DeviceName':'/dev/xvda','Ebs':{'Encrypted':true}}`:            "UnsupportedOperation",
			`{'DeviceName':'/dev/sdb','VirtualName':'ephemeral0'}`:           "UnsupportedOperation",
		} {
			r.refuses(code, "RunInstances", `'BlockDeviceMappings':[`+mapping+`]%s`, "")
		}
		assert.Zero(t, r.records().Len(ec2api.KindVolume))

		id := r.run(`'BlockDeviceMappings':[` + sdf + `,{'DeviceName':'/dev/sda1','Ebs':{'VolumeSize':5}}]`)
		assert.Equal(t, "[[3 gp2 /dev/sdf false] [5 gp3 /dev/xvda true]]", r.get(
			"sort_by(Volumes, &Size)[].[Size, VolumeType, Attachments[0].Device, Attachments[0].DeleteOnTermination]",
			"DescribeVolumes", ""))
		r.settle()
		image := r.get("ImageId", "CreateImage",
			`'InstanceId':'%s','Name':'web','BlockDeviceMappings':[{'DeviceName':'/dev/sdf','NoDevice':''}]`, id)
		assert.Equal(t, 1, r.records().Len(ec2api.KindSnapshot))
		r.refuses("InvalidAMIID.Unavailable", "RunInstances", `'ImageId':'%s'`, image)

		r.do("EnableEbsEncryptionByDefault", "")
		r.refuses("UnsupportedOperation", "RunInstances", "")
		r.refuses("UnsupportedOperation", "CreateVolume", `'AvailabilityZone':'eu-central-1a','Size':1`)
	})
}

func TestImagesArePrivateUntilShared(t *testing.T) {
	withInstances(t, func(t *testing.T, r *instanceRig) {
		ctx, catalog := t.Context(), &Catalog{r.s}
		id := must[CatalogEntry](t)(catalog.Add(ctx, NewImage{Name: "bobs", Account: bob, RootSize: 1, Driver: "container"},
			ec2api.ImageContent{Blob: "images/bobs", Architecture: "x86_64"})).ID
		snap := must[api.DescribeSnapshotsResult](t)(r.s.DescribeSnapshots(ctx, call(bob),
			&api.DescribeSnapshotsRequest{OwnerIds: []string{"self"}})).Snapshots[0].SnapshotId
		must[none](t)(r.s.CreateTags(ctx, call(bob),
			&api.CreateTagsRequest{Resources: []string{id}, Tags: []api.Tag{{Key: new("secret")}}}))
		names := func(input string) string {
			return r.get("sort(Images[].Name || `[]`)", "DescribeImages", input+"%s", "")
		}
		assert.Equal(t, "[tiny]", names(""))
		r.refuses("InvalidAMIID.NotFound", "RunInstances", `'ImageId':'%s'`, id)

		must[none](t)(r.s.ModifyImageAttribute(ctx, call(bob), &api.ModifyImageAttributeRequest{
			ImageId: &id, OperationType: new("add"), UserIds: []string{alice, "000000000003"},
		}))
		assert.Equal(t, "[bobs tiny]", names(""))
		assert.Equal(t, "[tiny]", names(`'Owners':['amazon','self']`))
		assert.Equal(t, "[bobs]", names(`'ExecutableUsers':['self']`))
		assert.Equal(t, "[]", names(`'ExecutableUsers':['000000000003']`))
		assert.Equal(t, "[]", names(`'Filters':[{'Name':'tag-key','Values':['secret']}]`))
		r.refuses("AuthFailure", "DeregisterImage", `'ImageId':'%s'`, id)
		r.refuses("InvalidSnapshot.NotFound", "CreateVolume", `'AvailabilityZone':'eu-central-1a','SnapshotId':'%s'`, *snap)
		r.refuses("InvalidRequest", "CopyImage", `'SourceRegion':'eu-central-1','SourceImageId':'%s','Name':'mine'`, id)
		instance := r.run(`'ImageId':'%s'`, id)
		r.settle()
		assert.Equal(t, "container", r.machines.all[instance].Spec.Driver)

		for _, image := range []string{id, r.image} {
			must[CatalogEntry](t)(catalog.Remove(ctx, image))
		}
		refs := machinesapi.References{Images: map[string]bool{}, Manifests: map[string]bool{}}
		require.NoError(t, r.s.References(ctx, refs))
		assert.Equal(t, map[string]bool{"images/bobs": true}, refs.Images, "the instance still needs it")
	})
}

func TestSnapshotsGoToTheNodesAndBack(t *testing.T) {
	withInstances(t, func(t *testing.T, r *instanceRig) {
		id := r.run("")
		r.settle()
		vol := r.show(id, "BlockDeviceMappings[0].Ebs.VolumeId")
		image := r.get("ImageId", "CreateImage", `'InstanceId':'%s','Name':'web'`, id)
		good := r.get("SnapshotId", "CreateSnapshot", `'VolumeId':'%s'`, vol)
		bad := planStorage(r.records(), machinesapi.Disks{}).take[image][0]
		assert.True(t, bad.Offline)
		disks := machinesapi.Disks{Snapshots: map[string]*machinesapi.Snapshot{
			good: {Ended: time.Now(), Manifest: "snapshots/m"}, bad.Name: {Ended: time.Now(), Error: "no space"},
		}}
		must[none](t)(act(t.Context(), r.s, call(alice), func(c *change) (*none, error) {
			for _, record := range storageProgress(c.records, disks, c.now) {
				c.Put(record)
			}
			return nil, nil
		}))
		assert.Empty(t, storageProgress(r.records(), disks, time.Now()))
		assert.Equal(t, "[failed no space]",
			r.get("Images[0].[State, StateReason.Message]", "DescribeImages", `'ImageIds':['%s']`, image))
		for range maxPendingSnapshots {
			next := r.get("SnapshotId", "CreateSnapshot", `'VolumeId':'%s'`, vol)
			assert.Equal(t, "snapshots/m", planStorage(r.records(), disks).take[next][0].Parent)
		}
		r.refuses("ConcurrentSnapshotLimitExceeded", "CreateSnapshot", `'VolumeId':'%s'`, vol)
	})
}

type fixedDisks struct {
	machinesapi.Storage
	disks machinesapi.Disks
}

func (f fixedDisks) Disks(context.Context) (machinesapi.Disks, error) { return f.disks, nil }

func TestAnOrphanedVolumeIsListedWithItsSize(t *testing.T) {
	withInstances(t, func(t *testing.T, r *instanceRig) {
		lost := &machinesapi.Volume{VolumeSpec: machinesapi.VolumeSpec{Service: api.Service, Size: 1 << 30}}
		sweeper := &Service{records: r.s.records}
		sweeper.deps.Storage = fixedDisks{disks: machinesapi.Disks{Volumes: map[string]*machinesapi.Volume{"vol-lost": lost}}}
		found, err := sweeper.orphanedVolumes(t.Context())
		require.NoError(t, err)
		require.Len(t, found, 1)
		assert.Equal(t, lost.Size, found[0].Bytes)
	})
}
