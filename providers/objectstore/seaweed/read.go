package seaweed

import (
	"context"
	"io"
	"net/http"

	"github.com/mulgadc/spinifex/providers/objectstore"
)

// Get implements objectstore.Store.
func (s *Store) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	blob, err := s.load(ctx, key)
	if err != nil {
		return nil, err
	}
	return blob.Value.open(ctx, s.cluster.read, offset, length)
}

// chunkReader opens a range of a chunk.
type chunkReader func(ctx context.Context, id string, offset, length int64) (io.ReadCloser, error)

func (m *manifest) open(ctx context.Context, read chunkReader, offset, length int64) (io.ReadCloser, error) {
	length, err := objectstore.Span(m.Size, offset, length)
	if err != nil {
		return nil, err
	}
	r := &reader{chunk: http.NoBody, next: func() (io.ReadCloser, error) {
		if length == 0 {
			return nil, io.EOF
		}
		within := offset % chunkSize
		n := min(length, chunkSize-within)
		chunk, err := read(ctx, m.Chunks[offset/chunkSize], within, n)
		if err == nil {
			offset, length = offset+n, length-n
		}
		return chunk, err
	}}
	if length > 0 { // fail before the caller has begun its answer
		if r.chunk, err = r.next(); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// reader reads one chunk after the other.
type reader struct {
	chunk io.ReadCloser
	next  func() (io.ReadCloser, error)
}

func (r *reader) Read(p []byte) (int, error) {
	for {
		n, err := r.chunk.Read(p)
		if err != io.EOF {
			return n, unavailable(err)
		}
		if n > 0 {
			return n, nil
		}
		next, err := r.next()
		if err != nil {
			return 0, err
		}
		_ = r.chunk.Close() // read to its end
		r.chunk = next
	}
}

func (r *reader) Close() error { return r.chunk.Close() }
