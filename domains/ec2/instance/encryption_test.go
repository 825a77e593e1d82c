package instance

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/volume"
	"github.com/mulgadc/spinifex/domains/kms/kmstest"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/machines/volumekeys"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const inZoneA = `'AvailabilityZone':'eu-central-1a',`

type encryptionRig struct {
	*instanceRig
	kms      *kmstest.Fake
	keys     *volumekeys.Keys
	key      string
	upgraded bool
}

func withEncryption(t *testing.T, test func(*testing.T, *encryptionRig)) {
	withInstances(t, func(t *testing.T, instances *instanceRig) {
		r := &encryptionRig{instanceRig: instances, kms: kmstest.New(), upgraded: true}
		r.key = r.kms.CreateKey(alice)
		r.keys = volumekeys.New(r.kms, func(formats.Feature) bool { return r.upgraded })
		deps := volume.Deps{Sealer: r.s.deps.Sealer, Machines: r.machines, Keys: r.keys}
		r.s.deps.Volumes = volume.New(r.s.store, r.s.region, deps)
		test(t, r)
	})
}

func (r *encryptionRig) createVolume(input string, args ...any) *ec2api.Volume {
	r.t.Helper()
	id := r.get("VolumeId", "CreateVolume", inZoneA+input, args...)
	return records.Find[ec2api.Volume](r.records(), id)
}

func (r *encryptionRig) passphrase(vol *ec2api.Volume) string {
	r.t.Helper()
	passphrase, err := r.keys.Passphrase(r.t.Context(), vol.Key)
	require.NoError(r.t, err)
	return string(passphrase)
}

func TestCreateVolume_Encryption(t *testing.T) {
	withEncryption(t, func(t *testing.T, r *encryptionRig) {
		r.refuses("InvalidParameterDependency", "CreateVolume", inZoneA+`'Size':1,'KmsKeyId':'%s'`, r.key)
		r.refuses("InvalidParameterValue", "CreateVolume", inZoneA+`'Size':1,'Encrypted':true,'KmsKeyId':'alias/no'`)
		r.upgraded = false
		r.refuses("UnsupportedOperation", "CreateVolume", inZoneA+`'Size':1,'Encrypted':true`)
		r.upgraded = true
		assert.Zero(t, r.createVolume(`'Size':1`).Key)

		const request = `'Size':1,'Encrypted':true,'KmsKeyId':'%s','ClientToken':'once'`
		vol := r.createVolume(request, r.key)
		assert.Equal(t, vol.ID, r.createVolume(request, r.key).ID)
		assert.Equal(t, vol.ID, vol.Key.ContextValue)
		assert.Len(t, r.kms.Grants(), 1)
		assert.Equal(t, "[["+vol.ID+" "+r.key+"]]", r.get("Volumes[].[VolumeId, KmsKeyId]", "DescribeVolumes",
			`'Filters':[{'Name':'encrypted','Values':['true']}]`))

		r.do("EnableEbsEncryptionByDefault", "")
		managed := r.createVolume(`'Size':1,'Encrypted':false`)
		assert.NotContains(t, []string{"", r.key}, managed.Key.KMSKey)
		r.refuses("InvalidParameterValue", "ModifyEbsDefaultKmsKeyId", `'KmsKeyId':'alias/no'`)
		r.do("ModifyEbsDefaultKmsKeyId", `'KmsKeyId':'%s'`, r.key)
		assert.Equal(t, r.key, r.get("KmsKeyId", "GetEbsDefaultKmsKeyId", ""))
		assert.Equal(t, r.key, r.createVolume(`'Size':1`).Key.KMSKey)
		r.do("ResetEbsDefaultKmsKeyId", "")
		assert.Equal(t, managed.Key.KMSKey, r.createVolume(`'Size':1`).Key.KMSKey)
	})
}

func TestCopySnapshot_KeepsThePassphraseUnderAnotherKey(t *testing.T) {
	withEncryption(t, func(t *testing.T, r *encryptionRig) {
		vol := r.createVolume(`'Size':1,'Encrypted':true`)
		snapshot := r.get("SnapshotId", "CreateSnapshot", `'VolumeId':'%s'`, vol.ID)
		const share = `'SnapshotId':'%s','CreateVolumePermission':{'Add':[{%s}]}`
		r.refuses("OperationNotPermitted", "ModifySnapshotAttribute", share, snapshot, `"UserId":"`+bob+`"`)

		copied := r.get("SnapshotId", "CopySnapshot",
			`'SourceRegion':'eu-central-1','SourceSnapshotId':'%s','KmsKeyId':'%s'`, snapshot, r.key)
		assert.Equal(t, "[true "+r.key+"]",
			r.get("Snapshots[0].[Encrypted, KmsKeyId]", "DescribeSnapshots", `'SnapshotIds':['%s']`, copied))
		assert.Len(t, r.kms.Grants(), 1, "only the volume keeps a grant")
		r.refuses("OperationNotPermitted", "ModifySnapshotAttribute", share, copied, `"Group":"all"`)
		r.do("ModifySnapshotAttribute", share, copied, `"UserId":"`+bob+`"`)

		restored := r.createVolume(`'SnapshotId':'%s','Encrypted':false`, copied)
		assert.Equal(t, r.key, restored.Key.KMSKey)
		assert.Equal(t, r.passphrase(vol), r.passphrase(restored))
		r.kms.Disable(r.key)
		r.refuses("InvalidKMSKey.InvalidState", "CreateVolume", inZoneA+`'SnapshotId':'%s'`, copied)
	})
}

