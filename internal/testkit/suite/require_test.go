package suite

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/process"
)

func TestMain(m *testing.M) { Main(m) }

func TestRequire_MissingNeedSkipsOrFails(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "scripts"), 0o755))
	for name, text := range map[string]string{
		"go.mod":              "",
		FileName:              "\ufeffapt = ['haproxy']\r\n",
		"scripts/apt-install": "#!/bin/sh\necho \"missing: $*\"\nexit 1\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755))
	}
	start := func(strict string) (string, error) {
		cmd := exec.Command("/proc/self/exe", "-test.list=.")
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), StrictVariable+"="+strict, process.RunVariable+"=")
		out, err := cmd.CombinedOutput()
		assert.Contains(t, string(out), "missing: --check haproxy")
		assert.NotContains(t, string(out), t.Name())
		return string(out), err
	}
	out, err := start("")
	assert.NoError(t, err)
	assert.Contains(t, out, "SKIP")
	out, err = start("1")
	assert.Error(t, err)
	assert.Contains(t, out, "FAIL")
}

func TestNeedsOf_AddsFullOnlyWithTheFlag(t *testing.T) {
	d := Declaration{Needs: Needs{Tools: []string{"helm"}}, Full: Needs{Root: true, Tools: []string{"sops", "helm"}}}
	assert.Equal(t, Needs{Tools: []string{"helm"}, Apt: []string{"vm"}}, d.NeedsOf(Variant{Apt: []string{"vm"}}))
	assert.Equal(t, Needs{Root: true, Tools: []string{"helm", "sops"}}, d.NeedsOf(Variant{Args: []string{"-full"}}))
}
