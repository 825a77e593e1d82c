package eks

import (
	"encoding/json"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
)

func TestQuotas_NodeDisks(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		var used atomic.Int64
		r.calls.Admit = func(uses []aws.Use) error {
			for _, use := range uses {
				if use.Dimension == diskQuota && used.Add(use.Amount) > 100 {
					used.Add(-use.Amount)
					return quotas()[2].Denied(100)
				}
			}
			return nil
		}
		r.start()
		assert.EqualValues(t, 2*defaultDiskGiB, used.Load())
		r.run(`CreateNodegroup clusterName: k, nodegroupName: large, diskSize: 61, $nodes
			DescribeNodegroup clusterName: k, nodegroupName: large ~> at most 100 GiB`)
		assert.Len(t, r.world.names("i-"), 2)
	})
}

func TestQuotas_CountStoredRecords(t *testing.T) {
	stored := map[string]any{diskQuota: node{Shape: shape{DiskGiB: 30}}, volumeQuota: cluster{VolumeGiB: 30}}
	for _, kind := range quotas()[2:] {
		text, err := json.Marshal(stored[kind.Dimension])
		require.NoError(t, err)
		amount, err := kind.Amount(text)
		require.NoError(t, err)
		assert.EqualValues(t, 30, amount, kind.Dimension)
		assert.NoError(t, kind.Validate())
	}
}