func TestRunInstances_EncryptedVolumesFromTemplate(t *testing.T) {
	withEncryption(t, func(t *testing.T, r *encryptionRig) {
		r.do("CreateLaunchTemplate", `'LaunchTemplateName':'secure','LaunchTemplateData':{'ImageId':'%s',`+
			`'BlockDeviceMappings':[{'DeviceName':'/dev/xvda','Ebs':{'Encrypted':true}},`+
			`{'DeviceName':'/dev/sdf','Ebs':{'VolumeSize':1,'Encrypted':true,'KmsKeyId':'%s'}}]}`, r.image, r.key)
		const launch = `'LaunchTemplate':{'LaunchTemplateName':'secure'},'MaxCount':2`
		r.kms.Disable(r.key)
		r.refuses("InvalidKMSKey.InvalidState", "RunInstances", launch)
		assert.Zero(t, r.records().Len(ec2api.KindVolume))
		assert.Empty(t, r.kms.Grants())

		r.kms.Enable(r.key)
		id := r.run(launch)
		r.settle()
		passphrases := map[string]bool{}
		for vol := range records.Each[ec2api.Volume](r.records()) {
			assert.Equal(t, vol.Attachment.Root, vol.Key.KMSKey != r.key)
			passphrases[r.passphrase(vol)] = true
		}
		assert.Len(t, passphrases, 4)
		assert.Len(t, r.kms.Grants(), 4)
		assert.True(t, r.machines.all[id].Spec.Volumes[0].Encrypted)

		r.machines.end(id, machinesapi.ReasonKey)
		r.settle()
		assert.Equal(t, "stopped", r.show(id, "State.Name"))
		assert.Equal(t, "Client.InvalidKMSKey.InvalidState", r.show(id, "StateReason.Code"))
	})
}

func TestAttachVolume_EncryptedNeedsKeyAndCapableNode(t *testing.T) {
	withEncryption(t, func(t *testing.T, r *encryptionRig) {
		id := r.run(`'Placement':{'AvailabilityZone':'eu-central-1a'}`)
		r.settle()
		vol := r.createVolume(`'Size':1,'Encrypted':true,'KmsKeyId':'%s'`, r.key)
		const attach = `'VolumeId':'%s','InstanceId':'%s','Device':'/dev/sdf'`
		r.refuses("EncryptedVolumesNotSupported", "AttachVolume", attach, vol.ID, id)
		r.order("Stop", id)
		r.kms.Disable(r.key)
		r.refuses("CustomerKeyHasBeenRevoked", "AttachVolume", attach, vol.ID, id)
		r.kms.Enable(r.key)
		r.do("AttachVolume", attach, vol.ID, id)
	})
}

func TestEncryptedVolume_AttachAndStartNeedKeyPermission(t *testing.T) {
	withEncryption(t, func(t *testing.T, r *encryptionRig) {
		id := r.run(`'Placement':{'AvailabilityZone':'eu-central-1a'}`)
		r.settle()
		r.order("Stop", id)
		vol := r.createVolume(`'Size':1,'Encrypted':true,'KmsKeyId':'%s'`, r.key)
		allowed := call(alice)
		allowed.Forwarded = aws.Keys{}
		denied := new(*allowed)
		denied.Principal = "denied"
		r.kms.Deny(denied.Principal)

		attach := &api.AttachVolumeRequest{VolumeId: &vol.ID, InstanceId: &id, Device: new("/dev/sdf")}
		_, err := r.s.deps.Volumes.AttachVolume(t.Context(), denied, attach)
		assert.ErrorContains(t, err, "kms:CreateGrant")
		_, err = r.s.deps.Volumes.AttachVolume(t.Context(), allowed, attach)
		assert.NoError(t, err)

		start := &api.StartInstancesRequest{InstanceIds: []string{id}}
		_, err = r.s.StartInstances(t.Context(), denied, start)
		assert.ErrorContains(t, err, "kms:CreateGrant")
		_, err = r.s.StartInstances(t.Context(), allowed, start)
		assert.NoError(t, err)
	})
}
