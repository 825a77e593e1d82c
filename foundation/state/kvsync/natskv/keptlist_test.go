package natskv_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// Another node may be the one that lets the delete markers of a bucket go, when this one has opened it already.
func TestAKeptListIsReadAnewWhenMarkersMayHaveGone(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := newStore(t, js, "b", 1)
		for _, key := range []string{"a.gone", "a.stays"} {
			_, err := s.Put(t.Context(), key, nil)
			require.NoError(t, err)
		}
		listed := func() (keys []string) {
			for e, err := range s.List(t.Context(), "a.") {
				require.NoError(t, err)
				keys = append(keys, e.Key)
			}
			return keys
		}
		require.Equal(t, []string{"a.gone", "a.stays"}, listed())

		stream, err := js.Stream(t.Context(), natskv.StreamName("b"))
		require.NoError(t, err)
		cfg := stream.CachedInfo().Config
		cfg.AllowMsgTTL = true
		_, err = js.UpdateStream(t.Context(), cfg)
		require.NoError(t, err)
		testkit.DeleteWithTTL(t, js, "b", "a.gone", natskv.MarkerLife)
		time.Sleep(natskv.MarkerLife + time.Minute)
		require.Equal(t, []string{"a.stays"}, listed())
	})
}

func TestList_RequestsDoNotGrowWithMarkers(t *testing.T) {
	srv, _, js := testkit.StartTestJetStream(t)
	writer := newStore(t, js, "b", 1)
	conn := testkit.Connect(t, srv)
	reader, err := natskv.Open(t.Context(), testkit.NewJetStream(t, conn), "b")
	require.NoError(t, err)
	// traffic counts the messages of three kinds of list after one change.
	traffic := func() uint64 {
		_, err := writer.Put(t.Context(), "k.live", nil)
		require.NoError(t, err)
		before := conn.Stats()
		for _, prefix := range []string{"k.", ""} {
			for e, err := range reader.List(t.Context(), prefix) {
				require.NoError(t, err)
				require.Equal(t, "k.live", e.Key)
			}
		}
		heads, err := reader.Heads(t.Context(), "k.")
		require.NoError(t, err)
		require.Len(t, heads, 1)
		after := conn.Stats()
		return after.InMsgs - before.InMsgs + after.OutMsgs - before.OutMsgs
	}
	traffic()
	without := traffic()
	for i := range 500 {
		_, err := writer.Delete(t.Context(), fmt.Sprintf("k.%01000d", i))
		require.NoError(t, err)
	}
	traffic() // reads each marker once
	// A busy machine can make the store repeat a request, and a watch that has ended may still deliver a heartbeat.
	require.LessOrEqual(t, min(traffic(), traffic(), traffic()), without)
}

// A catch-up switches to a scan after some changes. The scan must also end when those were all of them.
func TestList_CatchUpDoesNotWaitForFurtherChanges(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := newStore(t, js, "b", 1)
		keys := 0
		for changes := 1; changes <= 20; changes++ {
			for range changes {
				keys++
				_, err := s.Put(t.Context(), fmt.Sprint("k.", keys), nil)
				require.NoError(t, err)
			}
			began := time.Now()
			heads, err := s.Heads(t.Context(), "k.")
			require.NoError(t, err)
			require.Len(t, heads, keys)
			require.Less(t, time.Since(began), time.Second, "virtual time, after %d changes", changes)
		}
	})
}

// Lists that catch up one change at a time, or through a scan, have exactly what was written.
func TestList_CatchesUpWithRandomChanges(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	writer := newStore(t, js, "b", 1)
	reader, err := natskv.Open(t.Context(), js, "b")
	require.NoError(t, err)
	random := rand.New(rand.NewPCG(1, 2))
	want := map[string]string{}
	for round := range 60 {
		for change := range []int{0, 1, 5, 60}[random.IntN(4)] {
			key, value := fmt.Sprint("k.", random.IntN(200)), fmt.Sprint(round, change)
			if random.IntN(2) == 0 {
				_, err = writer.Put(t.Context(), key, []byte(value))
				want[key] = value
			} else {
				_, err = writer.Delete(t.Context(), key)
				delete(want, key)
			}
			require.NoError(t, err)
		}
		_, err = writer.Put(t.Context(), "_reserved", nil)
		require.NoError(t, err)
		prefix := []string{"k.", ""}[random.IntN(2)]
		var keys []string
		if random.IntN(2) == 0 {
			heads, err := reader.Heads(t.Context(), prefix)
			require.NoError(t, err)
			for _, e := range heads {
				require.Nil(t, e.Value)
				keys = append(keys, e.Key)
			}
		} else {
			for e, err := range reader.List(t.Context(), prefix) {
				require.NoError(t, err)
				require.Equal(t, want[e.Key], string(e.Value))
				keys = append(keys, e.Key)
			}
		}
		require.Equal(t, slices.Sorted(maps.Keys(want)), keys, "round %d", round)
	}
}
