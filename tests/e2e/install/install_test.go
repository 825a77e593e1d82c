//go:build packages

package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/process"
)

// commands returns the nth block of commands under a heading of a page.
func commands(t *testing.T, page, heading string, n int) string {
	text, err := os.ReadFile(page)
	require.NoError(t, err)
	_, section, ok := strings.Cut(string(text), "\n## "+heading+"\n")
	require.True(t, ok, heading)
	return strings.TrimPrefix(strings.Split(section, "\n```")[2*n+1], "sh") + "\n"
}

// workspace copies the scripts to a temporary directory. It returns the directory, and a function that runs a command
// there.
func workspace(t *testing.T, root string) (string, func(*testing.T, ...string)) {
	require.DirExists(t, filepath.Join(root, ".tools/release"), "run scripts/test-input release")
	work := t.TempDir()
	require.NoError(t, os.CopyFS(work, os.DirFS("testdata")))
	return work, func(t *testing.T, args ...string) {
		cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
		cmd.Dir = work
		cmd.Env = append(os.Environ(),
			"CLONE="+root, "AWS_EC2_METADATA_DISABLED=true", "LAST_RELEASE="+process.LastRelease)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
}

func TestRelease(t *testing.T) {
	root, err := process.Root()
	require.NoError(t, err)
	_, run := workspace(t, root)
	t.Run("Files", func(t *testing.T) { run(t, "bash", "files.sh") })
	t.Run("Refusals", func(t *testing.T) { run(t, "bash", "refusals.sh") })
	t.Run("Reproducible", func(t *testing.T) { run(t, "unshare", "--uts", "bash", "rebuild.sh") })
}

func TestInstall(t *testing.T) {
	root, err := process.Root()
	require.NoError(t, err)
	work, run := workspace(t, root)
	page := filepath.Join(root, "docs/install.md")
	for name, text := range map[string]string{
		"session.doc": commands(t, filepath.Join(root, "README.md"), "A first session", 1),
		"debian.doc":  commands(t, page, "Debian and Ubuntu", 0),
		"image.doc":   commands(t, page, "Container image", 0),
		"tarball.doc": commands(t, page, "Tarball", 0),
	} {
		require.NoError(t, os.WriteFile(filepath.Join(work, name), []byte(text), 0o644))
	}
	require.Equal(t, "\nmake package"+commands(t, page, "Debian and Ubuntu", 0), commands(t, filepath.Join(root, "README.md"), "Run it", 1))
	run(t, "bash", "build.sh")
	t.Run("Source", func(t *testing.T) {
		run(t, "make", "-C", root, "package")
		run(t, "unshare", "--net", "--mount", "bash", "source.sh")
	})
	t.Run("Debian", func(t *testing.T) { run(t, "bash", "debian.sh", "guest.sh") })
	t.Run("GoInstall", func(t *testing.T) { run(t, "bash", "debian.sh", "goinstall-guest.sh") })
	t.Run("Image", func(t *testing.T) { run(t, "unshare", "--net", "--mount", "bash", "image.sh") })
}
