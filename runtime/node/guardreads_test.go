package node

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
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

// When a retired marker expires, the stream's last sequence has no message. That must not look like damage.
func TestGuardReads_FollowAfterLastMarkerExpired(t *testing.T) {
	js := connect(t, startNATS(t, open(t, t.TempDir(), RoleNATS), "127.0.0.1:0")).JetStream()
	bucket := kvstore.Open(GuardReads(js), "things")
	for _, key := range []string{"a.live", "a.deleted"} {
		_, err := bucket.Put(t.Context(), key, []byte("value"))
		require.NoError(t, err)
	}
	require.NoError(t, bucket.Delete(t.Context(), "a.deleted"))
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
			require.Equal(t, []string{"a.live"}, live)
			return
		}
		live = append(live, c.Key)
	}
	t.Fatal("the watch broke before it was ready")
}
