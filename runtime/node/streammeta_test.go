package node

import (
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestStart_KilledBetweenAConfigurationAndItsChecksum(t *testing.T) {
	data := open(t, t.TempDir(), RoleNATS)
	sumFile := filepath.Join(data.Path("nats", "jetstream", "$G", "streams"), "KV_b", "meta.sum")
	srv := startNATS(t, data, "127.0.0.1:0")
	conn := connect(t, srv)
	kv, err := conn.JetStream().CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "b"})
	require.NoError(t, err)
	_, err = kv.Put(t.Context(), "k", []byte("v"))
	require.NoError(t, err)
	oldSum, err := os.ReadFile(sumFile)
	require.NoError(t, err)
	_, err = conn.JetStream().UpdateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "b", History: 2})
	require.NoError(t, err)
	conn.Close()
	srv.Stop()

	assertKept := func() {
		srv := startNATS(t, data, "127.0.0.1:0")
		defer srv.Stop()
		conn := connect(t, srv)
		defer conn.Close()
		kv, err := conn.JetStream().KeyValue(t.Context(), "b")
		require.NoError(t, err)
		entry, err := kv.Get(t.Context(), "k")
		require.NoError(t, err)
		assert.Equal(t, "v", string(entry.Value()))
	}
	options := NATSOptions{Listen: "127.0.0.1:0", Node: "n1", Data: data, Log: slog.New(slog.DiscardHandler)}
	anHourAgo := time.Now().Add(-time.Hour)
	require.NoError(t, os.WriteFile(sumFile, oldSum, 0o600))
	require.NoError(t, os.Chtimes(sumFile, time.Time{}, anHourAgo))
	_, err = StartNATS(t.Context(), options)
	require.ErrorContains(t, err, "could not be recovered", "a mismatch after a clean stop is damage")
	markKilled := func() { require.NoError(t, os.RemoveAll(data.Path("nats", "closed.json"))) }
	markKilled()
	_, err = StartNATS(t.Context(), options)
	require.ErrorContains(t, err, "could not be recovered", "and remains so after a kill")

	markKilled()
	require.NoError(t, os.Chtimes(sumFile, time.Time{}, anHourAgo))
	assertKept() // during an update
	markKilled()
	require.NoError(t, os.Remove(sumFile))
	assertKept() // during the creation
}

func TestCompleteMetaWrite_SucceedsAfterAFailedOverwrite(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "KV_b")
	meta, sumFile := []byte(`{"name":"KV_b"}`), filepath.Join(dir, "meta.sum")
	require.NoError(t, os.Mkdir(dir, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "meta.inf"), meta, 0o600))
	require.NoError(t, os.WriteFile(sumFile, metaChecksum("KV_b", nil), 0o600))
	require.NoError(t, os.Chtimes(sumFile, time.Time{}, time.Now().Add(-time.Hour)))

	_, err := completeMetaWrite(dir, true, func(path string, _ []byte) error {
		require.NoError(t, os.Chtimes(path, time.Time{}, time.Now()))
		return syscall.ENOSPC
	})
	require.ErrorIs(t, err, syscall.ENOSPC)

	completed, err := completeMetaWrite(dir, true, writeChecksum)
	require.NoError(t, err)
	assert.True(t, completed)
	stored, err := os.ReadFile(sumFile)
	require.NoError(t, err)
	assert.Equal(t, metaChecksum("KV_b", meta), stored)
}
