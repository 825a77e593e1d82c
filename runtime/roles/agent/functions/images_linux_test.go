package functions

import (
	"errors"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/providers/container/containertest"
	"github.com/mulgadc/spinifex/providers/container/images"
)

func TestImageCache_TooLargeIsTheFunctionsFailure(t *testing.T) {
	cache := newImageCache(t.TempDir(), nil)
	cache.maxBytes = 10_000
	request := images.Request{
		Tenant: "1", Reference: containertest.Busybox(t), Transport: http.DefaultTransport, MaxBytes: cache.maxBytes,
	}
	for range 2 {
		_, err := cache.pull(t.Context(), request)
		failure, own := errors.AsType[*Failure](err)
		require.True(t, own, "%v", err)
		assert.Equal(t, errorImageTooLarge, failure.Type)
		request.MaxBytes = 0 // a second download would succeed
	}
}
