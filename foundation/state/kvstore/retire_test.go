package kvstore_test

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// life is how long retired markers stay in these tests. Even in virtual time a server is busy with its timers.
const life = 3 * time.Second

func mustPut(t *testing.T, b *kvstore.Bucket, key string, value []byte) uint64 {
	t.Helper()
	rev, err := b.Put(t.Context(), key, value)
	require.NoError(t, err)
	return rev
}

// retire lets all messages become old enough, walks the bucket, and returns the number of retired markers.
func retire(t *testing.T, b *kvstore.Bucket) (markers int) {
	t.Helper()
	time.Sleep(2 * life)
	require.NoError(t, b.RetireMarkers(t.Context(), life, func(batch natskv.Retired) { markers += batch.Markers }))
	return markers
}

// afterCrash starts a server on a copy of the files of a running one, which is what SIGKILL leaves.
func afterCrash(t *testing.T, srv *server.Server) jetstream.JetStream {
	t.Helper()
	dir := t.TempDir()
	testkit.CopyStore(t, filepath.Join(dir, server.JetStreamStoreDir), srv.StoreDir())
	srv = testkit.StartTestServer(t, &server.Options{DontListen: true, JetStream: true, StoreDir: dir})
	return testkit.NewJetStream(t, testkit.Connect(t, srv))
}

// fillWithOldKeys deletes keys whose values are in an early block of the server, among live data ("old"), and keys
// whose values are beside their markers ("new"). Blocks hold 4 MiB, and those of the markers have no live data.
func fillWithOldKeys(t *testing.T, b *kvstore.Bucket) (deleted []string) {
	large := make([]byte, 256<<10)
	overwrite := func() {
		for range 20 {
			mustPut(t, b, "live.overwritten", large)
		}
	}
	_, err := b.Barrier(t.Context()) // a reserved key keeps a block like any other
	require.NoError(t, err)
	for i := range 20 {
		for j := range 3 {
			deleted = append(deleted, fmt.Sprint("old.", i, "-", j))
			mustPut(t, b, deleted[len(deleted)-1], []byte("old"))
		}
		mustPut(t, b, fmt.Sprint("live.", i), large)
	}
	overwrite()
	for i := range 150 {
		deleted = append(deleted, fmt.Sprint("new.", i))
		mustPut(t, b, deleted[len(deleted)-1], []byte("new"))
	}
	for _, key := range deleted {
		require.NoError(t, b.Delete(t.Context(), key))
	}
	overwrite()
	return deleted
}

func TestRetireMarkers_CrashBringsNoKeyBack(t *testing.T) {
	cases := map[string]struct {
		retire   func(t *testing.T, js jetstream.JetStream, b *kvstore.Bucket, deleted []string)
		comeBack bool
	}{
		"whole walk": {retire: func(t *testing.T, js jetstream.JetStream, b *kvstore.Bucket, deleted []string) {
			require.Equal(t, len(deleted), retire(t, b))
			time.Sleep(2 * life)
			require.Equal(t, 22, messages(t, js, b.Name()), "the live keys and the barrier")
		}},
		"interrupted walk": {retire: func(t *testing.T, _ jetstream.JetStream, b *kvstore.Bucket, deleted []string) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			time.Sleep(2 * life)
			err := b.RetireMarkers(ctx, life, func(batch natskv.Retired) {
				if batch.Markers > 0 {
					cancel()
				}
			})
			require.ErrorIs(t, err, context.Canceled)
		}},
		// This one shows that the layout exposes the server's fault. If it fails, NATS may have fixed that.
		"control: second marker without moving values": {
			comeBack: true,
			retire: func(t *testing.T, js jetstream.JetStream, b *kvstore.Bucket, deleted []string) {
				for _, key := range deleted {
					testkit.DeleteWithTTL(t, js, b.Name(), key, life)
				}
			},
		},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				srv, _, js := testkit.StartTestJetStream(t)
				b := expiring(t, js)
				deleted := fillWithOldKeys(t, b)
				c.retire(t, js, b, deleted)
				time.Sleep(2 * life)
				mustPut(t, b, "live.last", nil) // the server's index is now outdated, so it recovers from the messages
				want := listed(t, b, "")
				require.Len(t, want, 22)

				got := listed(t, kvstore.Open(afterCrash(t, srv), b.Name()), "")
				if c.comeBack {
					old := func(key string) bool { return strings.HasPrefix(key, "old.") }
					require.True(t, slices.ContainsFunc(got, old))
				} else {
					require.Equal(t, want, got)
				}
			})
		})
	}
}

