package kms

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/foundation/aws/api/kms"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

func TestIdleDays(t *testing.T) {
	r := newRig(t)
	other := startNode(t, r.host)
	arn := r.createKey(api.CreateKeyRequest{})
	now := time.Now()
	assert.Zero(t, r.idleDays(r.stored(arn), now.Add(9*day)), "not tracked yet")

	require.NoError(t, r.storeUses(t.Context(), now.Add(-40*day)))
	assert.Equal(t, 40, r.idleDays(r.stored(arn), now))
	require.NoError(t, r.storeUses(t.Context(), now))
	assert.Equal(t, 40, r.idleDays(r.stored(arn), now))

	other.dataKey(*arn)
	assert.Zero(t, other.idleDays(other.stored(arn), now))
	require.NoError(t, other.storeUses(t.Context(), now))
	for _, node := range []*rig{r, other} {
		assert.Equal(t, 2, node.idleDays(node.stored(arn), now.Add(2*day)))
	}
}

func TestStoreUses_NeedsTheFormat(t *testing.T) {
	r := newRig(t)
	arn := r.createKey(api.CreateKeyRequest{})
	r.dataKey(*arn)
	r.host.FormatEnabled = func(formats.Feature) bool { return false }
	require.NoError(t, r.storeUses(t.Context(), time.Now()))
	assert.Zero(t, r.stored(arn).LastUsed)
}
