package store_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/eks/store"
)

var (
	key   = bytes.Repeat([]byte{7}, 32)
	small = store.Limits{Objects: 1 << 20, History: 1 << 20, Slack: 64 << 10}
)

// memory is a log that, if flaky, loses some appends and the answers to others.
type memory struct {
	flaky   bool
	mu      sync.Mutex
	entries []store.Entry
	held    bool
}

func (m *memory) last() (e store.Entry) {
	if len(m.entries) > 0 {
		e = m.entries[len(m.entries)-1]
	}
	return e
}

func (m *memory) Append(_ context.Context, after uint64, data []byte) (bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.flaky && rand.N(10) == 0 {
		return false, errors.New("request lost")
	}
	won := m.last().Number == after
	if won {
		m.entries = append(m.entries, store.Entry{Number: after + 1, Data: data})
	}
	if m.flaky && rand.N(10) == 0 {
		return false, errors.New("answer lost")
	}
	return won, nil
}

func (m *memory) kept() []store.Entry {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.entries)
}

func (m *memory) Read(_ context.Context, after uint64) (store.Page, error) {
	rest := slices.DeleteFunc(m.kept(), func(e store.Entry) bool { return e.Number <= after })
	return store.Page{Entries: rest[:min(len(rest), 50)], More: len(rest) > 50}, nil
}

func (m *memory) Last(context.Context) (store.Entry, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.last(), nil
}

func (m *memory) Trim(_ context.Context, before uint64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.held {
		return errors.New("a backup runs")
	}
	m.entries = slices.DeleteFunc(m.entries, func(e store.Entry) bool { return e.Number < before })
	return nil
}

func (m *memory) Await(ctx context.Context) error {
	select {
	case <-ctx.Done():
	case <-time.After(time.Second):
	}
	return nil
}

type running struct {
	*store.Store
	t *testing.T
	// wait returns what Run has; stop ends Run first.
	wait func() error
	stop func()
}

func start(t *testing.T, log store.Log, limits store.Limits) running {
	s, err := store.New(log, key, limits, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	select {
	case <-s.Ready():
	case err := <-ended:
		t.Fatal(err)
	}
	r := running{Store: s, t: t, wait: sync.OnceValue(func() error { return <-ended })}
	r.stop = func() { cancel(); _ = r.wait() }
	t.Cleanup(r.stop)
	return r
}

func (r running) write(w store.Write) store.Result {
	result, err := r.Write(r.t.Context(), w)
	require.NoError(r.t, err)
	return result
}

func (r running) put(key, value string, revision int64) int64 {
	result := r.write(store.Write{Key: key, Value: []byte(value), Revision: revision})
	require.True(r.t, result.Done, key)
	return result.Revision
}

func (r running) at(revision int64) map[string]store.Item {
	items := map[string]store.Item{}
	_, err := r.Scan(r.t.Context(), "", "", revision, func(i *store.Item) bool { items[i.Key] = *i; return true })
	require.NoError(r.t, err)
	return items
}
