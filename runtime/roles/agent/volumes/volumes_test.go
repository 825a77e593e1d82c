package volumes

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/machines"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/objectstore/files"
)

func TestMain(m *testing.M) { testkit.Main(m) }

const (
	account = "000000000001"
	size    = 4096
)

// flakyStore fails Put with fault once it has accepted allowed more blobs.
type flakyStore struct {
	objectstore.Store
	fault   atomic.Pointer[error]
	allowed atomic.Int64
}

func (s *flakyStore) Put(ctx context.Context, key string, body io.Reader, n int64) (int64, error) {
	if err := s.fault.Load(); err != nil && s.allowed.Add(-1) < 0 {
		return 0, *err
	}
	return s.Store.Put(ctx, key, body, n)
}

// cloud is the real control plane with the managers of two nodes, in virtual time.
type cloud struct {
	*machines.Service
	t      *testing.T
	js     jetstream.JetStream
	locks  *kvstore.Bucket
	claims *kvsync.ClaimGroup
	blobs  *flakyStore
	ceph   *fakeCeph
	a, b   *node
}

type node struct {
	*Manager
	pool   *fakePool
	stop   func()
	pauses atomic.Int64
}

func inCloud(t *testing.T, test func(*testing.T, *cloud)) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		c := &cloud{t: t, js: js, locks: kvstore.OpenSyncBucket(js), blobs: &flakyStore{Store: files.New(t.TempDir(), nil)}}
		c.Service = machines.New(machines.Deps{Locks: c.locks, Host: domainapi.Host{
			Bucket: func(name string) *kvstore.Bucket { return kvstore.Open(js, name) }, Blobs: c.blobs,
			FormatEnabled: func(formats.Feature) bool { return true },
		}})
		c.claims = kvsync.NewClaimGroup(c.locks, machinesapi.VolumeClaims, "test")
		c.ceph = newFakeCeph(t)
		c.run(c.RunRecords)
		c.create("vol", "")
		c.a, c.b = c.start("a", t.TempDir()), c.start("b", t.TempDir())
		test(t, c)
	})
}

func (c *cloud) run(loops ...func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var wg sync.WaitGroup
	for _, loop := range loops {
		wg.Go(func() { _ = loop(ctx) })
	}
	stop = func() { cancel(); wg.Wait() }
	c.t.Cleanup(stop)
	return stop
}

func (c *cloud) start(name, dir string) *node {
	n := &node{pool: &fakePool{fakeCeph: c.ceph, node: name}}
	view := records.New(records.Options{
		Bucket: kvstore.Open(c.js, machinesapi.Bucket), Kinds: machinesapi.Kinds(),
	})
	view.OnChange(func(string) { n.Changed() })
	n.Manager = New(Options{
		Node: name, Dir: dir, Records: view, Claim: ClaimsOf(c.claims), Blobs: c.blobs,
		Log:   slog.New(slog.DiscardHandler),
		Pool:  n.pool,
		Pause: func(_ context.Context, _ string, do func() error) error { n.pauses.Add(1); return do() },
	})
	n.stop = c.run(view.Run, n.Run)
	return n
}

func (c *cloud) restartA() {
	c.a.stop()
	c.a = c.start("a", c.a.opts.Dir)
}

func (c *cloud) create(name, source string) {
	require.NoError(c.t, c.EnsureVolumes(c.t.Context(),
		machinesapi.VolumeSpec{Name: name, Account: account, Service: "test", Size: size, Source: source}))
}

func (c *cloud) try(n *node, name, machine string) (string, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), 12*time.Second)
	defer cancel()
	return n.Acquire(ctx, account, name, machine, 0)
}

// swap acquires a volume, and replaces its first byte.
func (c *cloud) swap(n *node, name, machine string, next byte) (previous byte) {
	c.t.Helper()
	path, err := n.Acquire(c.t.Context(), account, name, machine, 0)
	require.NoError(c.t, err)
	data, err := os.ReadFile(path)
	require.NoError(c.t, err)
	previous, data[0] = data[0], next
	require.NoError(c.t, os.WriteFile(path, data, 0o600))
	return previous
}

func (c *cloud) release(n *node, machine string) {
	require.NoError(c.t, n.Release(c.t.Context(), account, "vol", machine))
}

func (c *cloud) await(what string, done func(machinesapi.Disks) bool) (disks machinesapi.Disks) {
	c.t.Helper()
	testkit.Eventually(c.t, time.Minute, func() (ok bool, _ string) {
		var err error
		disks, err = c.Disks(c.t.Context())
		return err == nil && done(disks), what
	})
	return disks
}

