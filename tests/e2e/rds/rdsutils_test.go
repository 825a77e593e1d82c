package rds

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestRDSUtils_Lint checks the C library with GCC's warnings and static analyzer. tcc, which compiles it in the
// machines, reports almost nothing.
func TestRDSUtils_Lint(t *testing.T) {
	const config = `#define EXTENSIONS {"a", true, false}
#define EXTENSION_HINT "hint"
#define SYNC_REPLICATION_ROLES "sql"
#define REFUSE_SERVER_ROLES "sql"
`
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "config.h"), []byte(config), 0o600))
	for _, major := range []string{"15", "17"} {
		out, err := exec.CommandContext(t.Context(), "gcc", "-std=c11", "-nostdinc", "-fanalyzer", "-Wall", "-Wextra",
			"-Wpedantic", "-Wshadow", "-Wstrict-prototypes", "-Werror", "-DMAJOR_VERSION="+major, "-I", dir,
			"-S", "-o", filepath.Join(dir, "rdsutils.s"),
			"../../../domains/rds/supervisor/rdsutils/rdsutils.c").CombinedOutput()
		assert.NoError(t, err, "PostgreSQL %s:\n%s", major, out)
	}
}
