package backup

import (
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/objects"
	"github.com/mulgadc/spinifex/runtime/tables"
)

func TestBackup_NewAndLostLogs(t *testing.T) {
	for name, take := range map[string]func(*testing.T, backupLab) (streams, missing []string){
		"file": func(t *testing.T, l backupLab) (streams, missing []string) {
			path := filepath.Join(t.TempDir(), "backup")
			result, err := Backup(t.Context(), l.cfg, l.conn, "", path, func(stream string, _ int64, _, _ int) {
				l.progress(stream)
				streams = append(streams, stream)
			})
			require.NoError(t, err)
			return streams, result.Missing
		},
		"complete": func(t *testing.T, l backupLab) (streams, missing []string) {
			created := l.backUpState(t)
			cfg := newNodeConfig(t, "n1")
			l.restore(t, cfg, l.cfg.KeyFile())
			dirs, err := filepath.Glob(filepath.Join(cfg.Node.DataDir, "nats/jetstream/*/streams/*"))
			require.NoError(t, err)
			for _, dir := range dirs {
				streams = append(streams, filepath.Base(dir))
			}
			return streams, created.Missing
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newBackupLab(t)
			js := l.conn.JetStream()
			_, err := kvstore.Open(js, objects.Bucket).Put(t.Context(), "tablelog.dynamodb-2", []byte(`{"used":true}`))
			require.NoError(t, err)
			size, err := clustersize.Declare(1)
			require.NoError(t, err)
			require.NoError(t, kvstore.NewLogs(js, size, tables.DynamoDB, -1).Create(t.Context(), "2"))
			createLog := sync.OnceFunc(func() {
				require.NoError(t, kvstore.NewLogs(js, size, tables.DynamoDB, -1).Create(t.Context(), "1"))
				require.NoError(t, kvstore.NewLogs(js, size, "sqs", -1).Create(t.Context(), "3"))
			})
			l.progress = func(string) { createLog() }
			streams, missing := take(t, l)
			assert.Contains(t, streams, "spinifex-log-dynamodb-1")
			assert.Contains(t, streams, "spinifex-log-sqs-3")
			assert.NotContains(t, streams, "spinifex-log-dynamodb-2")
			assert.Equal(t, []string{"the tables of log dynamodb-2: its stream is lost"}, missing)
		})
	}
}

func TestBackup_LogsChangeDuringEachAttempt(t *testing.T) {
	l := newBackupLab(t)
	size, err := clustersize.Declare(1)
	require.NoError(t, err)
	logs := kvstore.NewLogs(l.conn.JetStream(), size, "eks", -1)
	current := 0
	require.NoError(t, logs.Create(t.Context(), "0"))
	backUp := func(replacements int) (BackupResult, error) {
		path := filepath.Join(t.TempDir(), "backup")
		return Backup(t.Context(), l.cfg, l.conn, "", path, func(_ string, _ int64, done, all int) {
			if done < all || replacements == 0 {
				return
			}
			require.NoError(t, logs.Delete(t.Context(), strconv.Itoa(current)))
			current++
			replacements--
			require.NoError(t, logs.Create(t.Context(), strconv.Itoa(current)))
		})
	}
	result, err := backUp(1)
	require.NoError(t, err)
	assert.Contains(t, result.Streams, "spinifex-log-eks-1")
	assert.NotContains(t, result.Streams, "spinifex-log-eks-0")

	_, err = backUp(listAttempts)
	assert.ErrorContains(t, err, "run the backup again")
}
