package prepare

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/providers/machine/appliance"
	"github.com/mulgadc/spinifex/providers/machine/image"
	"github.com/mulgadc/spinifex/providers/machine/programs"
	"github.com/mulgadc/spinifex/providers/runtimes"
)

const testInstance = "debian-20260102-030405"

func openNode(t *testing.T, cfg config.Config) *Node {
	cfg.Node.DataDir = filepath.Join(t.TempDir(), "data")
	n, err := Open(t.Context(), &cfg, func(image.Progress) {})
	require.NoError(t, err)
	t.Cleanup(n.Close)
	return n
}

func put(t *testing.T, path, content string) {
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.WriteFile(path, []byte(content), 0o755))
	require.NoError(t, os.Chmod(filepath.Dir(path), 0o755))
	require.NoError(t, os.Chmod(path, 0o755))
}

func selected(t *testing.T, n *Node, names ...string) []Item {
	items, err := Select(n.catalog, names)
	require.NoError(t, err)
	return items
}

// preparedNode has tiny images that share the file "libc", and the items that they make up.
func preparedNode(t *testing.T) (*Node, []Item) {
	var cfg config.Config
	cfg.Machines.ProgramsDir = t.TempDir()
	for _, name := range programs.KubernetesNames() {
		put(t, filepath.Join(cfg.Machines.ProgramsDir, "kubernetes-1.34", name), name)
	}
	n := openNode(t, cfg)
	libc := filepath.Join(t.TempDir(), "libc")
	put(t, libc, "shared")
	items := selected(t, n, "load-balancer", "kubernetes-1.34", Instance)
	for _, item := range items {
		for _, source := range item.images {
			_, err := n.images.Cache().Install(t.Context(), n.images.KeyOf(source), func(root string) error {
				put(t, filepath.Join(root, "packages"), strings.Join(source.Packages, " "))
				return os.Link(libc, filepath.Join(root, "libc"))
			})
			require.NoError(t, err)
		}
	}
	put(t, filepath.Join(n.dir, testInstance+instanceSuffix), "instance")
	require.NoError(t, n.Prepare(t.Context(), items), "nothing is missing, so nothing is downloaded")
	return n, items
}

func writtenFile(t *testing.T) string {
	n, items := preparedNode(t)
	file := filepath.Join(t.TempDir(), "images.tar.zst")
	require.NoError(t, n.Write(t.Context(), items, file))
	return file
}

func ready(n *Node) (names []string) {
	for _, item := range n.catalog {
		if n.Has(item) {
			names = append(names, item.Name)
		}
	}
	return names
}

func TestLoad_GivesAnEmptyNodeWhatTheFileHas(t *testing.T) {
	file, n := writtenFile(t), openNode(t, config.Config{})
	for range 2 {
		require.NoError(t, n.Load(t.Context(), file))
		assert.Equal(t, []string{"load-balancer", "kubernetes-1.34", Instance}, ready(n))
	}

	var shared []os.FileInfo
	for _, item := range selected(t, n, "load-balancer", "kubernetes-1.34") {
		for _, source := range item.images {
			got, err := n.images.Get(t.Context(), source, nil)
			require.NoError(t, err)
			packages, err := os.ReadFile(filepath.Join(got.Root, "packages"))
			require.NoError(t, err)
			assert.Equal(t, strings.Join(source.Packages, " "), string(packages))
			assert.True(t, n.images.Cache().Pinned(n.images.KeyOf(source)))
			libc, err := os.Stat(filepath.Join(got.Root, "libc"))
			require.NoError(t, err)
			shared = append(shared, libc)
			assert.True(t, os.SameFile(shared[0], libc), "the images still share their base")
		}
	}
	dir, err := n.programs.Dir(t.Context(), "kubernetes-1.34", nil)
	require.NoError(t, err)
	assert.FileExists(t, filepath.Join(dir, "kubelet"))
	name, _ := n.InstanceImage()
	assert.Equal(t, testInstance, name)
}

func bundleOf(t *testing.T, m manifest) []byte {
	dir := t.TempDir()
	text, err := json.Marshal(m)
	require.NoError(t, err)
	put(t, filepath.Join(dir, manifestDir, manifestFile), string(text))
	put(t, filepath.Join(dir, imageDir(0), "file"), "")
	var file bytes.Buffer
	require.NoError(t, image.WriteBundle(t.Context(), &file, []image.BundlePart{{Dir: dir}}, image.Options{}))
	return file.Bytes()
}

