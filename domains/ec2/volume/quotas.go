package volume

import (
	"encoding/json"

	"github.com/mulgadc/spinifex/domains/admission/quotaapi"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/foundation/aws"
)

// Quota dimensions of storage. AWS has a quota for each volume type, but here all types share the same disks.
const (
	DimensionGiB       = "ec2.volume-gib"
	dimensionSnapshots = "ec2.snapshots"
	dimensionImages    = "ec2.images"
)

// Quotas returns the quotas of volumes, snapshots and images.
func Quotas() []quotaapi.Kind {
	denied := func(code, what string) func(int64) *aws.Error {
		return func(limit int64) *aws.Error {
			return aws.Errorf(code, "The request exceeds the account's limit of %d %s.", limit, what)
		}
	}
	return []quotaapi.Kind{
		{
			Dimension: DimensionGiB,
			Service:   "ec2",
			Title:     "Storage for volumes, in GiB",
			Default:   50 << 10,
			Bucket:    ec2api.Bucket,
			Token:     ec2api.KindVolume,
			Denied:    denied("VolumeLimitExceeded", "GiB of volumes"),
			Amount: func(value []byte) (int64, error) {
				var config ec2api.VolumeConfig
				err := json.Unmarshal(value, &config)
				return int64(config.Size), err
			},
		},
		{
			Dimension: dimensionSnapshots,
			Service:   "ec2",
			Title:     "Snapshots per Region",
			Default:   10_000,
			Bucket:    ec2api.Bucket,
			Token:     ec2api.KindSnapshot,
			Denied:    denied("SnapshotLimitExceeded", "snapshots"),
		},
		{
			Dimension: dimensionImages,
			Service:   "ec2",
			Title:     "AMIs",
			Default:   10_000,
			Bucket:    ec2api.Bucket,
			Token:     ec2api.KindImage,
			Denied:    denied(core.CodeLimitExceeded, "AMIs"),
		},
	}
}
