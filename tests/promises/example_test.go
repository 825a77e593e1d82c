package promises

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// TestExamplesOfReleases has two processes of each release's example elect one that works, and the other follow it.
func TestExamplesOfReleases(t *testing.T) {
	examples, err := filepath.Glob("testdata/*/leader")
	require.NoError(t, err)
	require.NotEmpty(t, examples)
	srv := testkit.StartTestServer(t, &server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, JetStream: true, StoreDir: t.TempDir()})
	for _, example := range examples {
		binary, err := process.Build(t.Context(), t.TempDir(), "./tests/promises/"+example)
		require.NoError(t, err)
		start := func(name string) *process.Process {
			p, err := process.Start(process.Options{Path: binary, Args: []string{"-nats", srv.ClientURL(), "-name", name}})
			require.NoError(t, err)
			t.Cleanup(func() { _ = p.Kill() })
			return p
		}
		waitFor := func(p *process.Process, text string) {
			t.Helper()
			testkit.Eventually(t, time.Minute, func() (bool, string) { return strings.Contains(p.Output(), text), p.Output() })
		}
		first := start("a")
		waitFor(first, "a: leading, generation")
		waitFor(first, "use natskv.Create") // its bucket has no first sequence
		second := start("b")
		require.NoError(t, first.Stop(t.Context()))
		waitFor(first, "a: not leading any more")
		waitFor(second, "b: leading, generation")
		require.NoError(t, second.Stop(t.Context()))
	}
}
