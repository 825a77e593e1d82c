package replica

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/tablestore"
)

func TestView_FlippedByteAnywhere(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		fill(t, n.start().own(), 0, 10)
		n.stop()
		intact, store := n.disk, n.store
		for _, path := range n.files("") {
			for _, fraction := range []float64{0, 0.01, 0.1, 0.5, 0.7, 0.8, 0.85, 0.9, 0.95, 0.995, 0.9999} {
				n.disk, n.store = intact.CrashClone(vfs.CrashCloneCfg{}), store.clone()
				n.flip(path, fraction)
				n.start()
				elapse(n.tuning.firstScrub + 2*tick)
				requireRows(t, n.own(), 10)
				n.stop()
			}
		}
	})
}

// Pebble takes a damaged record for the end of its manifest. If only the first record is left, it has tables but no
// sequence number, so their rows would hide newer ones.
func TestView_DamagedManifestRevivesNoOldRows(t *testing.T) {
	const rows = 20
	withNode(t, func(t *testing.T, n *node) {
		require.NoError(t, putRow(n.start().own(), 0))
		n.stop()
		// A compacted position is readable at any sequence number, so the damaged view looks complete.
		v, err := n.replica.openView()
		require.NoError(t, err)
		require.NoError(t, v.db.Compact(t.Context(), []byte{0}, []byte{0xff}, false))
		v.close()
		require.NoError(t, set(n.start().own(), testKey(0), []byte("old")))
		n.stop()
		v, err = n.replica.openView() // starts a new manifest
		require.NoError(t, err)
		v.close()

		for _, path := range n.files("MANIFEST") {
			if !strings.Contains(path, "marker") {
				n.flip(path, 0.999)
			}
		}
		db := n.start().own()
		fill(t, db, 0, rows)
		requireRows(t, db, rows)
		require.Equal(t, 1, n.replica.Status().Rebuilds)
	})
}

func TestView_DamageFailsScanAndCheckpoint(t *testing.T) {
	for _, finder := range []string{"scan", "checkpoint"} {
		withNode(t, func(t *testing.T, n *node) {
			n.tuning.firstScrub = 1000 * time.Hour
			db := n.start().own()
			fill(t, db, 0, 25)
			elapse(2 * time.Minute)
			for _, path := range n.files(".sst") {
				n.flip(path, 0.6)
			}
			if finder == "scan" {
				err := db.View(t.Context(), tablestore.Committed, hasRows(t, 25))
				require.ErrorIs(t, err, tablestore.ErrUnavailable)
			}
			elapse(n.tuning.checkpointAge)
			require.Equal(t, 1, n.replica.Status().Rebuilds, finder)
			require.Zero(t, n.replica.Status().Checkpointed)
			requireRows(t, n.own(), 25)
		})
	}
}

func TestView_BehindTrim(t *testing.T) {
	for rows, rebuilds := range map[int]int{80: 0, 400: 1} {
		withNode(t, func(t *testing.T, n *node) {
			fill(t, n.start().own(), 0, 5)
			n.stop()
			fill(t, newNode(t, n.store).start().own(), 5, rows)
			elapse(time.Minute)
			require.Greater(t, n.store.clone().trimmed, n.replica.Status().Applied)
			requireRows(t, n.start().own(), rows)
			require.Equal(t, rebuilds, n.replica.Status().Rebuilds)
		})
	}
}

func TestView_OtherHistory(t *testing.T) {
	// The new history is shorter than the view's, as long, longer, or archived.
	for _, rows := range []int{0, 1, 2, 80} {
		withNode(t, func(t *testing.T, n *node) {
			require.NoError(t, putRow(n.start().own(), 999))
			n.stop()
			n.store = newMemStore()
			fill(t, newNode(t, n.store).start().own(), 0, rows)
			requireRows(t, n.start().own(), rows)
		})
	}
}

func TestView_MissingBlobsNeverStartEmpty(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		db := n.start().own()
		fill(t, db, 0, 200)
		stateOnly := n.store.clone()
		clear(stateOnly.blobs)
		fill(t, db, 200, 210)
		n.stop()
		n.store = stateOnly
		n.start()
		elapse(time.Minute)
		require.Contains(t, n.problems(), errNoBlob.Error())
		require.ErrorIs(t, n.replica.Own(t.Context(), nil), tablestore.ErrUnavailable)
		require.NotEmpty(t, n.files(".sst"), "the view may be the last copy")
	})
}

func TestView_KeptWhenItsLogIsLost(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		db := n.start().own()
		fill(t, db, 0, 200)
		backup := n.store.clone()
		fill(t, db, 200, 210)
		restartWith := func(store *memStore, rows int) []string {
			n.stop()
			n.store = store
			requireRows(t, n.start().own(), rows)
			names, err := n.disk.List(testDir)
			require.NoError(t, err)
			return slices.DeleteFunc(names, func(name string) bool { return !strings.Contains(name, "orphaned") })
		}
		require.Empty(t, restartWith(backup, 200), "a restore keeps nothing")
		kept := restartWith(newMemStore(), 0)
		require.Len(t, kept, 1)

		n.stop()
		require.NoError(t, n.disk.RemoveAll(testViewDir))
		require.NoError(t, n.disk.Rename(testDir+"/"+kept[0], testViewDir))
		clear(backup.blobs)
		require.Empty(t, restartWith(backup, 200))
	})
}

func TestView_UntouchedWhileEmptyLogIsRejected(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		fill(t, n.start().own(), 0, 10)
		n.stop()
		n.store = newMemStore()
		n.emptyErr = errInjected
		n.start()
		elapse(time.Minute)
		require.ErrorIs(t, n.replica.Own(t.Context(), nil), tablestore.ErrUnavailable)
		require.Contains(t, n.problems(), errInjected.Error())
		require.Zero(t, n.store.end())
		require.NotEmpty(t, n.files(".sst"))
	})
}
