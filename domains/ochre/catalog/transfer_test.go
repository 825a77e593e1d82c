package catalog

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const weights = "0123456789abcdefghijklmnopqrstuvwxyz"

// faultyHub serves weights at every path, without a socket. Each request takes the next of its faults.
type faultyHub struct {
	faults []string
	ranges []string
}

func (h *faultyHub) RoundTrip(r *http.Request) (*http.Response, error) {
	fault := ""
	if len(h.faults) > 0 {
		fault, h.faults = h.faults[0], h.faults[1:]
	}
	h.ranges = append(h.ranges, r.Header.Get("Range"))
	w := httptest.NewRecorder()
	switch fault {
	case "unreachable":
		return nil, errors.New("connection refused")
	case "429":
		w.Header().Set("Retry-After", "90")
		w.WriteHeader(http.StatusTooManyRequests)
	case "404":
		w.WriteHeader(http.StatusNotFound)
	case "no ranges":
		r.Header.Del("Range")
	}
	if w.Code == http.StatusOK {
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(weights))
	}
	response := w.Result()
	start := io.LimitReader(response.Body, 2)
	switch fault {
	case "cut":
		response.Body = io.NopCloser(io.MultiReader(start, iotest.ErrReader(io.ErrUnexpectedEOF)))
	case "stall":
		silence, writer := io.Pipe()
		context.AfterFunc(r.Context(), func() { writer.CloseWithError(r.Context().Err()) })
		response.Body = io.NopCloser(io.MultiReader(start, silence))
	}
	return response, nil
}

func (h *faultyHub) download(t *testing.T) error {
	i := Import{Source: "a/b", Hub: Hub{URL: "http://hub.test", transport: h}, Progress: func(string, int64, int64) {}}
	target := filepath.Join(t.TempDir(), "weights")
	if err := i.downloadFile(t.Context(), "weights", "", target); err != nil {
		return err
	}
	content, err := os.ReadFile(target)
	require.NoError(t, err)
	assert.Equal(t, weights, string(content))
	return nil
}

func TestDownload_Resumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hub := &faultyHub{faults: []string{"cut", "stall", "unreachable", "429", "cut", "no ranges"}}
		start := time.Now()
		require.NoError(t, hub.download(t))
		assert.Equal(t, []string{"", "bytes=2-", "bytes=4-", "bytes=4-", "bytes=4-", "bytes=6-"}, hub.ranges)
		assert.Greater(t, time.Since(start), hubStallTimeout+90*time.Second, "Retry-After is respected")

		hub = &faultyHub{faults: strings.Fields(strings.Repeat("cut ", maxAttempts+3))}
		require.NoError(t, hub.download(t), "attempts that make progress do not count")
	})
}

func TestDownload_GivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hub := &faultyHub{faults: strings.Fields(strings.Repeat("429 ", maxAttempts))}
		err := hub.download(t)
		require.ErrorContains(t, err, "rate limiting")
		assert.NotContains(t, err.Error(), "check the name")

		hub = &faultyHub{faults: []string{"404"}}
		require.ErrorContains(t, hub.download(t), "check the name")
		assert.Len(t, hub.ranges, 1)
	})
}
