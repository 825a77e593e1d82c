package store_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/eks/store"
)

// stopping is a daemon whose context has ended while its connection still carries answers.
type stopping struct{ http.Handler }

func (s stopping) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancel(r.Context())
	cancel()
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r.WithContext(ctx))
	return w.Result(), nil
}

func TestADaemonThatStopsAcknowledgesOnlyWhatItHasDone(t *testing.T) {
	for name, handler := range map[string]func(store.Log) http.Handler{
		"the handler": store.Handler,
		"silence":     func(store.Log) http.Handler { return http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}) },
	} {
		log := &memory{entries: []store.Entry{{Number: 1}}}
		remote := store.Remote{Transport: stopping{handler(log)}}
		for range 100 { // a free turn and the end of the context are chosen between at random
			after := log.last().Number
			won, err := remote.Append(t.Context(), after, nil)
			if err == nil {
				require.Equal(t, won, log.last().Number > after, name)
			}
			if page, err := remote.Read(t.Context(), 0); err == nil {
				require.NotEmpty(t, page.Entries, name)
			}
		}
	}
}
