package cloud

import (
	"crypto/md5"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// fakeCurl serves the file "sums" for checksum files, and the file "archive" for every other URL.
const fakeCurl = `#!/bin/sh
out=/dev/stdout
[ "$2" != -o ] || out=$3
case "$*" in
  *SHA256SUMS|*.md5) cat sums ;;
  *) cat archive >"$out" ;;
esac
`

// toolInstallLab copies scripts/tool-install to a directory whose PATH has no conda, no installed tools and no real
// curl. It returns that directory and the archive that every download yields.
func toolInstallLab(t *testing.T) (dir string, archive []byte) {
	dir = t.TempDir()
	require.NoError(t, os.CopyFS(filepath.Join(dir, "scripts"), os.DirFS("../../scripts")))
	require.NoError(t, os.Mkdir(filepath.Join(dir, "bin"), 0o755))
	for name := range strings.FieldsSeq("awk base64 bash cat cut dirname flock gpgv grep gzip ln md5sum mkdir rm sed " +
		"sha256sum sha512sum tar uname") {
		path, err := exec.LookPath(name)
		require.NoError(t, err)
		require.NoError(t, os.Symlink(path, filepath.Join(dir, "bin", name)))
	}
	for name, content := range map[string]string{"bin/curl": fakeCurl, "tofu": "program", "weed": "program"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o755))
	}
	archive, err := exec.Command("tar", "-cz", "-C", dir, "tofu", "weed").Output()
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "archive"), archive, 0o644))
	return dir, archive
}

func TestToolInstall_VerifiesDownloads(t *testing.T) {
	dir, archive := toolInstallLab(t)
	install := func(tool, sums string) (string, error) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "sums"), []byte(sums), 0o644))
		cmd := exec.Command(filepath.Join(dir, "scripts", "tool-install"), tool)
		cmd.Env = []string{"PATH=" + filepath.Join(dir, "bin"), "HOME=" + dir}
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	sums := func(content []byte) map[string]string {
		return map[string]string{
			"terraform": fmt.Sprintf("%x  tofu_1.11.5_linux_%s.tar.gz\n", sha256.Sum256(content), runtime.GOARCH),
			"weed":      fmt.Sprintf("%x\n", md5.Sum(content)),
		}
	}
	for tool, want := range map[string]string{
		"terraform": "has the sha256 digest", "weed": "has the md5 digest", "helm": "has the sha256 digest",
		"session-manager-plugin": "has the sha512 digest", "aws2": "cannot verify the signature",
	} {
		out, err := install(tool, sums([]byte("another archive"))[tool])
		assert.Error(t, err, tool)
		assert.Contains(t, out, want)
		assert.NoDirExists(t, filepath.Join(dir, ".tools", "pkg", tool))
	}
	for tool, right := range sums(archive) {
		out, err := install(tool, "")
		assert.Error(t, err, tool)
		assert.Contains(t, out, "digest is known")

		out, err = install(tool, right)
		require.NoError(t, err, out)
		installed, err := os.ReadFile(filepath.Join(dir, ".tools", "bin", tool))
		require.NoError(t, err)
		assert.Equal(t, "program", string(installed))
	}
}
