package daemon

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/compat"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/origin"
)

func TestMayKeep_WithoutDaemon(t *testing.T) {
	for kept, record := range map[bool]*compat.Record{
		true:  {Kept: []compat.Behavior{compat.ProfileRegion}},
		false: {},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			_, _, js := testkit.StartTestJetStream(t)
			bucket := kvstore.Open(js, origin.Bucket)
			p := &process{buckets: map[string]*kvstore.Bucket{origin.Bucket: bucket}}
			assert.True(t, p.mayKeep(t.Context(), compat.ProfileRegion), "no daemon has been upgraded yet")

			require.NoError(t, compat.Create(t.Context(), bucket, record))
			assert.Equal(t, kept, p.mayKeep(t.Context(), compat.ProfileRegion))
		})
	}
}
