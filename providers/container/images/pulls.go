package images

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
)

// pullsDir has a lastPull for each reference that a tenant has pulled.
const pullsDir = "pulls"

// lastPull is what a reference resolved to when a tenant last pulled it.
type lastPull struct {
	// Manifest is the digest that the registry reports for the reference, which may be that of an index.
	Manifest string `json:"manifest"`
	// Key finds the image of this host's architecture.
	Key string `json:"key"`
}

// pullFile includes the user, so that an outage of the registry gives no private image to a task without credentials.
func (s *Store) pullFile(r Request) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q", r.Tenant, r.User, r.Reference))
	return filepath.Join(s.dir, pullsDir, fmt.Sprintf("%x", sum))
}

// readPull returns false if the file is missing or damaged, or its image has been removed.
func (s *Store) readPull(path string) (lastPull, bool) {
	var last lastPull
	text, err := os.ReadFile(path)
	if err != nil || json.Unmarshal(text, &last) != nil {
		return last, false
	}
	_, err = s.Get(last.Key)
	return last, err == nil
}

func (s *Store) writePull(r Request, last lastPull) error {
	text, err := json.Marshal(last)
	if err != nil {
		return err
	}
	return replace(s.pullFile(r), text)
}

// prunePulls removes the records of images that are gone.
func (s *Store) prunePulls() error {
	files, err := os.ReadDir(filepath.Join(s.dir, pullsDir))
	for _, file := range files {
		path := filepath.Join(s.dir, pullsDir, file.Name())
		if _, ok := s.readPull(path); ok {
			continue
		}
		if failed := os.Remove(path); !errors.Is(failed, fs.ErrNotExist) {
			err = errors.Join(err, failed)
		}
	}
	return err
}

// currentManifest returns the digest of a reference by a HEAD request, which Docker Hub does not count as a pull.
func currentManifest(ctx context.Context, r Request) (string, error) {
	ref, err := name.ParseReference(r.Reference)
	if err != nil {
		return "", err
	}
	found, err := remote.Head(ref, remoteOptions(ctx, r.Transport, r.auth())...)
	if err != nil {
		return "", err
	}
	return found.Digest.String(), nil
}

// overloaded reports whether a registry has limited the rate or failed, which says nothing about the image.
func overloaded(err error) bool {
	answer, ok := errors.AsType[*transport.Error](err)
	return ok && (answer.StatusCode == http.StatusTooManyRequests || answer.StatusCode >= 500)
}
