package images

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// memoryRegistry answers without a socket. It never answers for the repository "mute", and never sends the blob stuck.
type memoryRegistry struct {
	http.Handler
	stuck v1.Hash
}

func (m *memoryRegistry) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.Contains(r.URL.Path, "/mute/") {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	w := httptest.NewRecorder()
	if r = r.Clone(r.Context()); r.Body == nil {
		r.Body = http.NoBody
	}
	m.ServeHTTP(w, r)
	response := w.Result()
	if response.Request = r; r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, m.stuck.String()) {
		body, writer := io.Pipe()
		context.AfterFunc(r.Context(), func() { writer.CloseWithError(r.Context().Err()) })
		response.Body = body
	}
	return response, nil
}

func TestARegistryThatHangsDelaysNoOtherPull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &memoryRegistry{Handler: registry.New(registry.Logger(slog.NewLogLogger(slog.DiscardHandler, 0)))}
		for _, reference := range []string{"images.example/good", "images.example/stuck"} {
			image, err := random.Image(100, 1)
			require.NoError(t, err)
			ref, err := name.ParseReference(reference)
			require.NoError(t, err)
			require.NoError(t, remote.Write(ref, image, remote.WithTransport(m)))
			manifest, err := image.Manifest()
			require.NoError(t, err)
			m.stuck = manifest.Layers[0].Digest
		}
		s, err := Open(t.TempDir())
		require.NoError(t, err)
		s.transport = m
		start, failures := time.Now(), make(chan error)
		for _, reference := range []string{"images.example/mute", "images.example/stuck"} {
			go func() {
				_, err := s.Pull(t.Context(), reference, nil)
				failures <- err
			}()
		}
		synctest.Wait()
		_, err = s.Pull(t.Context(), "images.example/good", nil)
		require.NoError(t, err)
		assert.Zero(t, time.Since(start))
		assert.ErrorIs(t, <-failures, ErrStalled)
		assert.ErrorIs(t, <-failures, ErrStalled)
		assert.Equal(t, stallTimeout, time.Since(start))
		layers, err := os.ReadDir(s.LayerDir())
		require.NoError(t, err)
		assert.Len(t, layers, 1)
	})
}

func TestALayerMustBeWhatItsImageClaims(t *testing.T) {
	layer, err := random.Layer(100, "")
	require.NoError(t, err)
	other := v1.Hash{Algorithm: "sha256", Hex: strings.Repeat("0", 64)}
	require.ErrorContains(t, unpackLayer(t.Context(), layer, other, t.TempDir(), nil), "has the digest")
}
