package images

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"

	"github.com/mulgadc/spinifex/providers/container"
)

// Request is a pull on behalf of a tenant.
type Request struct {
	// Tenant keeps images and layers apart: knowing the digest of another's layer must not be enough to read it.
	Tenant         string
	Reference      string
	User, Password string
	Transport      http.RoundTripper
	// Authorized is the image's digest if the caller has checked access to it. A cached copy then needs no request.
	Authorized string
	// MaxBytes, if set, bounds the unpacked layers together. A download that exceeds it fails with ErrTooLarge.
	MaxBytes int64
}

func (r Request) auth() remote.Option {
	if r.User == "" {
		return remote.WithAuth(authn.Anonymous)
	}
	return remote.WithAuth(&authn.Basic{Username: r.User, Password: r.Password})
}

// PullFor returns the key by which Get finds the image. It takes the tenant's cached copy if the registry confirms it,
// limits the rate or fails with a server error, but never if the registry denies access. Its errors repeat nothing
// from a server that is no registry.
func (s *Store) PullFor(ctx context.Context, r Request) (key string, err error) {
	s.pulling.RLock()
	defer s.pulling.RUnlock()
	own := &Store{dir: s.dir, tenant: r.Tenant}
	if r.MaxBytes > 0 {
		own.space = &budget{left: r.MaxBytes}
	}
	if authorized, err := own.keyOf(r.Authorized); err == nil && s.touch(authorized) == nil {
		return authorized, nil
	}
	last, cached := s.readPull(s.pullFile(r))
	cached = cached && r.Authorized == "" // the caller wants that digest and no earlier one
	if cached {
		// After other errors the download decides: not every registry supports HEAD.
		switch current, err := currentManifest(ctx, r); {
		case err == nil && current == last.Manifest, overloaded(err):
			return last.Key, s.touch(last.Key)
		case errors.Is(err, ErrStalled):
			return "", err
		}
	}
	pulled, err := own.download(ctx, r)
	switch {
	case err == nil:
		return pulled.Key, errors.Join(s.touch(pulled.Key), s.writePull(r, pulled))
	case cached && overloaded(err):
		return last.Key, s.touch(last.Key)
	}
	return "", withoutBody(err)
}

// download adds what the store's tenant lacks of an image.
func (s *Store) download(ctx context.Context, r Request) (lastPull, error) {
	image, manifest, err := fetch(ctx, r.Reference, r.Transport, r.auth())
	if err != nil {
		return lastPull{}, err
	}
	if err := checkManifest(image); err != nil {
		return lastPull{}, err
	}
	digest, err := s.add(ctx, image, nil)
	if err != nil {
		return lastPull{}, err
	}
	key, err := s.keyOf(digest)
	return lastPull{Manifest: manifest, Key: key}, err
}

// checkManifest comes before the configuration is read into memory.
func checkManifest(image v1.Image) error {
	const maxConfig, maxLayers = 1 << 20, 127
	m, err := image.Manifest()
	if err == nil && (m.Config.Size <= 0 || m.Config.Size > maxConfig || len(m.Layers) == 0 || len(m.Layers) > maxLayers) {
		err = fmt.Errorf("expected an image with 1 to %d layers and a configuration of at most %d MiB", maxLayers,
			maxConfig>>20)
	}
	return err
}

func withoutBody(err error) error {
	switch answer, ok := errors.AsType[*transport.Error](err); {
	case !ok && strings.Contains(err.Error(), "malformed "): // net/http quotes what it has read
		return errors.New("the registry does not speak HTTP")
	case !ok:
		return err
	case answer.StatusCode == http.StatusNotFound:
		return container.ErrNotFound
	default:
		return fmt.Errorf("unexpected status from the registry: %d %s", answer.StatusCode, http.StatusText(answer.StatusCode))
	}
}

// key is the name under which the store's tenant has an image or a layer.
func (s *Store) key(digest v1.Hash) v1.Hash {
	if s.tenant == "" {
		return digest
	}
	return v1.Hash{Algorithm: "sha256", Hex: fmt.Sprintf("%x", sha256.Sum256([]byte(s.tenant+" "+digest.String())))}
}

// keyOf is key for a digest in text form.
func (s *Store) keyOf(digest string) (string, error) {
	hash, err := v1.NewHash(digest)
	if err != nil {
		return "", err
	}
	return s.key(hash).String(), nil
}

// touch records the use of an image, and fails if it is missing.
func (s *Store) touch(key string) error {
	hash, err := v1.NewHash(key)
	if err != nil {
		return err
	}
	return os.Chtimes(s.imageFile(hash), time.Time{}, time.Now())
}

// Unused returns the paths of the images that PullFor last returned before a time and that are not in use, and then
// those of the layers that no other image has. While a pull is under way there are none.
func (s *Store) Unused(before time.Time, inUse map[string]bool) ([]string, error) {
	if !s.pulling.TryLock() {
		return nil, nil
	}
	defer s.pulling.Unlock()
	return s.unused(before, inUse)
}

// Prune removes what is Unused.
func (s *Store) Prune(ctx context.Context, before time.Time, inUse map[string]bool) error {
	if !s.pulling.TryLock() {
		return nil
	}
	defer s.pulling.Unlock()
	paths, err := s.unused(before, inUse)
	for _, path := range paths {
		if filepath.Dir(path) == s.LayerDir() {
			err = Uninstall(ctx, strings.TrimSuffix(path, PartialSuffix))
		} else {
			err = errors.Join(os.Remove(path), syncPath(s.dir))
		}
		if err != nil {
			break
		}
	}
	return errors.Join(err, s.prunePulls())
}

func (s *Store) unused(before time.Time, inUse map[string]bool) (paths []string, err error) {
	files, filesErr := os.ReadDir(s.dir)
	layers, layersErr := os.ReadDir(s.LayerDir())
	if err := errors.Join(filesErr, layersErr); err != nil {
		return nil, err
	}
	needed := map[string]bool{}
	for _, file := range files {
		key, ok := strings.CutSuffix("sha256:"+file.Name(), ".json")
		if !ok {
			continue
		}
		if info, err := file.Info(); err == nil && info.ModTime().Before(before) && !inUse[key] {
			paths = append(paths, filepath.Join(s.dir, file.Name()))
			continue
		}
		image, err := s.Get(key)
		if err != nil {
			return nil, err
		}
		for _, layer := range image.Layers {
			needed[layer] = true
		}
	}
	for _, layer := range layers {
		if !needed[strings.TrimSuffix(layer.Name(), PartialSuffix)] {
			paths = append(paths, filepath.Join(s.LayerDir(), layer.Name()))
		}
	}
	return paths, nil
}
