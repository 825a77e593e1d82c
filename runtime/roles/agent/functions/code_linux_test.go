package functions

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

type zipEntry struct {
	name    string
	mode    fs.FileMode
	content string
}

// keyBlobs is a store in which each key is its own content.
type keyBlobs struct{ objectstore.Store }

func (keyBlobs) Get(_ context.Context, key string, _, _ int64) (io.ReadCloser, error) {
	return io.NopCloser(strings.NewReader(key)), nil
}

func codeOf(t *testing.T, entries ...zipEntry) lambdaapi.Code {
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	for _, entry := range entries {
		header := &zip.FileHeader{Name: entry.name}
		header.SetMode(entry.mode)
		file, err := w.CreateHeader(header)
		require.NoError(t, err)
		_, err = io.WriteString(file, entry.content)
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())
	hash := fmt.Sprintf("%x", sha256.Sum256(archive.Bytes()))
	return lambdaapi.Code{Blob: archive.String(), SHA256: hash, Size: int64(archive.Len())}
}

func TestCodeCache_ModesAndLinks(t *testing.T) {
	dir, _, err := newCodeCache(t.TempDir(), keyBlobs{}).acquire(t.Context(), codeOf(t,
		zipEntry{"lib", fs.ModeSymlink, "/opt/lib"},
		zipEntry{"bin/tool", fs.ModeSetuid | 0o700, "x"},
		zipEntry{strings.Repeat("a/", maxPathDepth-1) + "deepest", 0o644, "x"},
		zipEntry{"data", 0o666, "x"}))
	require.NoError(t, err)
	for name, want := range map[string]string{
		"lib": "Lrwxrwxrwx", "bin": "drwxr-xr-x", "bin/tool": "-rwxr-xr-x", "data": "-rw-r--r--",
	} {
		info, err := os.Lstat(filepath.Join(dir, name))
		require.NoError(t, err)
		assert.Equal(t, want, info.Mode().String(), name)
	}
}

func TestCodeCache_RejectsBadPackages(t *testing.T) {
	outside := t.TempDir()
	link := zipEntry{"out", fs.ModeSymlink, outside}
	cache := newCodeCache(t.TempDir(), keyBlobs{})
	for name, entries := range map[string][]zipEntry{
		"parent":          {{"../file", 0o644, "x"}},
		"deep":            {{strings.Repeat("a/", maxPathDepth) + "file", 0o644, "x"}},
		"long":            {{strings.Repeat(strings.Repeat("a", 200)+"/", 6) + "file", 0o644, "x"}},
		"file below link": {link, {"out/file", 0o644, "x"}},
		"link below link": {link, {"out/link", fs.ModeSymlink, "x"}},
	} {
		_, _, err := cache.acquire(t.Context(), codeOf(t, entries...))
		assert.ErrorContains(t, err, "Lambda could not unzip the package", name)
	}
	changed := codeOf(t, zipEntry{"file", 0o644, "x"})
	changed.SHA256 = strings.Repeat("0", 64)
	_, _, err := cache.acquire(t.Context(), changed)
	assert.ErrorContains(t, err, "does not have the hash")
	for _, dir := range []string{outside, cache.dir} {
		left, err := os.ReadDir(dir)
		require.NoError(t, err)
		assert.Empty(t, left)
	}
}

func TestUnzip_DeclaredSizeTooLarge(t *testing.T) {
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	_, err := w.CreateRaw(&zip.FileHeader{Name: "large", UncompressedSize64: maxUnzippedBytes + 1})
	require.NoError(t, err)
	require.NoError(t, w.Close())
	err = unzip(t.Context(), bytes.NewReader(archive.Bytes()), int64(archive.Len()), t.TempDir())
	assert.ErrorContains(t, err, "expands")
}

func TestUnzip_Cancelled(t *testing.T) {
	code := codeOf(t, zipEntry{"file", 0o644, "x"})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	assert.ErrorIs(t, unzip(ctx, strings.NewReader(code.Blob), code.Size, t.TempDir()), context.Canceled)
}

func TestCodeCache_PrunesOnlyUnusedPackages(t *testing.T) {
	cache := newCodeCache(t.TempDir(), keyBlobs{})
	cache.maxBytes = 1
	var dirs []string
	for _, name := range []string{"used", "unused", "new"} {
		dir, release, err := cache.acquire(t.Context(), codeOf(t, zipEntry{name, 0o644, "x"}))
		require.NoError(t, err)
		if name == "unused" {
			release()
		}
		dirs = append(dirs, dir)
	}
	assert.DirExists(t, dirs[0])
	assert.NoDirExists(t, dirs[1])
	assert.DirExists(t, dirs[2])
}