func (c *cloud) ended(snapshot string) *machinesapi.Snapshot {
	c.t.Helper()
	return c.await(snapshot, func(d machinesapi.Disks) bool { return !d.Snapshots[snapshot].Ended.IsZero() }).
		Snapshots[snapshot]
}

// contentOf restores a snapshot on node b.
func (c *cloud) contentOf(snapshot string) byte {
	c.t.Helper()
	c.create("from-"+snapshot, c.ended(snapshot).Manifest)
	return c.swap(c.b, "from-"+snapshot, "reader", 0)
}

// named returns the blobs of snapshots that the sweep would spare.
func (c *cloud) named() (keys []string) {
	require.NoError(c.t, c.StorageSweep().BlobOwners[1].Named(c.t.Context(), func(k string) { keys = append(keys, k) }))
	return keys
}

func TestOneMachineHoldsAVolume(t *testing.T) {
	inCloud(t, func(t *testing.T, c *cloud) {
		c.swap(c.a, "vol", "m1", 1)
		assert.Equal(t, []string{"vol"}, c.a.Held("m1"))
		c.restartA()
		c.release(c.a, "m2")
		for _, n := range []*node{c.a, c.b} {
			_, err := c.try(n, "vol", "m2")
			assert.ErrorContains(t, err, "in use by m1")
		}
		_, err := c.b.Acquire(t.Context(), account, "vol", "m2", time.Second)
		assert.ErrorContains(t, err, "in use by m1", "it runs out of patience")
		_, err = c.a.Acquire(t.Context(), "000000000002", "vol", "m1", 0)
		assert.ErrorContains(t, err, "does not exist")
		assert.EqualValues(t, 1, c.swap(c.a, "vol", "m1", 2))
		token, _, err := c.claims.For("vol", "test").Holder(t.Context())
		require.NoError(t, err)
		assert.Equal(t, "a/m1", token.Holder)

		c.release(c.a, "m1")
		_, err = c.claims.For("vol", "b/gone").TryLock(t.Context()) // as an interrupted Acquire leaves it
		require.NoError(t, err)
		assert.EqualValues(t, 2, c.swap(c.a, "vol", "m2", 3))
	})
}

// With so many volumes, locks that are shared by a hash of the name would all but surely make a capture wait for itself.
func TestAMachineWithManyVolumesGetsItsSnapshot(t *testing.T) {
	inCloud(t, func(t *testing.T, c *cloud) {
		for i := range 32 {
			c.create(fmt.Sprint("vol-", i), "")
			c.swap(c.a, fmt.Sprint("vol-", i), "m1", 7)
		}
		require.NoError(t, c.TakeSnapshots(t.Context(), machinesapi.SnapshotSpec{Name: "snap", Service: "test", Volume: "vol-0"}))
		assert.EqualValues(t, 7, c.contentOf("snap"))
	})
}

func TestMachinesOnTwoNodesLoseNoWrite(t *testing.T) {
	inCloud(t, func(t *testing.T, c *cloud) {
		var wg sync.WaitGroup
		for machine, n := range map[string]*node{"m1": c.a, "m2": c.a, "m3": c.b, "m4": c.b} {
			wg.Go(func() {
				for range 3 {
					c.swap(n, "vol", machine, c.swap(n, "vol", machine, 100)+1)
					c.release(n, machine)
				}
			})
		}
		wg.Wait()
		assert.EqualValues(t, 12, c.swap(c.a, "vol", "m1", 0))
		assert.Empty(t, c.named(), "what a move has uploaded is garbage afterwards")
	})
}

