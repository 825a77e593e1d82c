package operator

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
)

// A daemon forwards the events of commands that have ended or were killed, and skips those of running commands.
func TestFlushSpool(t *testing.T) {
	cfg := &config.Config{}
	cfg.Node.DataDir = t.TempDir()
	dir := filepath.Join(cfg.Node.DataDir, spoolDir)
	command := func(action string) *CommandEvent {
		c := NewCommandEvent(auditlog.Event{Action: action, Resources: []string{"000000000007"}})
		require.NoError(t, c.Begin(cfg, "n1"))
		return c
	}
	running, stopped, killed, dropped := command("Running"), command("Stopped"), command("Killed"), command("Dropped")
	require.NoError(t, stopped.End(nil, cfg, errors.New("no")))
	require.NoError(t, killed.file.Close()) // the kernel unlocks it
	require.NoError(t, dropped.Drop())

	unavailable := errors.New("the store is unavailable")
	require.ErrorIs(t, flushSpool(t.Context(), dir, func(context.Context, auditlog.Event) error { return unavailable }), unavailable)
	sent := map[string]string{}
	send := func() {
		t.Helper()
		require.NoError(t, flushSpool(t.Context(), dir, func(_ context.Context, e auditlog.Event) error {
			assert.Equal(t, "000000000007", e.Account)
			sent[e.Action] = e.Code
			return nil
		}))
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
