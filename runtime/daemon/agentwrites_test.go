package daemon

import (
	"context"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/machines"
	api "github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/node"
)

func followMachines(t *testing.T, bucket *kvstore.Bucket) *records.Records {
	view := records.New(records.Options{Bucket: bucket, Kinds: api.Kinds()})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = view.Run(ctx) })
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	return view
}

func TestAgentWrites_OwnNodeOnly(t *testing.T) {
	t.Parallel()
	r := start(t, testConfig(t, "n1"), node.RoleNATS, node.RoleDaemon)
	ctx, trusted := t.Context(), r.cli().JetStream()
	agent := testkit.NewJetStream(t, roleConn(t, r, node.RoleAgent))
	volume := func(name, node string) *api.Volume {
		return &api.Volume{VolumeSpec: api.VolumeSpec{Name: name, Account: "000000000001", Size: 1}, Node: node}
	}
	followed := followMachines(t, kvstore.Open(trusted, api.Bucket))
	_, err := records.Change(ctx, followed, func(tx *records.Tx) (any, error) {
		tx.Put(&api.Record{Spec: api.Spec{Name: "mine"}, Node: "n1"})
		tx.Put(&api.Record{Spec: api.Spec{Name: "theirs"}, Node: "n2"})
		tx.Put(volume("mine", "n1"))
		tx.Put(volume("also-mine", "n1"))
		tx.Put(volume("theirs", "n2"))
		return nil, nil
	}, api.Cloud, api.StorageScope)
	require.NoError(t, err)

	for _, prefix := range []string{machines.ClaimPrefix, api.VolumeClaims} {
		locks := kvstore.OpenSyncBucket(agent)
		mine := kvsync.NewClaim(locks, prefix+"mine", "n1/agent")
		for range 2 { // the second time there is a delete marker
			token, err := mine.TryLock(ctx)
			require.NoError(t, err)
			require.NoError(t, mine.Unlock(ctx, token))
		}

		key := prefix + "theirs"
		_, err = locks.Create(ctx, key, []byte(`{"holder":"n1/agent"}`))
		assert.ErrorContains(t, err, "not for node n1")
		held, err := kvsync.NewClaim(kvstore.OpenSyncBucket(trusted), key, "n2/agent").TryLock(ctx)
		require.NoError(t, err)
		theirs := kvsync.NewClaim(locks, key, "n1/agent")
		_, err = theirs.TakeOver(ctx, held)
		assert.Error(t, err)
		assert.Error(t, theirs.Unlock(ctx, held))
		assert.Error(t, locks.Delete(ctx, key))
		holder, _, err := theirs.Holder(ctx)
		require.NoError(t, err)
		assert.Equal(t, held, holder)
	}

	bucket := kvstore.Open(agent, api.Bucket)
	view := followMachines(t, bucket)
	setFault := func(fault string, names ...string) error {
		_, err := records.Change(ctx, view, func(tx *records.Tx) (any, error) {
			for _, name := range names {
				v := records.Edit[api.Volume](tx, api.StorageScope, name)
				v.Fault = fault
				tx.Put(v)
			}
			return nil, nil
		}, api.StorageScope)
		return err
	}
	_, err = view.Read(ctx, api.StorageScope)
	require.NoError(t, err)
	require.NoError(t, setFault("allowed", "mine", "also-mine"))
	assert.ErrorContains(t, setFault("refused", "mine", "theirs"), "not for node n1")
	assert.Error(t, bucket.Delete(ctx, "storage.volume.theirs"))
	stored, err := view.Read(ctx, api.StorageScope)
	require.NoError(t, err)
	for name, want := range map[string]string{"mine": "allowed", "also-mine": "allowed", "theirs": ""} {
		assert.Equal(t, want, records.Find[api.Volume](stored, name).Fault, name)
	}
}