func TestRetireMarkers_MovesAreInvisibleToWriters(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, js := testkit.StartTestJetStream(t)
		ctx := t.Context()
		b := kvstore.Open(js, "things")
		before := map[string]kvstore.Entry{}
		for _, key := range []string{"update", "delete", "batch", "fenced", "changed"} {
			mustPut(t, b, key, []byte(key))
			e, err := b.Get(ctx, key)
			require.NoError(t, err)
			before[key] = e
		}
		mustPut(t, b, "changed", []byte("changed"))
		require.NoError(t, b.Delete(ctx, "gone"))
		fence, err := b.Fence(ctx, "lease", kvsync.Token{Holder: "n1", Generation: 1})
		require.NoError(t, err)

		// Another process turns TTLs on and moves everything twice.
		walker := kvstore.Open(testkit.NewJetStream(t, testkit.Connect(t, srv)), "things")
		require.Equal(t, 1, retire(t, walker))
		require.Equal(t, 0, retire(t, walker))

		old := before["update"]
		moved, err := b.Get(ctx, "update")
		require.NoError(t, err)
		require.Greater(t, moved.Rev, old.Rev)
		old.MovedFrom, old.Rev = old.Rev, moved.Rev
		require.Equal(t, old, moved)

		_, err = b.Update(ctx, "update", nil, before["update"].Rev)
		require.NoError(t, err)
		require.NoError(t, b.DeleteAt(ctx, "delete", before["delete"].Rev))
		_, err = b.Batch(ctx, []kvstore.Write{
			{Key: "batch", Expect: new(before["batch"].Rev)}, {Key: "gone", Expect: new(uint64)},
		})
		require.NoError(t, err)
		_, err = fence.Update(ctx, "fenced", nil, before["fenced"].Rev)
		require.NoError(t, err)
		for key, e := range before {
			_, err = b.Update(ctx, key, nil, e.Rev)
			require.ErrorIs(t, err, kvstore.ErrConflict, "%s was written since", key)
		}
	})
}

func TestRetireMarkers_LeavesYoungMessages(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		b := kvstore.Open(js, "things")
		require.NoError(t, b.Delete(t.Context(), "old"))
		time.Sleep(life / 2)
		require.NoError(t, b.Delete(t.Context(), "young"))
		time.Sleep(life)
		var batches []natskv.Retired
		require.NoError(t, b.RetireMarkers(t.Context(), life, func(r natskv.Retired) { batches = append(batches, r) }))
		require.Equal(t, []natskv.Retired{{Markers: 1}}, batches)
		census, err := b.CountMarkers(t.Context())
		require.NoError(t, err)
		require.Equal(t, 1, census.Markers)
	})
}

func TestRetireMarkers_RefusesLocks(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	err := kvstore.OpenSyncBucket(js).RetireMarkers(t.Context(), life, nil)
	require.ErrorIs(t, err, kvstore.ErrUnfit)
}

func TestRetireMarkers_BackupWhileMarkersExpire(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		b := kvstore.Open(js, "things")
		deleted := fillWithOldKeys(t, b)
		require.Equal(t, len(deleted), retire(t, b))
		want, err := b.Heads(t.Context(), "")
		require.NoError(t, err)

		srv, _, restored := testkit.StartTestJetStream(t)
		stream := kvstore.BucketStream("things")
		require.NoError(t, kvstore.CopyStream(t.Context(), js, restored, stream, 1, t.TempDir()))
		time.Sleep(2 * life)
		require.Equal(t, len(want)+1, messages(t, restored, "things"), "the markers expire in the restored stream")
		_, err = kvstore.Open(restored, "things").Barrier(t.Context())
		require.NoError(t, err)
		got, err := kvstore.Open(afterCrash(t, srv), "things").Heads(t.Context(), "")
		require.NoError(t, err)
		require.Len(t, got, len(want))
		for i, e := range got {
			require.Equal(t, want[i].Key, e.Key)
			require.Equal(t, want[i].MovedFrom, e.MovedFrom)
		}
	})
}
