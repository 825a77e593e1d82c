package images

import (
	"archive/tar"
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func archive(t *testing.T, entries ...tar.Header) *bytes.Reader {
	t.Helper()
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, h := range entries {
		if h.Typeflag == tar.TypeReg {
			h.Size = 1
		}
		require.NoError(t, w.WriteHeader(&h))
		if h.Typeflag == tar.TypeReg {
			_, err := w.Write([]byte("x"))
			require.NoError(t, err)
		}
	}
	require.NoError(t, w.Close())
	return bytes.NewReader(out.Bytes())
}

// Whatever an archive says, it writes below its directory only.
func TestArchivesStayBelowTheirDirectory(t *testing.T) {
	outside := t.TempDir()
	for name, entries := range map[string][]tar.Header{
		"up":                  {{Name: "../../../../../../../../" + outside + "/up", Typeflag: tar.TypeReg, Mode: 0o644}},
		"absolute":            {{Name: outside + "/absolute", Typeflag: tar.TypeReg, Mode: 0o644}},
		"through a link":      {{Name: "l", Typeflag: tar.TypeSymlink, Linkname: outside}, {Name: "l/link", Typeflag: tar.TypeReg, Mode: 0o644}},
		"a link to a file":    {{Name: "l", Typeflag: tar.TypeSymlink, Linkname: outside}, {Name: "hard", Typeflag: tar.TypeLink, Linkname: "l/there"}},
		"an owner elsewhere":  {{Name: "l", Typeflag: tar.TypeSymlink, Linkname: outside}, {Name: "l", Typeflag: tar.TypeDir, Mode: 0o777}},
		"a whiteout up there": {{Name: "../.wh.there", Typeflag: tar.TypeReg, Mode: 0o644}},
	} {
		require.NoError(t, os.WriteFile(filepath.Join(outside, "there"), nil, 0o600))
		_ = extract(archive(t, entries...), t.TempDir(), nil) // whether it is refused or kept below
		left, err := os.ReadDir(outside)
		require.NoError(t, err)
		assert.Len(t, left, 1, name)
		info, err := os.Stat(outside)
		require.NoError(t, err)
		assert.Equal(t, os.FileMode(0o755), info.Mode().Perm(), name)
	}
}

func TestACutArchiveIsAnError(t *testing.T) {
	whole := archive(t, tar.Header{Name: "a", Typeflag: tar.TypeReg, Mode: 0o644}, tar.Header{Name: "b", Typeflag: tar.TypeReg, Mode: 0o644})
	text := make([]byte, 1300)
	_, err := whole.Read(text)
	require.NoError(t, err)
	require.Error(t, extract(bytes.NewReader(text), t.TempDir(), nil))
}

func TestExtract_DirectoriesCountAgainstTheBudget(t *testing.T) {
	entry := tar.Header{Name: "a/b/c/file", Typeflag: tar.TypeReg, Mode: 0o644}
	assert.ErrorIs(t, extract(archive(t, entry), t.TempDir(), &budget{left: 3 * blockBytes}), ErrTooLarge)
	assert.NoError(t, extract(archive(t, entry), t.TempDir(), &budget{left: 4 * blockBytes}))
}
