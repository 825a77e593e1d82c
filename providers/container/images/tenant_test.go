package images

import (
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// meteredRegistry has one tag. It counts downloads of manifests, and answers with a status what refuse picks.
type meteredRegistry struct {
	memoryRegistry
	t       *testing.T
	store   *Store
	request Request
	gets    int
	refuse  func(*http.Request) int
}

func newMeteredRegistry(t *testing.T) *meteredRegistry {
	store, err := Open(t.TempDir())
	require.NoError(t, err)
	m := &meteredRegistry{t: t, store: store, refuse: func(*http.Request) int { return 0 }}
	m.request = Request{Tenant: "a", Reference: "images.example/app:latest", Transport: &m.memoryRegistry}
	content := registry.New(registry.Logger(slog.NewLogLogger(slog.DiscardHandler, 0)))
	m.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if status := m.refuse(r); status != 0 {
			w.WriteHeader(status)
			return
		}
		if isManifest(r, http.MethodGet) {
			m.gets++
		}
		content.ServeHTTP(w, r)
	})
	m.stuck = v1.Hash{Algorithm: "none"}
	m.push()
	return m
}

func isManifest(r *http.Request, method string) bool {
	return r.Method == method && strings.Contains(r.URL.Path, "/manifests/")
}

// push moves the tag to a new index, whose digest differs from its image's.
func (m *meteredRegistry) push() {
	image, err := random.Image(100, 1)
	require.NoError(m.t, err)
	ref, err := name.ParseReference(m.request.Reference)
	require.NoError(m.t, err)
	platform := hostPlatform()
	index := mutate.AppendManifests(empty.Index,
		mutate.IndexAddendum{Add: image, Descriptor: v1.Descriptor{Platform: &platform}})
	require.NoError(m.t, remote.WriteIndex(ref, index, remote.WithTransport(m.request.Transport)))
}

func (m *meteredRegistry) pull() string {
	m.t.Helper()
	key, err := m.store.PullFor(m.t.Context(), m.request)
	require.NoError(m.t, err)
	return key
}

func TestPullFor_CachedImageCostsNoDownload(t *testing.T) {
	m := newMeteredRegistry(t)
	first := m.pull()
	m.gets = 0
	for range 10 {
		assert.Equal(t, first, m.pull())
	}
	assert.Zero(t, m.gets)

	m.push()
	second := m.pull()
	assert.NotEqual(t, first, second, "the tag has moved")

	m.refuse = func(r *http.Request) int {
		if isManifest(r, http.MethodHead) {
			return http.StatusMethodNotAllowed
		}
		return 0
	}
	assert.Equal(t, second, m.pull(), "a registry without HEAD")

	require.NoError(t, m.store.Prune(t.Context(), time.Now().Add(time.Hour), nil))
	left, err := os.ReadDir(filepath.Join(m.store.dir, pullsDir))
	require.NoError(t, err)
	assert.Empty(t, left)
	assert.Equal(t, second, m.pull())
}

func TestPullFor_RegistryRefuses(t *testing.T) {
	for status, fallsBack := range map[int]bool{429: true, 500: true, 503: true, 401: false, 403: false, 404: false} {
		synctest.Test(t, func(t *testing.T) {
			m := newMeteredRegistry(t)
			m.request.User = "owner"
			cached := m.pull()
			m.refuse = func(*http.Request) int { return status }
			key, err := m.store.PullFor(t.Context(), m.request)
			assert.Equal(t, fallsBack, err == nil && key == cached, "%d: %v", status, err)

			otherTenant, anonymous := m.request, m.request
			otherTenant.Tenant = "b"
			anonymous.User = ""
			for _, r := range []Request{otherTenant, anonymous} {
				_, err = m.store.PullFor(t.Context(), r)
				assert.Error(t, err, status)
			}
		})
	}
}

func TestPullFor_RateLimitAfterTheTagMoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMeteredRegistry(t)
		cached := m.pull()
		m.push()
		m.refuse = func(r *http.Request) int {
			if isManifest(r, http.MethodGet) {
				return http.StatusTooManyRequests
			}
			return 0
		}
		assert.Equal(t, cached, m.pull())
	})
}

func TestPullFor_MaxBytes(t *testing.T) {
	const layerBytes = 100_000
	m := newMeteredRegistry(t)
	image, err := random.Image(layerBytes, 3)
	require.NoError(t, err)
	ref, err := name.ParseReference(m.request.Reference)
	require.NoError(t, err)
	require.NoError(t, remote.Write(ref, image, remote.WithTransport(m.request.Transport)))

	m.request.MaxBytes = 3*layerBytes - 1
	for range 2 { // the layers of the first attempt count in the second
		_, err = m.store.PullFor(t.Context(), m.request)
		require.ErrorIs(t, err, ErrTooLarge)
	}
	m.request.MaxBytes++
	assert.NotEmpty(t, m.pull())
}
