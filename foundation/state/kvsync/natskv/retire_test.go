package natskv

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// openThenAllowTTL opens a store, and then allows TTLs in its stream as another process would.
func openThenAllowTTL(t *testing.T, js jetstream.JetStream) *Store {
	cfg := StreamConfig("b", 1)
	_, err := js.CreateStream(t.Context(), cfg)
	require.NoError(t, err)
	s, err := Open(t.Context(), js, "b")
	require.NoError(t, err)
	cfg.AllowMsgTTL = true
	_, err = js.UpdateStream(t.Context(), cfg)
	require.NoError(t, err)
	return s
}

// The watch has received the first entries, which are then moved, and so are some that it has not come to. A count of
// messages would reach the number of keys before those have arrived.
func TestFollow_ReadyWaitsForMovedEntries(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		const keys = 300
		_, _, js := testkit.StartTestJetStream(t)
		s := openThenAllowTTL(t, js)
		for i := range keys {
			_, err := s.Put(t.Context(), fmt.Sprint("k.", i), make([]byte, 32<<10))
			require.NoError(t, err)
		}
		time.Sleep(2 * time.Second)
		ctx, cancel := context.WithCancelCause(t.Context())
		defer cancel(nil)
		changes := make(chan Change)
		w, err := s.startWatch(ctx, "", watchOptions{confirmReady: true}, func(c Change) bool {
			select {
			case changes <- c:
				return true
			case <-ctx.Done():
				return false
			}
		})
		require.NoError(t, err)
		go w.run(ctx, cancel)
		have := map[string]bool{(<-changes).Key: true}
		require.NoError(t, s.RetireMarkers(t.Context(), time.Second, func(Retired) {}))
		for c := <-changes; !c.Ready; c = <-changes {
			have[c.Key] = true
		}
		require.Len(t, have, keys)
	})
}

// A crash brings retired markers back, with lower revisions than those of their expired replacements.
func TestGet_OlderMarkerThanSeen(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	s := openThenAllowTTL(t, js)
	rev, err := s.Delete(t.Context(), "k")
	require.NoError(t, err)
	s.revs.see("k", known{rev: rev + 1, deleted: true})
	_, err = s.Get(t.Context(), "k")
	require.ErrorIs(t, err, kvsync.ErrNotFound)

	s.revs.see("k", known{rev: rev + 1})
	_, err = s.Get(t.Context(), "k")
	require.ErrorIs(t, err, kvsync.ErrUnavailable, "a later value was seen")
}

// This is how a list is read when the server takes too long to name its keys.
func TestReplayListing(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	s := openThenAllowTTL(t, js)
	var want []string
	for i := range 2 * manyChanges {
		key := fmt.Sprintf("k.%03d", i)
		_, err := s.Put(t.Context(), key, nil)
		require.NoError(t, err)
		if i%50 == 0 {
			want = append(want, key)
			continue
		}
		_, err = s.Delete(t.Context(), key)
		require.NoError(t, err)
	}
	_, err := s.Put(t.Context(), "other", nil)
	require.NoError(t, err)
	l := s.replayListing(t.Context(), "k.")
	require.NotNil(t, l)
	var got []string
	for _, it := range l.items {
		got = append(got, it.Key)
	}
	require.Equal(t, want, got)
}
