package supervisor

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestExtensionDir_Trust(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"postgres_fdw.control":  "default_version = '1.1'",
		"postgres_fdw--1.0.sql": "", "postgres_fdw--1.0--1.1.sql": "",
		"postgis-3.control": "default_version = '3.5'\n", "postgis--3.5.sql": "", "postgis--ANY--3.5.sql": "",
		"file_fdw.control": "# not trusted = true\n", "uuid-ossp.control": "trusted = true\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	require.NoError(t, os.Symlink("postgis-3.control", filepath.Join(dir, "postgis.control")))
	for range 2 { // as at each start of a machine
		for _, name := range []string{"postgres_fdw", "postgis", "absent"} {
			require.NoError(t, extensionDir(dir).trust(name))
		}
	}

	names, err := extensionDir(dir).creatable()
	require.NoError(t, err)
	assert.Equal(t, []string{"postgis", "postgres_fdw", "uuid-ossp"}, names)
	for script, grants := range map[string]int{
		"postgres_fdw--1.0.sql": 0, "postgres_fdw--1.0--1.1.sql": 1, "postgis--3.5.sql": 1, "postgis--ANY--3.5.sql": 0,
	} {
		text, err := os.ReadFile(filepath.Join(dir, script))
		require.NoError(t, err)
		assert.Equal(t, grants, strings.Count(string(text), "TO rds_superuser"), script)
	}
}

func TestInstallRDSUtils_BrokenCompiler(t *testing.T) {
	dir := extensionDir(t.TempDir())
	require.NoError(t, os.WriteFile(filepath.Join(string(dir), "dblink.control"), nil, 0o644))
	p := &postgres{}
	var log strings.Builder
	require.NoError(t, p.installRDSUtils(dir, func() error { return errors.New("exec format error") }, &log))
	assert.False(t, p.hasRDSUtils)
	assert.Contains(t, log.String(), "continuing without rdsutils: exec format error")
	trusted, err := dir.creatable()
	require.NoError(t, err)
	assert.Empty(t, trusted)

	require.NoError(t, p.installRDSUtils(dir, func() error { return nil }, &log))
	assert.True(t, p.hasRDSUtils)
	assert.Equal(t, []string{"dblink"}, p.extensions)
}

func TestSettings_PreloadAndReplication(t *testing.T) {
	p := &postgres{hasRDSUtils: true, extensions: []string{"pg_stat_statements"}}
	defaults := p.settings(&Config{})
	assert.Equal(t, "rdsutils,pg_stat_statements", defaults["shared_preload_libraries"])
	assert.NotContains(t, defaults, "wal_level")

	p.hasRDSUtils = false // as in the image of an earlier release
	tuned := p.settings(&Config{Parameters: map[string]string{
		"shared_preload_libraries": "pg_cron, pg_stat_statements", "rds.logical_replication": "1",
		"max_replication_slots": "5", "max_wal_senders": "50",
	}})
	assert.Equal(t, "pg_stat_statements,pg_cron", tuned["shared_preload_libraries"])
	assert.Equal(t, "logical", tuned["wal_level"])
	assert.Equal(t, "40", tuned["max_replication_slots"])
	assert.Equal(t, "50", tuned["max_wal_senders"])
}
