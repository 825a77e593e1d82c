package volumes

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ceph/cephapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/volume/rbd"
	"github.com/mulgadc/spinifex/providers/volume/storagedaemon"
)

// withReplication runs a test in a cloud with the local volume "vol" and the replicated volume "data".
func withReplication(t *testing.T, test func(*testing.T, *cloud)) {
	inCloud(t, func(t *testing.T, c *cloud) {
		c.put(cephapi.Bucket, cephapi.StateKey, []byte(`{"enabled":true}`))
		for _, n := range []*node{c.a, c.b} {
			beat := &machinesapi.Heartbeat{Offer: machinesapi.Offer{RBD: "fake"}}
			value, err := machinesapi.Kinds().Encode(machinesapi.KindHeartbeat, nil, beat)
			require.NoError(t, err)
			scope := machinesapi.NodeScope(n.opts.Node)
			c.put(machinesapi.Bucket, records.Key(scope, machinesapi.KindHeartbeat, machinesapi.HeartbeatID), value)
			defer n.pool.thaw()
		}
		c.create("data", "")
		c.place("m", c.a, nil)
		test(t, c)
	})
}

func (c *cloud) put(bucket, key string, value []byte) {
	_, err := kvstore.Open(c.js, bucket).Put(c.t.Context(), key, value)
	require.NoError(c.t, err)
}

func (c *cloud) changeCloud(do func(*records.Tx)) {
	_, err := records.Change(c.t.Context(), c.b.opts.Records, func(tx *records.Tx) (struct{}, error) {
		do(tx)
		return struct{}{}, nil
	}, machinesapi.Cloud)
	require.NoError(c.t, err)
	synctest.Wait()
}

// place writes the record of a machine that mounts "data".
func (c *cloud) place(machine string, n *node, edit func(*machinesapi.Record)) {
	r := &machinesapi.Record{Account: account, Node: n.opts.Node}
	r.Spec = machinesapi.Spec{Name: machine, Volumes: []machinesapi.VolumeMount{{Name: "data"}}}
	if edit != nil {
		edit(r)
	}
	c.changeCloud(func(tx *records.Tx) { tx.Put(r) })
}

func (c *cloud) lose(n *node) {
	scope := c.b.opts.Records.Snapshot(machinesapi.NodeScope(n.opts.Node))
	outage := &machinesapi.Outage{Node: n.opts.Node}
	outage.Heartbeat = scope.Rev(machinesapi.KindHeartbeat, machinesapi.HeartbeatID)
	c.changeCloud(func(tx *records.Tx) { tx.Put(outage) })
}

func (c *cloud) recover(n *node) {
	c.changeCloud(func(tx *records.Tx) { tx.Delete(&machinesapi.Outage{Node: n.opts.Node}) })
	n.pool.thaw()
}

// write acquires a replicated volume, and replaces its first byte.
func (c *cloud) write(n *node, name, machine string, next byte) (path string, previous byte) {
	c.t.Helper()
	path, err := c.try(n, name, machine)
	require.NoError(c.t, err)
	previous, err = c.ceph.swap(path, next)
	require.NoError(c.t, err)
	return path, previous
}

func (c *cloud) firstByte(n *node, name, machine string) byte {
	c.t.Helper()
	path, previous := c.write(n, name, machine, 0)
	_, err := c.ceph.swap(path, previous)
	require.NoError(c.t, err)
	return previous
}

func (c *cloud) releaseAll(n *node, machine string) {
	c.t.Helper()
	for _, name := range n.Held(machine) {
		require.NoError(c.t, n.Release(c.t.Context(), account, name, machine))
	}
	assert.Empty(c.t, n.Held(machine))
}

func (c *cloud) volume(name string) *machinesapi.Volume {
	return c.await("the records", func(machinesapi.Disks) bool { return true }).Volumes[name]
}

func (c *cloud) snapshot(name string, offline bool) {
	spec := machinesapi.SnapshotSpec{Name: name, Service: "test", Volume: "data", Offline: offline}
	require.NoError(c.t, c.TakeSnapshots(c.t.Context(), spec))
}

