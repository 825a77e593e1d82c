package backup

import (
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/messaging"
	statebackup "github.com/mulgadc/spinifex/foundation/state/backup"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/node"
)

// stallingFile takes 10 seconds for each large write.
type stallingFile struct{ rewindable }

func (f stallingFile) Write(data []byte) (int, error) {
	if len(data) > 16<<10 {
		<-time.After(10 * time.Second)
	}
	return f.rewindable.Write(data)
}

// The bucket is larger than what the server sends ahead.
func TestWriteDespiteStalls(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		bucket := kvstore.Open(js, "large")
		value := make([]byte, 512<<10)
		for i := range 24 {
			rand.Read(value)
			testkit.Must(bucket.Put(t.Context(), fmt.Sprint("key.", i), value))(t)
		}
		file := testkit.Must(os.Create(filepath.Join(t.TempDir(), "backup")))(t)
		defer file.Close()
		attempts, spoolDir := 0, t.TempDir()
		size, err := writeDespiteStalls(stallingFile{file}, spoolDir, func(w io.Writer) (int64, error) {
			attempts++
			header := statebackup.Header{Streams: []string{kvstore.BucketStream("large")}}
			return statebackup.Write(t.Context(), js, w, header, func(string, int64, int, int) {})
		})
		require.NoError(t, err)
		assert.Equal(t, 2, attempts)
		assert.Equal(t, size, testkit.Must(file.Stat())(t).Size())
		testkit.Must(statebackup.Check(io.NewSectionReader(file, 0, size)))(t)
		assert.Empty(t, testkit.Must(os.ReadDir(spoolDir))(t))
	})
}

func TestSpoolFile_LeavesTheReserve(t *testing.T) {
	file := testkit.Must(os.Create(filepath.Join(t.TempDir(), "spool")))(t)
	defer file.Close()
	spool := spoolFile{File: file, reserve: func(size int64) int64 { return size }}
	_, err := spool.Write([]byte("data"))
	require.ErrorContains(t, err, "no room for a local copy")
	assert.Zero(t, testkit.Must(file.Stat())(t).Size())
}

func TestRestore_SyncsTheMarkerFirstAndTheStreamsLast(t *testing.T) {
	cfg := newNodeConfig(t, "n1")
	cfg.Node.SealingKey = filepath.Join(t.TempDir(), "sealing.key")
	sealer := testkit.Must(cfg.KeyFile().LoadOrCreate())(t)
	target := testkit.Must(openRestoreTarget(cfg, slog.New(slog.DiscardHandler)))(t)
	defer target.close()
	var store *messaging.Conn
	var synced [][]string
	syncServer := target.syncServer
	target.syncServer = func(server *node.NATSServer) error {
		synced = append(synced, testkit.Must(kvstore.StreamNames(t.Context(), store.JetStream()))(t))
		return syncServer(server)
	}
	r := restoration{
		RestoreOptions: RestoreOptions{Key: cfg.KeyFile()},
		prepare: func(conn *messaging.Conn, _ clustersize.Size) error {
			store = conn
			return nil
		},
		load: func(conn *messaging.Conn, _ clustersize.Size) error {
			_, err := kvstore.Open(conn.JetStream(), "restored").Put(t.Context(), "key", []byte("value"))
			return err
		},
	}
	require.NoError(t, r.run(t.Context(), cfg, target, sealer))
	marker := kvstore.BucketStream(RestoreBucket)
	require.Len(t, synced, 2)
	assert.Equal(t, []string{marker}, synced[0])
	assert.ElementsMatch(t, []string{marker, kvstore.BucketStream("restored")}, synced[1])
}
