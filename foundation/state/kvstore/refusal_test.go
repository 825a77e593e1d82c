package kvstore_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// lostWrites is how many writes loseWrites removes.
const lostWrites = 5

func writeKey(t *testing.T, b *kvstore.Bucket, key string) {
	for range lostWrites {
		testkit.Must(b.Put(t.Context(), key, []byte("v")))(t)
	}
}

// loseWrites resets a new bucket's stream to its start, and waits until the bucket has rejected a read for that.
func loseWrites(t *testing.T, js jetstream.JetStream, b *kvstore.Bucket) {
	writeKey(t, b, "lost")
	testkit.Must(b.Get(t.Context(), "lost"))(t)
	config := streamConfig(t, js, b.Name())
	require.NoError(t, js.DeleteStream(t.Context(), config.Name))
	testkit.Must(js.CreateStream(t.Context(), config))(t)
	testkit.Eventually(t, 15*time.Second, func() (bool, string) {
		_, err := b.Get(t.Context(), "lost")
		return errors.Is(err, kvsync.ErrStoreRegressed), fmt.Sprint(err)
	})
}

func awaitRefusal(t *testing.T, b *kvstore.Bucket, want bool) {
	t.Helper()
	testkit.Eventually(t, 15*time.Second, func() (bool, string) {
		reason := b.Refused()
		return strings.Contains(reason, "was already seen") == want, reason
	})
}

func refusedWhileBehind(t *testing.T, c *testkit.Cluster) {
	_, js := c.Connect(t, 0)
	open := func() *kvstore.Bucket { return kvstore.Open(js, "behind", kvstore.WithSize(size(t, 3))) }
	bucket := open()
	loseWrites(t, js, bucket)
	awaitRefusal(t, bucket, true)

	writeKey(t, open(), "later")
	awaitRefusal(t, bucket, false)
}

func notRefusedAfterCatchingUp(t *testing.T, c *testkit.Cluster) {
	_, js := c.Connect(t, 0)
	open := func() *kvstore.Bucket { return kvstore.Open(js, "caught-up", kvstore.WithSize(size(t, 3))) }
	bucket := open()
	loseWrites(t, js, bucket)

	writeKey(t, open(), "later")
	require.Empty(t, bucket.Refused(), "an unconfirmed loss must not lead to a rebuild")
}

func notRefusedAfterRebuild(t *testing.T, c *testkit.Cluster) {
	three := kvstore.WithSize(size(t, 3))
	lockConn, lockJS := c.Connect(t, 1)
	locks := kvstore.Open(lockJS, "own-locks", three) // the other tests still need the real lock bucket
	writeKey(t, locks, "lock")
	_, js := c.Connect(t, 0)
	bucket := kvstore.Open(js, "accepted", three, kvstore.WithLocks(locks))
	loseWrites(t, js, bucket)
	awaitRefusal(t, bucket, true)

	before, _ := locks.Seen()
	testkit.Must(kvstore.DeleteBucketIfExists(t.Context(), js, locks.Name()))(t)
	writeKey(t, kvstore.Open(js, locks.Name(), three), "lock")
	require.NoError(t, lockConn.ForceReconnect())
	testkit.Eventually(t, 15*time.Second, func() (bool, string) {
		_, err := locks.Sequence(t.Context())
		after, _ := locks.Seen()
		return after.Created.After(before.Created), fmt.Sprint(err)
	})

	testkit.Must(bucket.Sequence(t.Context()))(t)
	require.Empty(t, bucket.Refused())
	_, err := bucket.Get(t.Context(), "lost")
	require.ErrorIs(t, err, kvstore.ErrNotFound)
}
