package config

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMachineSettings(t *testing.T) {
	read := func(text string) (*Config, error) {
		file := filepath.Join(t.TempDir(), "spinifex.toml")
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		return Load(Source{File: file})
	}
	cfg, err := read("[machines]\nmemory_overcommit = 1.5\n[gc]\ninterval = 'off'")
	require.NoError(t, err)
	require.Equal(t, 1.5, cfg.Machines.MemoryOvercommit)
	require.Zero(t, cfg.GC.Interval)
	for line, want := range map[string]string{
		"cpu_overcommit = nan": "a factor from 1", "cpus = 1.5": "or an integer", "memory_mib = '8G'": "number of MiB",
		"heartbeat = '0s'": "a duration from 1s",
	} {
		_, err := read("[machines]\n" + line)
		require.ErrorContains(t, err, want)
	}
}