func TestLoad_BadFileChangesNothing(t *testing.T) {
	good, err := os.ReadFile(writtenFile(t))
	require.NoError(t, err)
	flipped := slices.Clone(good)
	flipped[len(flipped)/2] ^= 1
	listing := func(images ...string) manifest {
		return manifest{Version: manifestVersion, Architecture: runtime.GOARCH, Images: images}
	}
	var pinned config.Config
	pinned.EKS.Releases = []config.KubernetesRelease{{
		Version: programs.Releases(nil)[0].Version, Digests: map[string]string{runtime.GOARCH + "/kubelet": "00"},
	}}
	for name, c := range map[string]struct {
		file []byte
		cfg  config.Config
		want string
	}{
		"flipped bit":   {file: flipped, want: "damaged"},
		"truncated":     {file: good[:len(good)-1], want: "incomplete"},
		"empty":         {want: "not a bundle of prepared images"},
		"newer format":  {file: bundleOf(t, manifest{Version: 2}), want: "format 2"},
		"architecture":  {file: bundleOf(t, manifest{Version: 1, Architecture: "mips"}), want: `for "mips"`},
		"missing image": {file: bundleOf(t, listing("packages-a", "packages-b")), want: `"packages-b" is missing`},
		"invalid key":   {file: bundleOf(t, listing("blob-images/a")), want: "invalid name"},
		"pinned digest": {file: good, cfg: pinned, want: "but eks.releases says"},
	} {
		t.Run(name, func(t *testing.T) {
			n, file := openNode(t, c.cfg), filepath.Join(t.TempDir(), "file")
			put(t, file, string(c.file))
			err := n.Load(t.Context(), file)
			require.ErrorContains(t, err, "nothing was loaded")
			require.ErrorContains(t, err, c.want)
			n.Close()
			left, err := filepath.Glob(filepath.Join(filepath.Dir(n.dir), "*", "*"))
			require.NoError(t, err)
			assert.Empty(t, left)
		})
	}
}

func TestPrepare_UnpinsWhatNoServiceNeedsAnyMore(t *testing.T) {
	n, items := preparedNode(t)
	cache := n.images.Cache()
	_, err := cache.Install(t.Context(), "packages-old", func(root string) error { return os.Mkdir(root, 0o755) })
	require.NoError(t, err)
	require.NoError(t, cache.Pin("packages-old"))
	require.NoError(t, n.Prepare(t.Context(), selected(t, n, Instance)))
	assert.False(t, cache.Pinned("packages-old"))
	assert.True(t, cache.Pinned(n.images.KeyOf(items[0].images[0])))
}

func TestPrepare_KeepsALoadedImageBesideALegacyOne(t *testing.T) {
	n := openNode(t, config.Config{})
	require.NoError(t, n.Load(t.Context(), writtenFile(t)))
	source := selected(t, n, "load-balancer")[0].images[0]
	loaded := n.images.KeyOf(source)
	_, err := n.images.Cache().Install(t.Context(), appliance.Key(source.Packages), func(root string) error {
		put(t, filepath.Join(root, "etc", "os-release"), "ID=debian\nVERSION_CODENAME="+source.Suite+"\n")
		return nil
	})
	require.NoError(t, err)
	require.NotEqual(t, loaded, n.images.KeyOf(source))
	require.NoError(t, n.Prepare(t.Context(), selected(t, n, Instance)))
	assert.True(t, n.images.Cache().Pinned(loaded))
}

func TestLoad_GivesAnEmptyNodeALambdaRuntime(t *testing.T) {
	source := openNode(t, config.Config{})
	items := selected(t, source, "lambda-provided.al2023")
	base := source.images.KeyOf(items[0].images[0])
	_, err := source.images.Cache().Install(t.Context(), base, func(root string) error { return os.Mkdir(root, 0o755) })
	require.NoError(t, err)
	require.Empty(t, ready(source), "the base layer is not enough")
	require.NoError(t, source.Prepare(t.Context(), items))
	file := filepath.Join(t.TempDir(), "images.tar.zst")
	require.NoError(t, source.Write(t.Context(), items, file))

	n := openNode(t, config.Config{})
	require.NoError(t, n.Load(t.Context(), file))
	require.NoError(t, n.Prepare(t.Context(), nil))
	assert.Equal(t, []string{"lambda-provided.al2023"}, ready(n))
	for _, node := range []*Node{source, n} {
		assert.True(t, node.images.Cache().Pinned(runtimes.Key(runtimes.Provided)))
	}
}

func TestWriteFile_FailureKeepsTheOldFile(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "images")
	put(t, file, "old")
	require.ErrorIs(t, writeFile(file, dir, func(io.Writer) error { return io.ErrShortWrite }), io.ErrShortWrite)
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	assert.Len(t, left, 1)
	content, err := os.ReadFile(file)
	require.NoError(t, err)
	assert.Equal(t, "old", string(content))
}

func TestSelect_UnknownNameListsTheCatalog(t *testing.T) {
	var cfg config.Config
	cfg.RDS.Images = []config.EngineImage{{Engine: "postgres", Version: "16.4", Reference: "example.com/postgres:16"}}
	_, err := Select(Catalog(&cfg), []string{"postgres"})
	for _, name := range []string{"load-balancer", "postgres-15", "postgres-17", "postgres-16.4", "mariadb-11.8"} {
		assert.ErrorContains(t, err, name)
	}
}