// restored returns the first byte of a snapshot, through a new replicated volume that it then deletes.
func (c *cloud) restored(snapshot string) byte {
	c.t.Helper()
	ended := c.ended(snapshot)
	require.Empty(c.t, ended.Error)
	c.create("copy", ended.Manifest)
	first := c.firstByte(c.b, "copy", "reader")
	c.releaseAll(c.b, "reader")
	require.NoError(c.t, c.DeleteVolume(c.t.Context(), "copy"))
	c.await("the copy is deleted", func(d machinesapi.Disks) bool { return d.Volumes["copy"] == nil })
	return first
}

// sweep removes the garbage in the pool, and returns what only an operator may remove.
func (c *cloud) sweep() (manual []string) {
	synctest.Wait()
	for _, n := range []*node{c.a, c.b} {
		found, err := n.PoolCollector().Find(c.t.Context())
		require.NoError(c.t, err)
		for _, g := range found {
			if g.Manual {
				manual = append(manual, g.ID)
			} else {
				require.NoError(c.t, g.Remove(c.t.Context()))
			}
		}
	}
	return manual
}

// responsible returns the node that works on an unattached volume, and the other one.
func (c *cloud) responsible(name string) (worker, other *node) {
	synctest.Wait()
	if c.a.nodes().Responsible(name) == "a" {
		return c.a, c.b
	}
	return c.b, c.a
}

func TestReplicated_MovesWithoutCopyOrBlocklist(t *testing.T) {
	withReplication(t, func(t *testing.T, c *cloud) {
		pinned := machinesapi.VolumeSpec{Name: "pinned", Account: account, Service: "test", Size: size, Local: true}
		require.NoError(t, c.EnsureVolumes(t.Context(), pinned))
		assert.False(t, c.volume("pinned").Replicated)
		assert.False(t, c.volume("vol").Replicated, "it is older than the pool")
		assert.Empty(t, c.ceph.names(), "an image is created on first use")

		path, _ := c.write(c.a, "data", "m", 1)
		assert.Equal(t, path, c.volume("data").Client)
		c.restartA()
		again, _ := c.write(c.a, "data", "m", 2)
		assert.Equal(t, path, again, "the attachment outlives the agent")

		c.ceph.locked(func() { c.a.pool.client("data@m").inUse = true })
		require.ErrorIs(t, c.a.Release(t.Context(), account, "data", "m"), storagedaemon.ErrBusy)
		_, err := c.try(c.b, "data", "other")
		require.ErrorContains(t, err, "in use by m")
		c.ceph.locked(func() { c.a.pool.client("data@m").inUse = false })

		c.releaseAll(c.a, "m")
		c.blobs.fault.Store(new(objectstore.ErrFull))
		assert.EqualValues(t, 2, c.firstByte(c.b, "data", "other"))
		assert.Empty(t, c.ceph.blocked())
	})
}

