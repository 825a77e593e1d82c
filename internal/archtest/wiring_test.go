package archtest

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/all"
)

// echoEntries are all changes that a new service needs outside its folder, apart from an import in each of the files.
// CONTRIBUTING.md shows the same lines.
var echoEntries = []struct{ file, after, line string }{
	{"domains/all/all.go", "ec2.Module(),", "echo.Module(),"},
	{"runtime/daemon/locks.go", "// The daemon role.", "echo *kvsync.Lease"},
	{"runtime/daemon/locks.go", "ec2.InstanceLeaseKey)", "l.echo = newLease(node.RoleDaemon, echo.LeaseKey)"},
	{"runtime/daemon/wire.go", "w.add(w.ochre.Domain())", "w.add(echo.New(host, w.locks.echo, w.machines).Domain())"},
}

// TestEcho_CompilesIntoTheDaemon type-checks the daemon with the echo service at domains/echo.
func TestEcho_CompilesIntoTheDaemon(t *testing.T) {
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	replace := map[string]string{}
	folder, err := filepath.Glob(filepath.Join(root, "internal/archtest/echo/*.go"))
	require.NoError(t, err)
	for _, file := range folder {
		replace[filepath.Join(root, "domains/echo", filepath.Base(file))] = file
	}

	guide := readPage(t, "CONTRIBUTING.md")
	sources := map[string]string{}
	for _, entry := range echoEntries {
		if sources[entry.file] == "" {
			const echoImport = `"github.com/mulgadc/spinifex/domains/echo"`
			sources[entry.file] = insertLine(t, readPage(t, entry.file), "import (", echoImport)
		}
		sources[entry.file] = insertLine(t, sources[entry.file], entry.after, entry.line)
		assert.Contains(t, guide, "`"+entry.line+"`")
	}
	for file, source := range sources {
		changed := filepath.Join(t.TempDir(), "changed.go")
		require.NoError(t, os.WriteFile(changed, []byte(source), 0o600))
		replace[filepath.Join(root, file)] = changed
	}

	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	require.NoError(t, err)
	overlayFile := filepath.Join(t.TempDir(), "overlay.json")
	require.NoError(t, os.WriteFile(overlayFile, overlay, 0o600))
	typeCheck(t, overlayFile, replace, "./domains/echo", "./domains/all", "./runtime/daemon")
}

// insertLine adds a line after the one line of source that ends with after.
func insertLine(t *testing.T, source, after, line string) string {
	t.Helper()
	require.Equal(t, 1, strings.Count(source, after+"\n"), after)
	return strings.Replace(source, after+"\n", after+"\n"+line+"\n", 1)
}

func TestArchitecture_ShowsDaemonLocks(t *testing.T) {
	declaration := regexp.MustCompile(`(?ms)^type daemonLocks struct \{$.*?^\}$`)
	inCode := declaration.FindString(readPage(t, "runtime/daemon/locks.go"))
	require.NotEmpty(t, inCode)
	assert.Equal(t, inCode, declaration.FindString(readPage(t, "ARCHITECTURE.md")), "copy the struct there")
}

func TestDaemon_HasNoFileNamedAfterAService(t *testing.T) {
	files, err := filepath.Glob("../../runtime/daemon/*.go")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, module := range all.Modules() {
		assert.NotContains(t, files, "../../runtime/daemon/"+module.Name+".go", "move it to the service's folder")
	}
}
