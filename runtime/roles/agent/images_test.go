package agent

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/providers/machine/appliance"
	"github.com/mulgadc/spinifex/providers/objectstore/files"
)

func TestACachedImageIsVerifiedAndKeptWhileInUse(t *testing.T) {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	require.NoError(t, w.WriteHeader(&tar.Header{Name: "file", Mode: 0o644, Uid: os.Getuid(), Gid: os.Getgid()}))
	require.NoError(t, w.Close())
	source := api.Image{Blob: "images/abcd", Digest: fmt.Sprintf("sha256:%x", sha256.Sum256(archive.Bytes()))}
	blobs := files.New(t.TempDir(), nil)
	_, err := blobs.Put(t.Context(), source.Blob, &archive, int64(archive.Len()))
	require.NoError(t, err)
	cache := NewImageCache(t.TempDir(), "", blobs)
	_, err = cache.Get(t.Context(), api.Image{Blob: source.Blob, Digest: "sha256:00"}, nil)
	require.ErrorContains(t, err, "the image is damaged")
	image, err := cache.Get(t.Context(), source, nil)
	require.NoError(t, err)

	inCluster(t, 1, func(t *testing.T, c *cluster) {
		find := func() []api.Garbage {
			found, err := cache.Collector(c.nodes[0].agent).Find(t.Context())
			require.NoError(t, err)
			return found
		}
		require.Empty(t, find())
		require.NoError(t, blobs.Delete(t.Context(), source.Blob))
		early := find()
		require.Len(t, early, 1)
		s := spec("a")
		s.Image = source
		c.apply(s)
		require.Empty(t, find())
		require.NoError(t, early[0].Remove(t.Context()))
		require.DirExists(t, image.Root, "a machine has come since it was found")
		c.retireAll()
		require.NoError(t, find()[0].Remove(t.Context()))
		require.NoDirExists(t, image.Root)
	})
}

func TestImagesInUse_AllSuitesOfAPackageList(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *cluster) {
		s := spec("a")
		s.Image = api.Image{Packages: []string{"haproxy"}, Suite: "trixie"}
		c.apply(s)
		inUse, err := c.nodes[0].agent.imagesInUse(t.Context())
		require.NoError(t, err)
		require.True(t, inUse(appliance.SuiteKey("trixie", s.Image.Packages)))
		require.True(t, inUse(appliance.Key(s.Image.Packages)), "an older agent may have created the machine")
		require.False(t, inUse(appliance.SuiteKey("trixie", []string{"nginx"})))
	})
}

func TestImageCache_KeepsPinnedImagesThatAreIdle(t *testing.T) {
	c := NewImageCache(t.TempDir(), "", nil)
	key := CacheKey(api.Image{Packages: []string{"haproxy"}, Suite: "trixie"})
	_, err := c.Cache().Install(t.Context(), key, func(root string) error { return os.Mkdir(root, 0o755) })
	require.NoError(t, err)
	c.used[key] = time.Now().Add(-2 * keepIdleImage)

	require.NoError(t, c.Cache().Pin(key))
	require.Empty(t, c.whyGarbage(t.Context(), key, false))
	require.NoError(t, c.Cache().Unpin(key))
	require.NotEmpty(t, c.whyGarbage(t.Context(), key, false))
}
