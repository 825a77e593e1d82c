package machines

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ceph/cephapi"
	api "github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

func (p *plane) enablePool(generation int) {
	pool := kvstore.Open(p.js, cephapi.Bucket)
	p.host.FormatEnabled = func(formats.Feature) bool { return true }
	p.host.Bucket = func(name string) *kvstore.Bucket {
		if name == cephapi.Bucket {
			return pool
		}
		return p.bucket
	}
	state, err := json.Marshal(cephapi.State{Enabled: true, Generation: generation})
	require.NoError(p.t, err)
	_, err = pool.Put(p.t.Context(), cephapi.StateKey, state)
	require.NoError(p.t, err)
}

// createVolume reports whether the new volume is replicated.
func (p *plane) createVolume(name string) bool {
	spec := api.VolumeSpec{Name: name, Account: tenant, Service: "ec2", Size: 1}
	require.NoError(p.t, p.EnsureVolumes(p.t.Context(), spec))
	disks, err := p.Disks(p.t.Context())
	require.NoError(p.t, err)
	return disks.Volumes[name].Replicated
}

func TestClosePool(t *testing.T) {
	onPlane(t, 1, func(t *testing.T, p *plane) {
		ctx := t.Context()
		p.enablePool(0)
		empty := func(string) error { return nil }
		errImages := errors.New("it has images")
		require.ErrorIs(t, p.ClosePool(ctx, 0, func(string) error { return errImages }), errImages)

		err := p.ClosePool(ctx, 0, func(string) error {
			assert.True(t, p.createVolume("concurrent"))
			return nil
		})
		require.ErrorContains(t, err, "the pool still has volumes: concurrent")
		require.NoError(t, p.MoveVolumes(ctx, false, "concurrent"))
		require.NoError(t, p.ClosePool(ctx, 0, empty))

		// The state still says that the pool is enabled, as it does for a writer that has read it earlier.
		assert.False(t, p.createVolume("late"))
		require.ErrorIs(t, p.MoveVolumes(ctx, true, "late"), cephapi.ErrDisabled)

		p.enablePool(1)
		require.NoError(t, p.ClosePool(ctx, 0, empty), "a repetition leaves the next pool open")
		assert.True(t, p.createVolume("next"))
	})
}