func TestReplicated_TakeoverRule(t *testing.T) {
	for name, forfeit := range map[string]func(c *cloud){
		"moved":     func(c *cloud) { c.place("m", c.b, nil) },
		"abandoned": func(c *cloud) { c.place("m", c.a, func(r *machinesapi.Record) { r.Abandoned = true }) },
		"force-detached": func(c *cloud) {
			c.place("m", c.a, func(r *machinesapi.Record) { r.Spec.ForceDetach = []string{"data"} })
		},
		"gone": func(c *cloud) {
			c.changeCloud(func(tx *records.Tx) { tx.Delete(&machinesapi.Record{Spec: machinesapi.Spec{Name: "m"}}) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			withReplication(t, func(t *testing.T, c *cloud) {
				old, _ := c.write(c.a, "data", "m", 1)
				c.a.pool.freezeAfter(0)
				c.lose(c.a)
				_, err := c.try(c.b, "data", "other")
				require.ErrorContains(t, err, "in use by m", "an outage alone is not enough")
				c.changeCloud(func(tx *records.Tx) { tx.Delete(&machinesapi.Outage{Node: "a"}) })
				forfeit(c)
				_, err = c.try(c.b, "data", "other")
				require.ErrorContains(t, err, "in use by m", "a reachable node releases the volume itself")

				c.ceph.setFault(rbd.ErrUnavailable)
				c.lose(c.a)
				_, err = c.try(c.b, "data", "other")
				require.ErrorIs(t, err, rbd.ErrUnavailable)
				require.Equal(t, old, c.volume("data").Client, "the client stays on record until it is blocklisted")
				c.ceph.setFault(nil)

				current, previous := c.write(c.b, "data", "other", 2)
				assert.EqualValues(t, 1, previous)
				_, err = c.ceph.swap(old, 9)
				require.ErrorIs(t, err, errBlocked)
				assert.Equal(t, map[string]bool{old: true}, c.ceph.blocked())
				assert.True(t, c.a.Broken("m", "data"))

				c.recover(c.a)
				synctest.Wait()
				assert.False(t, c.a.pool.Works("data@m"), "the returning node kills its client")
				c.releaseAll(c.a, "m")
				assert.Equal(t, current, c.volume("data").Client)

				c.releaseAll(c.b, "other")
				c.place("m", c.a, nil)
				assert.EqualValues(t, 2, c.firstByte(c.a, "data", "m"))
			})
		})
	}
}

// eachFreeze runs a test once for each step at which a node can freeze, until the test reports that it has not.
func eachFreeze(t *testing.T, test func(t *testing.T, c *cloud, step int) (froze bool)) {
	for step, froze := 1, true; froze && !t.Failed(); step++ {
		t.Run(fmt.Sprint("step ", step), func(t *testing.T) {
			withReplication(t, func(t *testing.T, c *cloud) { froze = test(t, c, step) })
			require.True(t, froze || step > 2, "the node never froze")
		})
	}
}

func TestReplicated_HolderFreezesAtEachStep(t *testing.T) {
	eachFreeze(t, func(t *testing.T, c *cloud, step int) bool {
		c.a.pool.freezeAfter(step)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var mu sync.Mutex
		var acknowledged byte
		var guest sync.WaitGroup
		guest.Go(func() {
			for next := byte(1); next <= 2; next++ {
				if path, err := c.a.Acquire(ctx, account, "data", "m", time.Second); err == nil {
					mu.Lock()
					if _, err := c.ceph.swap(path, next); err == nil {
						acknowledged = next
					}
					mu.Unlock()
				}
				_ = c.a.Release(ctx, account, "data", "m") // it fails if the volume was taken meanwhile
			}
		})
		synctest.Wait()
		if !c.a.pool.isFrozen() {
			return false
		}
		c.lose(c.a)
		c.place("m", c.b, nil)
		path, previous := c.write(c.b, "data", "m", 7)
		mu.Lock()
		assert.Equal(t, acknowledged, previous)
		mu.Unlock()
		taken := *c.volume("data")

		c.recover(c.a)
		guest.Wait()
		c.releaseAll(c.a, "m")
		assert.Empty(t, c.sweep())
		assert.Equal(t, taken, *c.volume("data"), "late writes do not change the record")
		assert.Equal(t, []string{taken.Image}, c.ceph.names())
		previous, err := c.ceph.swap(path, 8)
		require.NoError(t, err)
		assert.EqualValues(t, 7, previous)
		return true
	})
}

func TestReplicated_EvictorFreezesWhileTheHolderReturns(t *testing.T) {
	eachFreeze(t, func(t *testing.T, c *cloud, step int) bool {
		c.write(c.a, "data", "m", 1)
		c.b.pool.freezeAfter(step)
		c.lose(c.a)
		c.place("m", c.a, func(r *machinesapi.Record) { r.Abandoned = true })
		if !c.b.pool.isFrozen() {
			return false
		}
		c.recover(c.a)
		c.releaseAll(c.a, "m")
		c.place("m", c.a, nil)
		path, _ := c.write(c.a, "data", "m", 2)
		c.b.pool.thaw()
		synctest.Wait()
		assert.Equal(t, path, c.volume("data").Client)
		assert.EqualValues(t, 2, c.firstByte(c.a, "data", "m"))
		return true
	})
}

func TestReplicated_WorkerFreezesAtEachStepOfASnapshot(t *testing.T) {
	eachFreeze(t, func(t *testing.T, c *cloud, step int) bool {
		c.write(c.a, "data", "m", 1)
		c.releaseAll(c.a, "m")
		worker, other := c.responsible("data")
		worker.pool.freezeAfter(step)
		c.snapshot("snap", true)
		synctest.Wait()
		if !worker.pool.isFrozen() {
			return false
		}
		c.write(other, "data", "next", 2)
		c.lose(worker)
		c.ended("snap")
		c.recover(worker)
		assert.EqualValues(t, 1, c.restored("snap"))
		assert.Empty(t, c.sweep())
		assert.Equal(t, []string{c.volume("data").Image}, c.ceph.names())
		return true
	})
}

func TestReplicated_WorkerFreezesAtEachStepOfAMove(t *testing.T) {
	eachFreeze(t, func(t *testing.T, c *cloud, step int) bool {
		c.write(c.a, "data", "m", 1)
		c.releaseAll(c.a, "m")
		worker, other := c.responsible("data")
		worker.pool.freezeAfter(step)
		require.NoError(t, c.MoveVolumes(t.Context(), false, "data"))
		synctest.Wait()
		if !worker.pool.isFrozen() {
			return false
		}
		require.NoError(t, c.MoveVolumes(t.Context(), true, "data")) // cancels the move, or reverses it
		c.write(other, "data", "next", 2)
		c.releaseAll(other, "next")
		worker.pool.thaw()
		assert.Empty(t, c.sweep())
		assert.EqualValues(t, 2, c.firstByte(other, "data", "next"))
		assert.Len(t, c.ceph.names(), 1)
		return true
	})
}

func TestReplicated_DeletionAndSnapshotsNeedNoParticularNode(t *testing.T) {
	withReplication(t, func(t *testing.T, c *cloud) {
		c.write(c.a, "data", "m", 1)
		c.blobs.fault.Store(new(objectstore.ErrUnavailable))
		c.snapshot("live", false)
		c.await("captured", func(d machinesapi.Disks) bool { return d.Snapshots["live"].Captured() })
		assert.EqualValues(t, 1, c.a.pauses.Load())
		c.write(c.a, "data", "m", 2)
		c.snapshot("offline", true)
		require.NoError(t, c.DeleteVolume(t.Context(), "data"))

		c.a.stop()
		c.lose(c.a)
		c.place("m", c.a, func(r *machinesapi.Record) { r.Abandoned = true })
		c.await("captured", func(d machinesapi.Disks) bool { return d.Snapshots["offline"].Captured() })
		assert.NotNil(t, c.volume("data"), "its snapshots still need the image")
		c.blobs.fault.Store(nil)
		assert.EqualValues(t, 1, c.restored("live"))
		assert.EqualValues(t, 2, c.restored("offline"))
		c.await("deleted", func(d machinesapi.Disks) bool { return d.Volumes["data"] == nil })
		assert.Empty(t, c.ceph.names())
	})
}

func TestReplicated_Grow(t *testing.T) {
	withReplication(t, func(t *testing.T, c *cloud) {
		grow := func(to int64) {
			spec := machinesapi.VolumeSpec{Name: "data", Account: account, Service: "test", Size: to}
			require.NoError(t, c.EnsureVolumes(t.Context(), spec))
		}
		c.write(c.a, "data", "m", 1)
		grow(2 * size)
		c.await("grown", func(d machinesapi.Disks) bool { return d.Volumes["data"].FileSize == 2*size })
		c.releaseAll(c.a, "m")
		grow(3 * size)
		assert.EqualValues(t, 1, c.firstByte(c.b, "data", "other"))
		image := c.volume("data").Image
		c.ceph.locked(func() { assert.Len(t, c.ceph.content[image], 3*size) })
	})
}

func TestReplicated_DeadClient(t *testing.T) {
	withReplication(t, func(t *testing.T, c *cloud) {
		old, _ := c.write(c.a, "data", "m", 1)
		assert.False(t, c.a.Broken("m", "data"))
		require.NoError(t, c.a.pool.Kill(t.Context(), "data@m"))
		assert.True(t, c.a.Broken("m", "data"))
		_, err := c.try(c.a, "data", "m")
		require.ErrorIs(t, err, rbd.ErrUnavailable, "the guest may still have the old path")
		c.releaseAll(c.a, "m")
		current, previous := c.write(c.a, "data", "m", 2)
		assert.EqualValues(t, 1, previous)
		assert.NotEqual(t, old, current)
		assert.Equal(t, current, c.volume("data").Client)
	})
}

func TestReplicated_ReplacedHostFencesItsPredecessor(t *testing.T) {
	withReplication(t, func(t *testing.T, c *cloud) {
		old, _ := c.write(c.a, "data", "m", 1)
		c.a.stop()
		c.ceph.locked(func() { c.a.pool.client("data@m").node = "the old host" })
		require.NoError(t, os.RemoveAll(filepath.Join(c.a.opts.Dir, attachmentsDir)))
		c.restartA()
		assert.EqualValues(t, 1, c.firstByte(c.a, "data", "m"))
		assert.Equal(t, map[string]bool{old: true}, c.ceph.blocked())
	})
}

func TestReplicated_Faults(t *testing.T) {
	withReplication(t, func(t *testing.T, c *cloud) {
		c.ceph.setFault(rbd.ErrFull)
		_, err := c.try(c.a, "data", "m")
		require.ErrorIs(t, err, syscall.ENOSPC)
		assert.Equal(t, rbd.ErrFull.Error(), c.volume("data").Fault)
		c.ceph.setFault(nil)
		c.write(c.a, "data", "m", 1)
		assert.Empty(t, c.volume("data").Fault)

		c.ceph.setFault(rbd.ErrFull)
		c.snapshot("snap", false)
		assert.Equal(t, rbd.ErrFull.Error(), c.ended("snap").Error)
		c.place("m", c.a, func(r *machinesapi.Record) { r.Spec.Stopped = true })
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			return !c.a.pool.Works("data@m"), "a full pool must not keep a machine from stopping"
		})
		c.releaseAll(c.a, "m")
		c.ceph.setFault(nil)

		require.NoError(t, c.a.pool.Remove(t.Context(), c.volume("data").Image))
		_, err = c.try(c.b, "data", "other")
		require.ErrorIs(t, err, rbd.ErrNotFound, "a lost image is not replaced by an empty one")
		assert.Equal(t, rbd.ErrNotFound.Error(), c.volume("data").Fault)
	})
}

