package backup

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/backup/repository"
)

// backupLab is a store with a sealing key and an empty repository.
type backupLab struct {
	cfg  *config.Config
	conn *messaging.Conn
	repo *repository.Repository

	progress func(string)
}

func newBackupLab(t *testing.T) backupLab {
	srv, _, _ := testkit.StartTestJetStream(t)
	conn, err := messaging.Connect(t.Context(), messaging.Options{Name: "n1/daemon", InProcess: srv})
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	cfg := newNodeConfig(t, "n1")
	cfg.Node.SealingKey = filepath.Join(t.TempDir(), "sealing.key")
	sealer, err := cfg.KeyFile().LoadOrCreate()
	require.NoError(t, err)
	repo, err := repository.Init(t.Context(), repository.InDirectory(t.TempDir()), sealer)
	require.NoError(t, err)
	return backupLab{cfg: cfg, conn: conn, repo: repo, progress: func(string) {}}
}

func (l backupLab) put(t *testing.T, volume *machinesapi.Volume) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	stored := records.New(records.Options{
		Bucket: kvstore.Open(l.conn.JetStream(), machinesapi.Bucket),
		Kinds:  machinesapi.Kinds(),
		Log:    slog.New(slog.DiscardHandler),
	})
	running.Go(func() { _ = stored.Run(ctx) })
	_, err := records.Change(ctx, stored, func(tx *records.Tx) (none struct{}, _ error) {
		tx.Put(volume)
		return none, nil
	}, machinesapi.StorageScope)
	require.NoError(t, err)
}

// backUpState writes a backup without snapshots and blobs.
func (l backupLab) backUpState(t *testing.T) repository.Backup {
	ctx := t.Context()
	service, stop := startMachineRecords(ctx, l.conn)
	defer stop()
	run := &backupRun{cfg: l.cfg, conn: l.conn, machines: service}
	run.Progress = l.progress
	writer, err := l.repo.NewBackup(ctx)
	require.NoError(t, err)
	defer writer.Close(ctx)
	header, err := run.copyState(ctx, writer)
	require.NoError(t, err)
	created, err := writer.Commit(ctx, repository.Backup{Created: header.Created, SealingKey: header.SealingKey})
	require.NoError(t, err)
	return created
}

func (l backupLab) restore(t *testing.T, cfg *config.Config, key *seal.File) Restored {
	opts := CompleteRestoreOptions{RestoreOptions: RestoreOptions{Key: key}, Progress: l.progress}
	restored, err := RestoreComplete(t.Context(), cfg, l.repo, slog.New(slog.DiscardHandler), opts)
	require.NoError(t, err)
	return restored
}

func TestCopyState_ListsVolumeThatCameIntoUse(t *testing.T) {
	l := newBackupLab(t)
	l.put(t, &machinesapi.Volume{VolumeSpec: machinesapi.VolumeSpec{Name: "late"}, Node: "n1"})
	created := l.backUpState(t)
	require.Len(t, created.Missing, 1)
	assert.Contains(t, created.Missing[0], "volume late")
	assert.Equal(t, created.Missing, l.restore(t, newNodeConfig(t, "n1"), l.cfg.KeyFile()).Missing)
}

// slowTarget takes 10 seconds for each pack.
type slowTarget struct{ repository.Target }

func (s slowTarget) Put(ctx context.Context, name string, data []byte) error {
	if strings.HasPrefix(name, "packs/") {
		<-time.After(10 * time.Second)
	}
	return s.Target.Put(ctx, name, data)
}

// The bucket is larger than the packs in flight and what the server sends ahead.
func TestCopyState_SlowTarget(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		l := newBackupLab(t)
		sealer, err := l.cfg.KeyFile().Load()
		require.NoError(t, err)
		l.repo, err = repository.Init(t.Context(), slowTarget{repository.InDirectory(t.TempDir())}, sealer)
		require.NoError(t, err)
		bucket := kvstore.Open(l.conn.JetStream(), "large")
		value := make([]byte, 512<<10)
		for i := range 128 {
			_, _ = rand.Read(value)
			_, err := bucket.Put(t.Context(), fmt.Sprint("key.", i), value)
			require.NoError(t, err)
		}
		var retried bool
		l.progress = func(message string) { retried = retried || strings.Contains(message, "is slow") }
		assert.Greater(t, l.backUpState(t).StateBytes, int64(64<<20))
		assert.True(t, retried)
	})
}

func TestRestoreComplete_InstallsProtectedKey(t *testing.T) {
	passphrase := func(bool) ([]byte, error) { return []byte("correct horse"), nil }
	prompt := func(required bool) ([]byte, error) {
		if !required {
			return nil, nil
		}
		return passphrase(required)
	}
	check := func(t *testing.T, l backupLab, source func(bool) ([]byte, error)) {
		cfg := newNodeConfig(t, "n1")
		cfg.KeyFile().Passphrase = source
		l.restore(t, cfg, &seal.File{Path: l.cfg.Node.SealingKey, Passphrase: source})
		_, err := seal.Load(cfg.Node.SealingKey)
		require.ErrorIs(t, err, seal.ErrNoPassphrase)
	}
	l := newBackupLab(t)
	l.backUpState(t)
	t.Run("the node has a passphrase", func(t *testing.T) { check(t, l, passphrase) })
	require.NoError(t, l.cfg.KeyFile().Protect([]byte("correct horse")))
	t.Run("the copy has a passphrase", func(t *testing.T) { check(t, l, prompt) })
}

func TestScheduledPrune_ScheduleChangedDuringTheBackup(t *testing.T) {
	ctx := t.Context()
	l := newBackupLab(t)
	l.backUpState(t)
	l.backUpState(t)
	s := &backupScheduler{
		host:   domainapi.Host{Log: slog.New(slog.DiscardHandler)},
		bucket: kvstore.Open(l.conn.JetStream(), BackupsBucket),
	}
	mistaken := BackupSchedule{Set: time.Unix(1, 0), Every: time.Hour, Retention: repository.Retention{Last: 1}}
	keptByPrune := func() int {
		require.NoError(t, s.prune(ctx, l.repo, &mistaken))
		backups, err := l.repo.Backups(ctx)
		require.NoError(t, err)
		return len(backups)
	}
	assert.Equal(t, 2, keptByPrune(), "the schedule was removed")

	corrected := BackupSchedule{Set: time.Unix(2, 0), Every: time.Hour}
	require.NoError(t, SetBackupSchedule(ctx, l.cfg, l.conn, BackupLocation{}, corrected))
	assert.Equal(t, 2, keptByPrune(), "the schedule was replaced")

	require.NoError(t, SetBackupSchedule(ctx, l.cfg, l.conn, BackupLocation{}, mistaken))
	assert.Equal(t, 1, keptByPrune())
}

func newNodeConfig(t *testing.T, name string) *config.Config {
	t.Helper()
	environ := []string{"SPINIFEX_NODE_NAME=" + name, "SPINIFEX_NODE_DATA_DIR=" + filepath.Join(t.TempDir(), "data")}
	cfg, err := config.Load(config.Source{Environ: environ, Host: config.Host{Hostname: name, Home: t.TempDir()}})
	require.NoError(t, err)
	return cfg
}
