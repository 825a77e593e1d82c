package volume

import (
	"cmp"
	"strconv"

	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// DeregisterNeeds requires ec2:DeleteSnapshot if DeregisterImage also deletes snapshots.
//
// Deprecated: use the operation's Plan.
func DeregisterNeeds(call *aws.Call, in any) []aws.Permission {
	if !resource.Value(in.(*api.DeregisterImageRequest).DeleteAssociatedSnapshots) {
		return nil
	}
	return []aws.Permission{{
		Action:   "ec2:" + api.OpDeleteSnapshot,
		Resource: core.ARN(call, api.ResourceTypeSnapshot, "*"),
	}}
}

// CreateConditionKeys returns the condition keys that describe the volume that CreateVolume creates.
//
// Deprecated: use the operation's Plan.
func CreateConditionKeys(in *api.CreateVolumeRequest) map[string][]string {
	keys := map[string][]string{
		"ec2:VolumeType": {cmp.Or(resource.Value(in.VolumeType), api.VolumeTypeGp2)},
	}
	for key, n := range map[string]*int32{
		"ec2:VolumeSize":       in.Size,
		"ec2:VolumeIops":       in.Iops,
		"ec2:VolumeThroughput": in.Throughput,
	} {
		if n != nil {
			keys[key] = []string{strconv.Itoa(int(*n))}
		}
	}
	return keys
}

// WillBeEncrypted reports at the gateway whether a new volume is encrypted: on request, by the account's default, or
// because its snapshot is.
//
// Deprecated: use the operation's Plan.
func WillBeEncrypted(lookup aws.Lookup, requested *bool, snapshot *string) (bool, error) {
	if resource.Value(requested) {
		return true, nil
	}
	out, err := lookup(api.Service, api.OpGetEbsEncryptionByDefault, &api.GetEbsEncryptionByDefaultRequest{})
	if err != nil {
		return false, err
	}
	byDefault := resource.Value(out.(*api.GetEbsEncryptionByDefaultResult).EbsEncryptionByDefault)
	if byDefault || resource.Value(snapshot) == "" {
		return byDefault, nil
	}
	query := &api.DescribeSnapshotsRequest{Filters: []api.Filter{core.Is("snapshot-id", snapshot)}}
	if out, err = lookup(api.Service, api.OpDescribeSnapshots, query); err != nil {
		return false, err
	}
	found := out.(*api.DescribeSnapshotsResult).Snapshots
	return len(found) > 0 && resource.Value(found[0].Encrypted), nil
}
