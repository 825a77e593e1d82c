// Package queuelogtest runs the real message engine on logs in memory. It works inside a synctest bubble.
package queuelogtest

import (
	"bytes"
	"context"
	"log/slog"
	"sync"
	"testing"

	"github.com/mulgadc/spinifex/domains/sqs/queuelog"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// New returns an engine that serves calls until the test ends. Do not run its Loops.
func New(t testing.TB) *queuelog.Engine {
	engine, _ := Start(t, func(string) queuelog.Log { return &Log{} })
	return engine
}

// Start is New on the caller's logs. It also returns a function that stops the engine early.
func Start(t testing.TB, open func(id string) queuelog.Log) (engine *queuelog.Engine, stop func()) {
	t.Helper()
	sealer, err := seal.New(bytes.Repeat([]byte{1}, seal.KeySize), "test")
	if err == nil {
		engine, err = queuelog.NewStandalone(sealer, slog.New(slog.DiscardHandler))
	}
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { engine.RunStandalone(ctx, open) })
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return engine, stop
}

// Log is a queuelog.Log in memory. Its zero value is empty.
type Log struct {
	mu      sync.Mutex
	trimmed uint64
	records [][]byte
}

// Append implements queuelog.Log.
func (l *Log) Append(_ context.Context, after uint64, record []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if after != l.trimmed+uint64(len(l.records)) {
		return kvstore.ErrConflict
	}
	l.records = append(l.records, bytes.Clone(record))
	return nil
}

// Next implements queuelog.Log.
func (l *Log) Next(_ context.Context, after uint64) (uint64, []byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	after = max(after, l.trimmed)
	if after-l.trimmed >= uint64(len(l.records)) {
		return 0, nil, nil
	}
	return after + 1, l.records[after-l.trimmed], nil
}

// Last implements queuelog.Log.
func (l *Log) Last(context.Context) (uint64, []byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.records) == 0 {
		return 0, nil, nil
	}
	return l.trimmed + uint64(len(l.records)), l.records[len(l.records)-1], nil
}

// Trim implements queuelog.Log.
func (l *Log) Trim(_ context.Context, before uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.trimmed+1 < before && len(l.records) > 1 {
		l.records[0] = nil
		l.records = l.records[1:]
		l.trimmed++
	}
	return nil
}

// Content returns the stored records, concatenated.
func (l *Log) Content() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return bytes.Join(l.records, nil)
}
