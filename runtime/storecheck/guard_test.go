package storecheck

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
)

// When a retired marker expires, the stream's last sequence has no message. That must not look like damage.
func TestGuardReads_FollowAfterLastMarkerExpired(t *testing.T) {
	f := &fixture{Store: Store{Dir: t.TempDir()}, t: t}
	bucket := f.start()
	for i := range 2 {
		_, err := bucket.Put(t.Context(), key(i), value(i))
		require.NoError(t, err)
	}
	require.NoError(t, bucket.Delete(t.Context(), key(1)))
	withMarker, _, err := bucket.Size(t.Context())
	require.NoError(t, err)
	retired := 0
	require.Eventually(t, func() bool {
		if retired == 0 {
			_ = bucket.RetireMarkers(t.Context(), time.Second, func(r natskv.Retired) { retired += r.Markers })
		}
		messages, _, err := bucket.Size(t.Context())
		return err == nil && messages < withMarker
	}, time.Minute, 100*time.Millisecond)

	changes, err := bucket.Follow(t.Context(), "")
	require.NoError(t, err)
	var live []string
	for c := range changes {
		if c.Ready {
			require.Equal(t, []string{key(0)}, live)
			return
		}
		live = append(live, c.Key)
	}
	t.Fatal("the watch broke before it was ready")
}
