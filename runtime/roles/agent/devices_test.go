package agent

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// cachedVolumes also lists the volumes that a machine holds according to the cached records, like volumes.Manager.
type cachedVolumes struct {
	*fakeHost
	cache    *records.Records
	released []string
}

func (v *cachedVolumes) Held(machine string) []string {
	names := v.fakeHost.Held(machine)
	for volume := range records.Each[api.Volume](v.cache.Snapshot(api.StorageScope)) {
		if volume.Holder == machine {
			names = append(names, volume.Name)
		}
	}
	return names
}

func (v *cachedVolumes) Release(ctx context.Context, account, volume, machine string) error {
	v.released = append(v.released, volume)
	return v.fakeHost.Release(ctx, account, volume, machine)
}

func TestRelease_VolumeMissingFromCachedRecords(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *cluster) {
		n := c.nodes[0]
		_, err := records.Change(t.Context(), n.agent.opts.Records, func(tx *records.Tx) (any, error) {
			tx.Put(&api.Volume{VolumeSpec: api.VolumeSpec{Name: "unseen"}, Node: n.name, Holder: "m"})
			return nil, nil
		}, api.StorageScope)
		require.NoError(t, err)
		_, err = n.Acquire(t.Context(), "tenant", "open", "m", 0)
		require.NoError(t, err)

		// The cache stays empty until it runs.
		cache := records.New(records.Options{Bucket: kvstore.Open(c.js, api.Bucket), Kinds: api.Kinds()})
		volumes := &cachedVolumes{fakeHost: n.fakeHost, cache: cache}
		opts := n.agent.opts
		opts.Records = cache
		opts.Volumes = volumes
		opts.Locks = kvstore.OpenSyncBucket(c.js)
		lagging, err := New(opts)
		require.NoError(t, err)
		w := newWorker(lagging, "m", &api.Report{Claimed: true})

		require.Error(t, w.release(t.Context()))
		require.Equal(t, []string{"open"}, volumes.released, "disks are closed without current records")
		require.True(t, w.report.Claimed, "the release is repeated")

		done := make(chan error)
		go func() { done <- w.release(t.Context()) }()
		synctest.Wait()
		c.run(cache.Run)
		require.NoError(t, <-done)
		require.Equal(t, []string{"open", "unseen"}, volumes.released)
		require.False(t, w.report.Claimed)
	})
}
