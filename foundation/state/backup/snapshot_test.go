package backup

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// The bucket is larger than what the server sends ahead, so it has not reached the last keys when they change.
func TestSnapshot_KeepsKeysThatChangeMeanwhile(t *testing.T) {
	ctx := t.Context()
	_, _, from := testkit.StartTestJetStream(t)
	_, _, to := testkit.StartTestJetStream(t)
	bucket := kvstore.Open(from, "records")
	filler := make([]byte, 512<<10)
	for i := range 64 {
		_, _ = rand.Read(filler)
		_, err := bucket.Put(ctx, fmt.Sprint("filler.", i), filler)
		require.NoError(t, err)
	}
	write := func(value string) {
		var writes []kvstore.Write
		for i := range 40 {
			writes = append(writes, kvstore.Write{Key: fmt.Sprint("key.", i), Value: []byte(value)})
		}
		_, err := bucket.Batch(ctx, writes)
		require.NoError(t, err)
	}
	write("old")

	snapshot, err := TakeSnapshot(ctx, from, kvstore.BucketStream("records"))
	require.NoError(t, err)
	defer snapshot.Close()
	write("overwritten")
	write("new")
	require.NoError(t, bucket.Delete(ctx, "filler.0"))
	content, err := io.ReadAll(snapshot)
	require.NoError(t, err)
	require.NoError(t, RestoreSnapshot(ctx, to, snapshot.StreamSnapshot, 1, bytes.NewReader(content)))

	restored := kvstore.Open(to, "records")
	for i := range 40 {
		want, err := bucket.Get(ctx, fmt.Sprint("key.", i))
		require.NoError(t, err)
		got, err := restored.Get(ctx, want.Key)
		require.NoError(t, err)
		assert.Equal(t, want, got)
	}
	_, err = restored.Get(ctx, "filler.0")
	require.ErrorIs(t, err, kvstore.ErrNotFound)
	_, err = restored.Put(ctx, "key.0", []byte("later"))
	require.NoError(t, err)
}
