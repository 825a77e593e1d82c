package objectstore

import (
	"context"
	"fmt"
	"io"
)

// Body is the body of a Put as an engine reads it: it enforces the declared size and stops when the context ends.
type Body struct {
	source     io.Reader
	cause      func() error
	size, read int64
	err        error
}

// NewBody wraps source, which must have size bytes unless size is UnknownSize.
func NewBody(ctx context.Context, source io.Reader, size int64) *Body {
	return &Body{source: source, size: size, cause: func() error { return context.Cause(ctx) }}
}

// Len is the number of bytes read so far.
func (b *Body) Len() int64 { return b.read }

// Read returns io.EOF only at the end of a complete body. Errors are sticky.
func (b *Body) Read(p []byte) (int, error) {
	if b.err == nil {
		b.err = b.cause()
	}
	if b.err != nil {
		return 0, b.err
	}
	n, err := b.source.Read(p)
	b.read += int64(n)
	switch {
	case err != nil && err != io.EOF:
		err = fmt.Errorf("read the body: %w", err)
	case b.size >= 0 && (b.read > b.size || err == io.EOF && b.read < b.size):
		n, err = 0, fmt.Errorf("%w: declared %d bytes, read %d", ErrLength, b.size, b.read)
	}
	b.err = err
	return n, err
}

// Fill reads until p is full or the body ends, which last reports. Unlike io.ReadFull it never confuses a cut
// connection with a short final piece.
func (b *Body) Fill(p []byte) (n int, last bool, err error) {
	for n < len(p) && err == nil {
		var more int
		more, err = b.Read(p[n:])
		n += more
	}
	if err == io.EOF {
		return n, true, nil
	}
	return n, false, err
}

// Next reads the next piece of at most limit bytes into a new buffer, for an engine that may have to send it twice.
// The last piece may be empty.
func (b *Body) Next(limit int64) (piece []byte, last bool, err error) {
	if b.size >= 0 {
		limit = min(limit, max(b.size-b.read, 0)+1) // one more, to reach the end
	}
	piece = make([]byte, limit)
	n, last, err := b.Fill(piece)
	return piece[:n], last, err
}

// PieceMemory returns how much memory an engine holds that reads a body of that size with Next: one piece, or two
// while it passes from one to the next.
func PieceMemory(size, limit int64) int64 {
	if size < 0 {
		return 2 * limit
	}
	return min(size+1, 2*limit)
}
