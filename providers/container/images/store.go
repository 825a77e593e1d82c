package images

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/mulgadc/spinifex/providers/container"
)

// Store is the images of a directory. It is safe for concurrent use.
type Store struct {
	dir       string
	transport http.RoundTripper
	tenant    string       // of the view that PullFor writes through
	space     *budget      // of the same view
	pulling   sync.RWMutex // read-locked by PullFor, so that Prune takes no layer from under it
}

// Image is an image that is here.
type Image struct {
	Digest string `json:"digest"`
	// Config is what containers of it begin with.
	Config v1.Config `json:"config"`
	// Layers are the names of directories below LayerDir, the lowest first.
	Layers []string `json:"layers"`
}

// Open opens the Store of a directory, which it makes if there is none.
func Open(dir string) (*Store, error) {
	for _, sub := range []string{"layers", "refs", pullsDir} {
		if err := os.MkdirAll(filepath.Join(dir, sub), 0o700); err != nil { // layers have set-user-id programs
			return nil, err
		}
	}
	return &Store{dir: dir, transport: http.DefaultTransport}, nil
}

// LayerDir has the layers.
func (s *Store) LayerDir() string { return filepath.Join(s.dir, "layers") }

// Get returns an image by its digest or by a reference that was pulled.
func (s *Store) Get(ref string) (*Image, error) {
	digest := ref
	if !strings.HasPrefix(ref, "sha256:") {
		text, err := os.ReadFile(s.refFile(ref))
		if errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("image %s: %w", ref, container.ErrNotFound)
		}
		if err != nil {
			return nil, err
		}
		digest = string(text)
	}
	hash, err := v1.NewHash(digest)
	if err != nil {
		return nil, fmt.Errorf("image %s: %w", ref, err)
	}
	text, err := os.ReadFile(s.imageFile(hash))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("image %s: %w", ref, container.ErrNotFound)
	}
	if err != nil {
		return nil, err
	}
	image := &Image{}
	return image, json.Unmarshal(text, image)
}

func (s *Store) refFile(ref string) string { return filepath.Join(s.dir, "refs", url.PathEscape(ref)) }

func (s *Store) imageFile(digest v1.Hash) string { return filepath.Join(s.dir, digest.Hex+".json") }

// Pull gets an image from its registry, unless it is here as the registry has it now. Without the registry's answer an image
// that is here is taken as it is.
func (s *Store) Pull(ctx context.Context, reference string, progress func(container.Progress)) (string, error) {
	remoteImage, _, err := fetch(ctx, reference, s.transport)
	if err != nil {
		if here, gerr := s.Get(reference); gerr == nil && ctx.Err() == nil {
			return here.Digest, nil
		}
		return "", fmt.Errorf("pull image %s: %w", reference, err)
	}
	digest, err := s.add(ctx, remoteImage, progress)
	if err != nil {
		return "", fmt.Errorf("pull image %s: %w", reference, err)
	}
	return digest, replace(s.refFile(reference), []byte(digest))
}

// Import takes an image from an archive as "docker save" writes it, and gives it a reference.
func (s *Store) Import(ctx context.Context, archive, reference string) (string, error) {
	image, err := tarball.ImageFromPath(archive, nil)
	if err != nil {
		return "", fmt.Errorf("import %s: %w", archive, err)
	}
	digest, err := s.add(ctx, image, nil)
	if err != nil {
		return "", fmt.Errorf("import %s: %w", archive, err)
	}
	return digest, replace(s.refFile(reference), []byte(digest))
}

// add writes what is missing of an image.
func (s *Store) add(ctx context.Context, image v1.Image, progress func(container.Progress)) (string, error) {
	digest, err := image.Digest()
	if err != nil {
		return "", err
	}
	if _, err := s.Get(s.key(digest).String()); err == nil {
		return digest.String(), nil
	}
	config, err := image.ConfigFile()
	if err != nil {
		return "", err
	}
	layers, err := image.Layers()
	if err != nil {
		return "", err
	}
	out := Image{Digest: digest.String(), Config: config.Config}
	count := counter{tell: progress}
	for _, layer := range layers {
		size, err := layer.Size()
		if err != nil {
			return "", err
		}
		count.Total += size
	}
	for _, layer := range layers {
		id, err := s.addLayer(ctx, layer, &count)
		if err != nil {
			return "", err
		}
		out.Layers = append(out.Layers, id)
	}
	text, err := json.Marshal(out)
	if err != nil {
		return "", err
	}
	return digest.String(), replace(s.imageFile(s.key(digest)), text)
}

// addLayer writes the files of a layer, unless they are here. Its name is short, because the kernel takes the names of all
// layers of a mount in 4,096 bytes.
func (s *Store) addLayer(ctx context.Context, layer v1.Layer, count *counter) (string, error) {
	id, err := layer.DiffID()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(s.LayerDir(), s.key(id).Hex[:20])
	size, err := layer.Size()
	if err != nil {
		return "", err
	}
	unpacked := false
	err = Install(ctx, dir, func(dir string) error {
		unpacked = true
		return unpackLayer(ctx, layer, id, dir, s.space)
	})
	if err == nil && !unpacked { // or each attempt would add layers until the image is complete
		err = s.space.chargeTree(dir)
	}
	if err != nil {
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		return "", fmt.Errorf("layer %s: %w", id, err)
	}
	count.add(size)
	return filepath.Base(dir), nil
}

// unpackLayer checks the content against the id, which is only the image's claim: other images will share the directory.
func unpackLayer(ctx context.Context, layer v1.Layer, id v1.Hash, dir string, space *budget) error {
	files, err := layer.Uncompressed()
	if err != nil {
		return err
	}
	defer func() { _ = files.Close() }()
	sum, err := v1.Hasher(id.Algorithm)
	if err != nil {
		return err
	}
	content := io.TeeReader(Interruptible(ctx, files), sum)
	if err := extract(content, dir, space); err != nil {
		return err
	}
	if _, err := io.Copy(io.Discard, io.LimitReader(content, MaxBytes)); err != nil {
		return err
	}
	if got := hex.EncodeToString(sum.Sum(nil)); got != id.Hex {
		return fmt.Errorf("its content has the digest %s", got)
	}
	return nil
}

// Interruptible returns a reader that fails once ctx has ended.
func Interruptible(ctx context.Context, r io.Reader) io.Reader {
	return readerFunc(func(p []byte) (int, error) {
		if ctx.Err() != nil {
			return 0, context.Cause(ctx)
		}
		return r.Read(p)
	})
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// counter counts what has arrived.
type counter struct {
	container.Progress
	tell func(container.Progress)
}

func (c *counter) add(n int64) {
	c.Done += n
	if c.tell != nil {
		c.tell(c.Progress)
	}
}

// replace writes a file that is seen whole or not at all.
func replace(path string, text []byte) error {
	f, err := os.CreateTemp(filepath.Dir(path), ".new-")
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	err = errors.Join(err, f.Sync(), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name())
		return err
	}
	return syncPath(filepath.Dir(path))
}
