package replica

import (
	"bytes"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/tablestore"
)

func TestOwner_ReadsLeaveRoomToDeleteARange(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.tuning.logBytes = 128 << 10
		n.store.blobsDown.Store(true)
		db := n.start().own()
		fill(t, db, 0, 10)
		for range 1000 {
			require.NoError(t, db.View(t.Context(), tablestore.Linearizable, readNothing))
		}
		require.Less(t, n.store.end(), uint64(1000))
		require.NoError(t, deleteRange(db, tablestore.Range{Start: testKey(5)}))
		require.NoError(t, db.View(t.Context(), tablestore.Committed, hasRows(t, 5)))
	})
}

func TestOwner_ManifestDoesNotEnlargeARecord(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.store.largest.Store(int64(n.tuning.recordBytes + recordOverhead))
		o := n.start().own().(*owner)
		require.NoError(t, o.Update(t.Context(), func(tx tablestore.Tx) error {
			o.mu.Lock()
			defer o.mu.Unlock()
			o.open.manifest = append(bytes.Repeat([]byte(" "), n.tuning.recordBytes-2), "{}"...)
			tx.Set(testKey(0), noise(0, 500))
			return nil
		}))
		require.Equal(t, n.store.end(), o.session.position().ManifestAt)
		require.NoError(t, n.readCopy(n.store, hasRows(t, 1)))
	})
}

func TestOwner_StartsWithoutRoom(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		db := n.start().own()
		fill(t, db, 0, 10)
		n.store.capacity.Store(int64(n.store.end()) + 1)
		require.ErrorIs(t, set(db, testKey(10), noise(0, 3*n.tuning.recordBytes)), tablestore.ErrFull)
		n.crash(0) // the log ends with an unfinished batch

		db = n.start().own()
		requireRows(t, db, 10)
		require.ErrorIs(t, putRow(db, 10), tablestore.ErrFull)
		n.store.capacity.Store(0)
		elapse(fullPause)
		fill(t, db, 10, 20)
		require.NoError(t, n.readCopy(n.store, hasRows(t, 20)))
	})
}

func TestOwner_FullLeaderLeavesOutcomeUnknown(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		db := n.start().own()
		fill(t, db, 0, 1)
		elapse(tick)
		n.link.leaderFull.Store(true)
		err := putRow(db, 1)
		require.ErrorIs(t, err, tablestore.ErrUnknownOutcome)
		require.NotErrorIs(t, err, tablestore.ErrFull)
		require.ErrorIs(t, putRow(db, 2), tablestore.ErrFull, "a retry is not sent, and learns the cause")
		requireRows(t, db, 1)

		require.NoError(t, (*n.link.accepted.Load())())
		require.NoError(t, n.readCopy(n.store, hasRows(t, 2)))
	})
}

func TestArchiver_KeepsBlobsOfUnconfirmedManifest(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		o := n.start().own().(*owner)
		a := &archiver{replica: o.replica, owner: o}
		segment, err := putBlob(t.Context(), n.link, o.replica.config.Name, []byte("segment"))
		require.NoError(t, err)

		n.link.leaderFull.Store(true)
		require.Error(t, a.commit(t.Context(), manifest{Segments: []blob{segment}}))
		require.Error(t, a.step(t.Context()))
		require.Contains(t, n.store.clone().blobs, segment.Key)

		n.link.leaderFull.Store(false)
		require.NoError(t, a.step(t.Context()))
		require.NotContains(t, n.store.clone().blobs, segment.Key)
	})
}

func TestArchiver_UploadsUnconfirmedSegmentOnce(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		o := n.start().own().(*owner)
		fill(t, o, 0, 10)
		// A segment is due only for this archiver, so the owner's stays idle.
		eager := &Replica{config: o.replica.config, source: o.replica.source, codec: o.replica.codec}
		eager.tuning.blobBytes = 1 << 10
		a := &archiver{replica: eager, owner: o}

		n.link.leaderFull.Store(true)
		require.ErrorIs(t, a.archive(t.Context()), tablestore.ErrUnknownOutcome)
		require.NoError(t, a.archive(t.Context()))
		require.Equal(t, 1, len(n.store.clone().blobs))
	})
}

func TestArchiver_ResumesAfterUnconfirmedManifest(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.store.blobsDown.Store(true)
		o := n.start().own().(*owner)
		fill(t, o, 0, 60)
		n.link.leaderFull.Store(true)
		n.store.blobsDown.Store(false)
		elapse(time.Minute)
		require.NotNil(t, n.link.accepted.Load(), "a manifest was refused")
		unconfirmed := slices.Collect(maps.Keys(n.store.clone().blobs))
		require.Len(t, unconfirmed, 1)

		n.link.leaderFull.Store(false)
		elapse(time.Minute)
		stored, _, err := o.replica.source.manifest(t.Context())
		require.NoError(t, err)
		require.NotZero(t, stored.Archived)
		require.NotContains(t, n.store.clone().blobs, unconfirmed[0])
		require.NoError(t, n.readCopy(n.store, hasRows(t, 60)))
	})
}

func TestOwner_DeposedWithoutRoomReturnsNothingStale(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		db := n.start().own()
		requireRows(t, db, 0)
		n.link.deaf.Store(true)
		fill(t, newNode(t, n.store).start().own(), 0, 1)
		n.store.capacity.Store(1)
		require.ErrorIs(t, db.View(t.Context(), tablestore.Linearizable, readNothing), tablestore.ErrUnavailable)
	})
}

func TestOwner_DeletionUsesTheReserve(t *testing.T) {
	for _, restart := range []bool{false, true} {
		withNode(t, func(t *testing.T, n *node) {
			db := n.start().own()
			fill(t, db, 0, 60)
			elapse(2 * tick)
			n.store.capacity.Store(int64(len(n.store.clone().records)))
			require.ErrorIs(t, putRow(db, 60), tablestore.ErrFull)
			if restart {
				n.crash(0)
				db = n.start().own()
			}
			require.NoError(t, deleteRange(db, tablestore.Range{Start: testKey(5)}))
			require.NoError(t, n.readCopy(n.store, hasRows(t, 5)))
		})
	}
}
