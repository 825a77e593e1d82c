package images

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// AddLocal adds an image of one layer, whose directory fill creates, and returns its key. Nothing is synced, so it is
// for a Store that is discarded after a crash.
func (s *Store) AddLocal(name string, fill func(dir string) error) (string, error) {
	if err := fill(filepath.Join(s.LayerDir(), name)); err != nil {
		return "", err
	}
	key, _, err := v1.SHA256(strings.NewReader(name))
	if err != nil {
		return "", err
	}
	text, err := json.Marshal(Image{Digest: key.String(), Layers: []string{name}})
	if err != nil {
		return "", err
	}
	return key.String(), os.WriteFile(s.imageFile(key), text, 0o600)
}
