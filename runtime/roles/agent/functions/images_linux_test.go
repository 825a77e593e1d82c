package functions

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"runtime"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/providers/container/images"
)

// serveImage returns the reference of an image with one empty file.
func serveImage(t *testing.T) string {
	var layer bytes.Buffer
	archive := tar.NewWriter(&layer)
	require.NoError(t, archive.WriteHeader(&tar.Header{Name: "file", Mode: 0o644}))
	require.NoError(t, archive.Close())
	files := map[string][]byte{}
	store := func(blob []byte) (digest string) {
		digest = fmt.Sprintf("sha256:%x", sha256.Sum256(blob))
		files[digest] = blob
		return digest
	}
	config := fmt.Appendf(nil, `{"os": "linux", "architecture": %q, "rootfs": {"type": "layers", "diff_ids": [%q]}}`,
		runtime.GOARCH, store(layer.Bytes()))
	files["latest"] = fmt.Appendf(nil, `{"schemaVersion": 2,
		"config": {"mediaType": "application/vnd.oci.image.config.v1+json", "digest": %q, "size": %d},
		"layers": [{"mediaType": "application/vnd.oci.image.layer.v1.tar", "digest": %q, "size": %d}]}`,
		store(config), len(config), store(layer.Bytes()), layer.Len())
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
		_, _ = w.Write(files[path.Base(r.URL.Path)])
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String() + "/function:latest"
}

func TestImageCache_TooLargeIsTheFunctionsFailure(t *testing.T) {
	cache := newImageCache(t.TempDir(), nil)
	cache.maxBytes = 100
	request := images.Request{
		Tenant: "1", Reference: serveImage(t), Transport: http.DefaultTransport, MaxBytes: cache.maxBytes,
	}
	for range 2 {
		_, err := cache.pull(t.Context(), request)
		failure, own := errors.AsType[*Failure](err)
		require.True(t, own, "%v", err)
		assert.Equal(t, errorImageTooLarge, failure.Type)
		request.MaxBytes = 0 // a second download would succeed
	}
}
