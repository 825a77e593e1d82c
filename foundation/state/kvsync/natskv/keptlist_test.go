package natskv_test

import (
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
