package operator

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/runtime/audit"
)

// appendFunc is an empty audit log that passes its events to a function.
type appendFunc func(auditlog.Event) error

func (f appendFunc) Append(_ context.Context, e auditlog.Event) error { return f(e) }

func (appendFunc) Stored(context.Context, []auditlog.Event) (map[string]bool, error) { return nil, nil }

// A daemon forwards the events of commands that have ended or were killed, and skips those of running commands.
func TestFlushSpool(t *testing.T) {
	cfg := &config.Config{}
	cfg.Node.DataDir = t.TempDir()
	dir := filepath.Join(cfg.Node.DataDir, audit.SpoolDir)
	command := func(action string) *CommandEvent {
		c := NewCommandEvent(auditlog.Event{Action: action, Resources: []string{"000000000007"}})
		require.NoError(t, c.Begin(cfg, "n1"))
		return c
	}
	running, stopped, killed, dropped := command("Running"), command("Stopped"), command("Killed"), command("Dropped")
	require.NoError(t, stopped.End(nil, cfg, errors.New("no")))
	require.NoError(t, killed.file.Close()) // the kernel unlocks it
	require.NoError(t, dropped.Drop())

	flush := func(log appendFunc) {
		options := audit.Options{Audit: log, Spool: dir, Log: slog.New(slog.DiscardHandler)}
		audit.NewSpooledBacklog(options).Flush(t.Context())
	}
	flush(func(auditlog.Event) error { return errors.New("the store is unavailable") })
	sent := map[string]string{}
	send := func() {
		flush(func(e auditlog.Event) error {
			assert.Equal(t, "000000000007", e.Account)
			sent[e.Action] = e.Code
			return nil
		})
	}
	send()
	assert.Equal(t, map[string]string{"Stopped": commandFailed, "Killed": commandInterrupted}, sent)
	require.NoError(t, running.End(nil, cfg, nil))
	send()
	assert.Empty(t, sent["Running"])
	assert.Len(t, sent, 3)
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	assert.Empty(t, left)
}
