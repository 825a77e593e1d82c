package markers_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/lifecycle/election"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/markers"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }

const life = 3 * time.Second

type recorder struct {
	mu       sync.Mutex
	messages map[string]uint64
	retired  int
}

func (r *recorder) Size(bucket string, messages uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.messages[bucket] = messages
}

func (r *recorder) Retired(_ string, markers, _ int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.retired += markers
}

// expect lets the loop work, and compares the sizes that it then reports.
func (r *recorder) expect(t *testing.T, retired int, messages map[string]uint64) {
	t.Helper()
	time.Sleep(4 * life)
	r.mu.Lock()
	defer r.mu.Unlock()
	require.Equal(t, messages, r.messages)
	require.Equal(t, retired, r.retired)
}

func fill(t *testing.T, b *kvstore.Bucket, prefix string, keys int, deleted bool) {
	var writes []kvstore.Write
	for i := range keys {
		writes = append(writes, kvstore.Write{Key: fmt.Sprint(prefix, i), Delete: deleted})
		if len(writes) == kvstore.MaxWrites || i == keys-1 {
			_, err := b.Batch(t.Context(), writes)
			require.NoError(t, err)
			writes = nil
		}
	}
}

func TestRun_WalksOnlyWhenEnabledAndDue(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		const many = markers.Threshold + 1
		_, _, js := testkit.StartTestJetStream(t)
		due, few, large := kvstore.Open(js, "due"), kvstore.Open(js, "few"), kvstore.Open(js, "large")
		kept := kvstore.Open(js, "kept")
		fill(t, due, "live.", 5, false)
		fill(t, few, "live.", 5, false)
		fill(t, few, "gone.", markers.Threshold, true)
		fill(t, large, "live.", many+1, false)
		for _, b := range []*kvstore.Bucket{due, large, kept} {
			fill(t, b, "gone.", many, true)
		}

		var enabled atomic.Bool
		rec := &recorder{messages: map[string]uint64{}}
		ctx, cancel := context.WithCancel(t.Context())
		var loop sync.WaitGroup
		defer loop.Wait()
		defer cancel()
		loop.Go(func() {
			_ = markers.Run(ctx, markers.Options{ // it ends with ctx
				Lease:  election.NewLeaderLease(kvstore.OpenSyncBucket(js), markers.LeaseKey, "n1/daemon"),
				Retire: []*kvstore.Bucket{due, few, large, kvstore.Open(js, "absent")}, Keep: []*kvstore.Bucket{kept},
				Enabled: enabled.Load, Life: life, Recorder: rec, Log: slog.New(slog.DiscardHandler),
			})
		})
		want := map[string]uint64{
			"due": 5 + many, "few": 5 + markers.Threshold, "large": 2*many + 1, "kept": many, "absent": 0,
		}
		rec.expect(t, 0, want)
		require.False(t, allowsTTL(t, js, "due"), "nothing changes before the gate opens")

		enabled.Store(true)
		want["due"] = 5 + 1 // and the fence
		rec.expect(t, many, want)

		fill(t, large, "live.", 1, true) // now its markers outnumber its live keys
		want["large"] = many + 2         // the fence, and that marker, which is too young
		rec.expect(t, 2*many, want)

		exists, err := kvstore.Exists(t.Context(), js, "absent")
		require.NoError(t, err)
		require.False(t, exists)
	})
}

func allowsTTL(t *testing.T, js jetstream.JetStream, bucket string) bool {
	stream, err := js.Stream(t.Context(), kvstore.BucketStream(bucket))
	require.NoError(t, err)
	return stream.CachedInfo().Config.AllowMsgTTL
}
