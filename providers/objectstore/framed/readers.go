package framed

import (
	"context"
	"io"
	"sync"
)

type readCloser struct {
	io.Reader
	io.Closer
}

type readerFunc func(p []byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// lentReader is a body for an engine. An HTTP transport reads it from another goroutine, possibly after a failed
// request has returned.
type lentReader struct {
	mu     sync.Mutex
	source io.Reader
	err    error
}

func (l *lentReader) Read(p []byte) (n int, _ error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		n, l.err = l.source.Read(p)
	}
	return n, l.err
}

// revoke ends all reads, and returns the error of the source if it has failed.
func (l *lentReader) revoke() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	err := l.err
	l.err = io.ErrClosedPipe
	if err == io.EOF {
		return nil
	}
	return err
}

func (r Repairer) throttled(ctx context.Context, source io.Reader) io.Reader {
	if r.Throttle == nil {
		return source
	}
	return readerFunc(func(p []byte) (int, error) {
		n, err := source.Read(p[:min(len(p), chunkSize)])
		if interrupted := r.Throttle(ctx, n); interrupted != nil {
			return 0, interrupted
		}
		return n, err
	})
}
