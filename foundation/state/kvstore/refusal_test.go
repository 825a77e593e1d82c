package kvstore_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// refusedWhileBehind resets a replicated stream to its start, under a process that has seen more of it.
func refusedWhileBehind(t *testing.T, c *testkit.Cluster) {
	const name = "behind"
	const writes = 5
	conn, js := c.Connect(t, 0)
	open := func() *kvstore.Bucket { return kvstore.Open(js, name, kvstore.WithSize(size(t, 3))) }
	write := func(b *kvstore.Bucket, key string) {
		for range writes {
			testkit.Must(b.Put(t.Context(), key, []byte("v")))(t)
		}
	}
	bucket := open()
	write(bucket, "lost")
	require.Empty(t, bucket.Refused())

	config := streamConfig(t, js, name)
	require.NoError(t, js.DeleteStream(t.Context(), config.Name))
	testkit.Must(js.CreateStream(t.Context(), config))(t)
	require.NoError(t, conn.ForceReconnect()) // as after a restart of the servers
	testkit.Eventually(t, 15*time.Second, func() (bool, string) {
		_, err := bucket.Sequence(t.Context())
		return errors.Is(err, kvsync.ErrStoreRegressed), fmt.Sprint(err)
	})
	require.Contains(t, bucket.Refused(), "was already seen")

	write(open(), "later")
	testkit.Eventually(t, 15*time.Second, func() (bool, string) {
		reason := bucket.Refused()
		return reason == "", reason
	})
}
