package volume

import (
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/providers/objectstore"
)

func noise(size int) string {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8(sha256.Sum256(fmt.Append(nil, rand.Uint64()))).Read(data) // it never fails
	return string(data)
}

// patch uploads the file "a" and returns its manifest and the bytes that the upload stored.
func (s site) patch(parent string) (key string, stored int64) {
	prefix := objectstore.NewKey("s/") + "/"
	key, err := s.Upload(s.t.Context(), s.blobs, "a", UploadOptions{Prefix: prefix, Parent: parent, Patch: true})
	require.NoError(s.t, err)
	require.NoError(s.t, s.blobs.List(s.t.Context(), prefix, func(i objectstore.Info) error {
		stored += i.Size
		return nil
	}))
	return key, stored
}

func (s site) digest(name string) []byte {
	f, err := os.Open(s.Path(name))
	require.NoError(s.t, err)
	defer f.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, f)
	require.NoError(s.t, err)
	return sum.Sum(nil)
}

// requireRestores checks that a snapshot has the content of "a", after deleting the blobs that it does not name.
func (s site) requireRestores(key string, size int64) {
	s.t.Helper()
	needed := map[string]bool{}
	require.NoError(s.t, Blobs(s.t.Context(), s.blobs, key, func(key string) { needed[key] = true }))
	for _, blob := range s.keys("s/") {
		if !needed[blob] {
			require.NoError(s.t, s.blobs.Delete(s.t.Context(), blob))
		}
	}
	require.NoError(s.t, s.restore("restored", size, key))
	require.Equal(s.t, s.digest("a"), s.digest("restored"))
}

func TestPatch_ScatteredWrites(t *testing.T) {
	const size = 4 * chunkSize
	s := newSite(t)
	require.NoError(t, s.restore("a", size, ""))
	s.write("a", 0, noise(size))
	first, _ := s.patch("")

	same, stored := s.patch(first)
	assert.Equal(t, first, same)
	assert.Zero(t, stored)

	for range size / blockSize / 100 {
		s.write("a", rand.Int64N(size/blockSize)*blockSize, noise(blockSize))
	}
	second, stored := s.patch(first)
	t.Logf("1 %% of the blocks changed, %.2f %% stored", 100*float64(stored)/size)
	assert.Less(t, stored, int64(size*2/100))
	s.requireRestores(second, size)
	s.requireRestores(s.upload("a", "s/plain/", second), size)
}

func TestPatch_ChainIsBounded(t *testing.T) {
	const size = 1 << 20
	s := newSite(t)
	require.NoError(t, s.restore("a", size, ""))
	s.write("a", 0, noise(size))
	key, _ := s.patch("")
	patches := func() int {
		m, err := readManifest(t.Context(), s.blobs, key)
		require.NoError(t, err)
		return len(m.Chunks[0].Patches)
	}
	for i := range maxPatches + 1 {
		assert.Equal(t, i, patches())
		s.write("a", int64(i)*blockSize, noise(blockSize))
		key, _ = s.patch(key)
	}
	assert.Equal(t, 1, patches(), "the patches are merged")
	s.requireRestores(key, size)

	s.write("a", 0, noise(size))
	key, _ = s.patch(key)
	assert.Zero(t, patches(), "a rewritten chunk is stored whole")
}

func TestPatch_DamagedParent(t *testing.T) {
	const size = 1 << 20
	s := newSite(t)
	require.NoError(t, s.restore("a", size, ""))
	s.write("a", 0, noise(size))
	first, _ := s.patch("")
	s.write("a", 0, "second")
	second, _ := s.patch(first)
	m, err := readManifest(t.Context(), s.blobs, second)
	require.NoError(t, err)
	patch := m.Chunks[0].Patches[0]

	broken := site{s.Store, t, damaged{s.blobs, patch}}
	assert.ErrorIs(t, broken.restore("b", size, second), ErrCorrupt)

	require.NoError(t, s.blobs.Delete(t.Context(), patch))
	third, _ := s.patch(second)
	s.requireRestores(third, size)
}
