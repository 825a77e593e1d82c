package natskv

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
)

// What is deleted while a first copy is under way is told, however long the copy takes.
func TestAFirstCopyMayTakeLongerThanMarkersLast(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		const keys = 100
		_, _, js := testkit.StartTestJetStream(t)
		s := openThenAllowTTL(t, js)
		for i := range keys {
			_, err := s.Put(t.Context(), fmt.Sprint("k.", i), make([]byte, 64<<10))
			require.NoError(t, err)
		}
		ctx, cancel := context.WithCancelCause(t.Context())
		defer cancel(nil)
		changes := make(chan Change)
		w, err := s.startWatch(ctx, "", watchOptions{}, func(c Change) bool {
			select {
			case changes <- c:
				return true
			case <-ctx.Done():
				return false
			}
		})
		require.NoError(t, err)
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			w.run(ctx, cancel)
		}()

		have, last := map[string]bool{}, uint64(0)
		for ready, told := false, false; !ready || !told; {
			select {
			case c := <-changes:
				if c.Ready {
					ready = true
					continue
				}
				require.Greater(t, c.Rev, last)
				last, have[c.Key] = c.Rev, !c.Deleted
				told = told || c.Deleted && c.Key == "k.0"
			case <-ended:
				require.FailNow(t, "the watch failed", "%v", context.Cause(ctx))
			case <-time.After(time.Hour):
				require.FailNow(t, "the deleted key was never told")
			}
			if len(have) == 10 { // the others have not been sent yet
				for _, key := range []string{"k.0", "k.99"} {
					testkit.DeleteWithTTL(t, js, "b", key, MarkerLife)
				}
			}
			time.Sleep(time.Minute)
		}
		require.False(t, have["k.0"])
		require.True(t, have["k.98"])
	})
}

// A watch may break for two reasons at once, while it ends for a third one.
func TestAWatchThatIsBrokenAlreadyEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // which fails when nothing goes on
		w := &watch{broken: make(chan error, 1)}
		w.breaks(errBehind)
		w.take(&nats.Msg{Reply: "no place"})
		require.True(t, w.over)
		require.Equal(t, errBehind, <-w.broken)
	})
}
