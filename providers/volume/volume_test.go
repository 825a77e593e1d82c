package volume

import (
	"bytes"
	"context"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/objectstore/files"
)

type site struct {
	*Store
	t     *testing.T
	blobs objectstore.Store
}

func newSite(t *testing.T) site { return site{NewStore(t.TempDir()), t, files.New(t.TempDir(), nil)} }

func (s site) restore(name string, size int64, key string) error {
	d, err := s.Create(name, size)
	if err != nil {
		return err
	}
	defer d.Close()
	if err := d.Restore(s.t.Context(), s.blobs, key); err != nil {
		return err
	}
	return d.Commit()
}

func (s site) write(name string, at int64, text string) {
	f, err := os.OpenFile(s.Path(name), os.O_WRONLY, 0)
	require.NoError(s.t, err)
	defer f.Close()
	_, err = f.WriteAt([]byte(text), at)
	require.NoError(s.t, err)
}

func (s site) has(name string, at int64, text string) {
	s.t.Helper()
	f, err := os.Open(s.Path(name))
	require.NoError(s.t, err)
	defer f.Close()
	got := make([]byte, len(text))
	_, err = f.ReadAt(got, at)
	require.NoError(s.t, err)
	assert.Equal(s.t, text, string(got))
}

func (s site) upload(name, prefix, parent string) string {
	key, err := s.Upload(s.t.Context(), s.blobs, name, UploadOptions{Prefix: prefix, Parent: parent})
	require.NoError(s.t, err)
	return key
}

func (s site) keys(prefix string) (keys []string) {
	require.NoError(s.t, s.blobs.List(s.t.Context(), prefix, func(i objectstore.Info) error {
		keys = append(keys, i.Key)
		return nil
	}))
	return keys
}

func (s site) allocated(name string) int64 {
	var stat syscall.Stat_t
	require.NoError(s.t, syscall.Stat(s.Path(name), &stat))
	return stat.Blocks * 512
}

func TestSnapshotsStoreOnlyWhatChanged(t *testing.T) {
	const size = 1<<40 + 512 // a short last chunk
	s := newSite(t)
	require.NoError(t, s.restore("a", size, ""))
	s.write("a", chunkSize-3, "across")
	s.write("a", 1<<30, "\x00\x00")
	s.write("a", size-3, "end")
	first := s.upload("a", "s/1/", "")
	assert.Len(t, s.keys("s/1/"), 3+1, "three chunks and the manifest")

	s.write("a", size-3, "END")
	second := s.upload("a", "s/2/", first)
	assert.Len(t, s.keys("s/2/"), 1+1)
	require.NoError(t, s.restore("b", size, first))
	s.has("b", size-3, "end")

	needed := map[string]bool{}
	require.NoError(t, Blobs(t.Context(), s.blobs, second, func(key string) { needed[key] = true }))
	for _, key := range s.keys("s/") {
		if !needed[key] {
			require.NoError(t, s.blobs.Delete(t.Context(), key))
		}
	}
	assert.Len(t, s.keys("s/1/"), 2)
	require.NoError(t, s.restore("c", size+chunkSize, second), "the child outlives its parent")
	s.has("c", chunkSize-4, "\x00across\x00")
	s.has("c", size-3, "END\x00")
	assert.Less(t, s.allocated("c"), int64(1<<20))
	assert.ErrorContains(t, s.restore("d", size-512, second), "does not fit")
}

// damaged flips a bit of one blob as it is read.
type damaged struct {
	objectstore.Store
	key string
}

func (d damaged) Get(ctx context.Context, key string, _, _ int64) (io.ReadCloser, error) {
	data, err := readBlob(ctx, d.Store, key)
	if key == d.key {
		data[len(data)/2] ^= 1
	}
	return io.NopCloser(bytes.NewReader(data)), err
}

func TestDamageIsDetectedAndNotInherited(t *testing.T) {
	s := newSite(t)
	require.NoError(t, s.restore("a", 4096, ""))
	s.write("a", 0, "some data that fills most of the compressed chunk")
	key := s.upload("a", "s/1/", "")
	for _, blob := range s.keys("s/") {
		assert.ErrorIs(t, site{s.Store, t, damaged{s.blobs, blob}}.restore("b", 4096, key), ErrCorrupt)
	}
	for _, blob := range s.keys("s/") {
		if blob != key {
			require.NoError(t, s.blobs.Delete(t.Context(), blob))
		}
	}
	assert.ErrorIs(t, s.restore("b", 4096, key), objectstore.ErrNotFound)
	entries, err := os.ReadDir(s.dir)
	require.NoError(t, err)
	assert.Len(t, entries, 1, "a failed restore leaves nothing")

	require.NoError(t, s.restore("b", 4096, s.upload("a", "s/2/", key)))
	s.has("b", 0, "some data")
}

func TestFilesGrowAndAppearOnlyWhole(t *testing.T) {
	s := newSite(t)
	require.NoError(t, s.restore("a", 4096, ""))
	require.NoError(t, s.Grow("a", 8192))
	require.NoError(t, s.Grow("a", 512))
	size, err := s.Size("a")
	require.NoError(t, err)
	assert.EqualValues(t, 8192, size)

	d, err := s.Create("interrupted", 4096)
	require.NoError(t, err)
	defer d.Close()
	names, err := s.List()
	require.NoError(t, err)
	assert.Equal(t, []string{"a"}, names)
	require.NoError(t, s.Clean())
	assert.NoFileExists(t, d.file.Name())
	assert.FileExists(t, s.Path("a"))

	for _, name := range []string{"", "../a", ".a", strings.Repeat("a", 201)} {
		assert.ErrorContains(t, s.restore(name, 1, ""), "invalid volume name")
	}
}