func TestAMoveSurvivesAFullStoreAndAStoppedNode(t *testing.T) {
	inCloud(t, func(t *testing.T, c *cloud) {
		c.swap(c.a, "vol", "m1", 7)
		c.release(c.a, "m1")
		c.blobs.fault.Store(new(objectstore.ErrFull))
		_, err := c.try(c.b, "vol", "m2")
		assert.ErrorContains(t, err, "the object store is full")

		c.a.stop()
		c.blobs.fault.Store(nil)
		_, err = c.try(c.b, "vol", "m2")
		assert.ErrorContains(t, err, "on another node")
		c.restartA()
		assert.EqualValues(t, 7, c.swap(c.b, "vol", "m2", 8))

		// As if a had been killed before it removed its file.
		c.a.stop()
		require.NoError(t, os.WriteFile(c.a.files.Path("vol.0"), make([]byte, size), 0o600))
		c.restartA()
		c.release(c.b, "m2")
		assert.EqualValues(t, 8, c.swap(c.a, "vol", "m1", 9))
		require.NoError(t, os.WriteFile(c.a.files.Path("without-record.0"), make([]byte, size), 0o600))
		garbage, err := c.a.Collector().Find(t.Context())
		require.NoError(t, err)
		manual := map[string]bool{}
		for _, g := range garbage {
			manual[g.ID] = g.Manual
			assert.EqualValues(t, size, g.Bytes, g.ID)
		}
		assert.Equal(t, map[string]bool{"vol.0": false, "without-record.0": true}, manual)
	})
}

func TestSnapshotsKeepTheirMomentThroughARestart(t *testing.T) {
	inCloud(t, func(t *testing.T, c *cloud) {
		c.create("second", "")
		c.swap(c.a, "vol", "m1", 1)
		c.swap(c.a, "second", "m1", 2)
		c.blobs.allowed.Store(1)
		c.blobs.fault.Store(new(objectstore.ErrUnavailable))
		require.NoError(t, c.TakeSnapshots(t.Context(),
			machinesapi.SnapshotSpec{Name: "s1", Volume: "vol"}, machinesapi.SnapshotSpec{Name: "s2", Volume: "second"}))
		c.await("the sweep spares an unfinished upload", func(machinesapi.Disks) bool { return len(c.named()) == 1 })
		assert.EqualValues(t, 1, c.a.pauses.Load())
		c.swap(c.a, "vol", "m1", 3)
		c.restartA()
		c.blobs.fault.Store(nil)
		assert.EqualValues(t, 1, c.contentOf("s1"))
		assert.EqualValues(t, 2, c.contentOf("s2"))

		require.NoError(t, c.ForgetSnapshot(t.Context(), "s1"))
		assert.Len(t, c.named(), 2, "the manifest and the chunk of s2")
	})
}

func TestOfflineSnapshotsComeBeforeTheNextBootAndBeforeDeletion(t *testing.T) {
	inCloud(t, func(t *testing.T, c *cloud) {
		c.swap(c.a, "vol", "m1", 1)
		require.NoError(t, c.TakeSnapshots(t.Context(), machinesapi.SnapshotSpec{Name: "s1", Volume: "vol", Offline: true}))
		c.swap(c.a, "vol", "m1", 2)
		c.release(c.a, "m1")
		c.swap(c.a, "vol", "m1", 3)
		require.NoError(t, c.TakeSnapshots(t.Context(), machinesapi.SnapshotSpec{Name: "s2", Volume: "vol", Offline: true}))
		require.NoError(t, c.DeleteVolume(t.Context(), "vol"))
		c.release(c.a, "m1")
		assert.EqualValues(t, 2, c.contentOf("s1"))
		assert.EqualValues(t, 3, c.contentOf("s2"))
		assert.Zero(t, c.a.pauses.Load())
		c.await("deleted", func(d machinesapi.Disks) bool { return d.Volumes["vol"] == nil })
		assert.NoFileExists(t, c.a.files.Path("vol.0"))
	})
}

func TestFaultsAreReported(t *testing.T) {
	inCloud(t, func(t *testing.T, c *cloud) {
		c.swap(c.a, "vol", "m1", 1)
		c.blobs.fault.Store(new(objectstore.ErrFull))
		require.NoError(t, c.TakeSnapshots(t.Context(), machinesapi.SnapshotSpec{Name: "s1", Volume: "vol"}))
		assert.Equal(t, "the object store is full", c.ended("s1").Error)

		require.NoError(t, c.a.files.Remove("vol.0"))
		_, err := c.try(c.a, "vol", "m1")
		assert.ErrorIs(t, err, os.ErrNotExist, "a lost file is not replaced by an empty one")
		c.await("a fault", func(d machinesapi.Disks) bool {
			return d.Volumes["vol"].Fault == "the data is missing from the host's disk"
		})

		c.create("broken", "snapshots/gone")
		_, err = c.try(c.b, "broken", "m2")
		assert.ErrorIs(t, err, objectstore.ErrNotFound)
		_, held, err := c.claims.For("broken", "test").Holder(t.Context())
		require.NoError(t, err)
		assert.False(t, held)
	})
}
