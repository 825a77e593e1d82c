package layerfiles

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestFiles_Read(t *testing.T) {
	dir := t.TempDir()
	for name, content := range map[string]string{
		"host-file":      "of the host",
		"low/etc/old":    "low",
		"low/etc/kept":   "low",
		"low/etc/gone":   "low",
		"low/opaque/old": "low",
		"top/etc/old":    "top",
		"top/etc/gone":   "whiteout",
		"top/opaque/new": "top",
		"top/absolute":   "-> /etc",
		"top/a/relative": "-> ../absolute/kept",
		"top/escape":     "-> ../host-file",
		"top/host":       "-> " + dir,
		"top/loop":       "-> loop",
	} {
		file := filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o700))
		if target, ok := strings.CutPrefix(content, "-> "); ok {
			require.NoError(t, os.Symlink(target, file))
		} else if content == "whiteout" {
			require.NoError(t, unix.Mknod(file, unix.S_IFCHR, 0))
		} else {
			require.NoError(t, os.WriteFile(file, []byte(content), 0o600))
		}
	}
	require.NoError(t, unix.Setxattr(filepath.Join(dir, "top/opaque"), "trusted.overlay.opaque", []byte("y"), 0))

	files := New(dir, []string{"low", "top"})
	for name, want := range map[string]string{
		"/etc/old": "top", "/etc/kept": "low", "/absolute/old": "top", "/a/relative": "low", "/opaque/new": "top",
		"/etc/gone": "", "/opaque/old": "", "/escape": "", "/host/host-file": "", "/../host-file": "", "/loop": "",
		"/etc": "", "": "",
	} {
		assert.Equal(t, want, string(files.Read(name)), name)
	}
}
