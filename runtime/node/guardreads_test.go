package node

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

func TestGuardReads_DamagedRecordIsNotMissing(t *testing.T) {
	data := open(t, t.TempDir(), RoleNATS)
	srv := startNATS(t, data, "127.0.0.1:0")
	conn := connect(t, srv)
	bucket := kvstore.Open(conn.JetStream(), "things")
	for _, name := range []string{"damaged", "intact"} {
		_, err := bucket.Put(t.Context(), "a."+name, []byte("value is "+name))
		require.NoError(t, err)
	}
	conn.Close()
	srv.Stop()
	files, err := filepath.Glob(data.Path("nats", "jetstream", "$G", "streams", "KV_things", "msgs", "*.blk"))
	require.NoError(t, err)
	for _, file := range files {
		content, err := os.ReadFile(file)
		require.NoError(t, err)
		content = bytes.ReplaceAll(content, []byte("is damaged"), []byte("is Damaged"))
		require.NoError(t, os.WriteFile(file, content, 0o600))
	}

	// Without PrepareStore, the server is where it would be after damage to a block that it has not cached.
	js := connect(t, startNATS(t, data, "127.0.0.1:0")).JetStream()
	bucket = kvstore.Open(GuardReads(js), "things")
	_, err = bucket.Get(t.Context(), "a.damaged")
	require.ErrorIs(t, err, kvsync.ErrUnavailable)
	require.NotErrorIs(t, err, kvstore.ErrNotFound)

	var listErr error
	for _, err := range bucket.List(t.Context(), "a.") {
		listErr = err
	}
	assert.ErrorIs(t, listErr, kvsync.ErrUnavailable, "a list does not leave it out")
	_, err = bucket.Get(t.Context(), "a.intact")
	assert.NoError(t, err)
	_, err = bucket.Get(t.Context(), "a.absent")
	assert.ErrorIs(t, err, kvstore.ErrNotFound)
}