func TestReplicated_SweepTouchesOnlyOurGarbage(t *testing.T) {
	withReplication(t, func(t *testing.T, c *cloud) {
		c.write(c.a, "data", "m", 1)
		image := c.volume("data").Image
		prefix, err := imagePrefix(c.a.opts.Records.Snapshot(machinesapi.StorageScope))
		require.NoError(t, err)
		manual := []string{prefix + "data.7.aaaaaaaaaa", prefix + "unknown.1.aaaaaaaaaa"}
		foreign := []string{image, image + "@by-hand", "spinifex-othercloud.data.0.aaaaaaaaaa", "vm-100-disk-0"}
		garbage := []string{prefix + "data.0.aaaaaaaaaa", image + "@forgotten.aaaaaaaaaa"}
		kept := append(foreign, manual...)
		c.ceph.locked(func() {
			for _, name := range append(garbage, kept[1:]...) {
				c.ceph.content[name] = []byte{0}
			}
		})
		assert.Equal(t, manual, c.sweep())
		assert.ElementsMatch(t, kept, c.ceph.names())
	})
}

func TestMoveVolumes_BothWays(t *testing.T) {
	withReplication(t, func(t *testing.T, c *cloud) {
		require.ErrorContains(t, c.MoveVolumes(t.Context(), true, "vol", "missing"), `"missing" does not exist`)
		c.swap(c.a, "vol", "m1", 1)
		require.NoError(t, c.MoveVolumes(t.Context(), true, "vol"))
		assert.EqualValues(t, 1, c.swap(c.a, "vol", "m1", 2), "it stays while it is attached")

		c.blobs.fault.Store(new(objectstore.ErrFull))
		c.release(c.a, "m1")
		c.await("a fault", func(d machinesapi.Disks) bool {
			return d.Volumes["vol"].Fault == "it cannot be moved to replicated storage: the object store is full"
		})
		assert.EqualValues(t, 2, c.swap(c.a, "vol", "m1", 3), "a failed move keeps the file")
		c.blobs.fault.Store(nil)

		require.NoError(t, c.MoveVolumes(t.Context(), true, "vol"))
		c.release(c.a, "m1")
		_, previous := c.write(c.a, "vol", "m1", 4)
		assert.EqualValues(t, 3, previous)
		assert.NoFileExists(t, c.a.files.Path("vol.0"))

		require.NoError(t, c.MoveVolumes(t.Context(), false, "vol"))
		c.release(c.a, "m1")
		assert.EqualValues(t, 4, c.swap(c.b, "vol", "m2", 5))
		synctest.Wait()
		assert.Empty(t, c.ceph.names())
		assert.Empty(t, c.named())
	})
}
