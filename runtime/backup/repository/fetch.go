package repository

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"golang.org/x/sync/errgroup"
)

const (
	// A fetcher reads up to windowBytes or windowChunks ahead.
	windowBytes  = 4 << 20
	windowChunks = 1024
	// maxGap is how many unneeded bytes between two chunks are read to save a request.
	maxGap = 8 << 10
)

var errChunkMissing = fmt.Errorf("a chunk has no intact copy: %w", ErrDamaged)

// fetcher returns chunks in a given order. It reads neighboring chunks with one request.
type fetcher struct {
	index  *index
	ids    []chunkID // not fetched yet
	window []fetched
}

type fetched struct {
	id   chunkID
	at   location
	data []byte
	err  error
}

func (x *index) fetch(ids []chunkID) *fetcher { return &fetcher{index: x, ids: ids} }

// next returns the next chunk. After ErrDamaged it can be called again for the following chunk.
func (f *fetcher) next(ctx context.Context) ([]byte, error) {
	if len(f.window) == 0 {
		if err := f.fill(ctx); err != nil {
			return nil, err
		}
	}
	chunk := f.window[0]
	f.window = f.window[1:]
	return chunk.data, chunk.err
}

// skip drops the next n chunks.
func (f *fetcher) skip(n int) {
	buffered := min(n, len(f.window))
	f.window = f.window[buffered:]
	f.ids = f.ids[n-buffered:]
}

func (f *fetcher) fill(ctx context.Context) error {
	var window []fetched
	for size := 0; len(window) < min(len(f.ids), windowChunks) && size < windowBytes; {
		id := f.ids[len(window)]
		at := f.index.chunks[id]
		window = append(window, fetched{id: id, at: at, err: errChunkMissing})
		size += int(at.length)
	}
	var stored []*fetched
	for i := range window {
		if window[i].at.pack != nil {
			stored = append(stored, &window[i])
		}
	}
	slices.SortFunc(stored, func(a, b *fetched) int {
		return cmp.Or(cmp.Compare(a.at.pack.name, b.at.pack.name), cmp.Compare(a.at.offset, b.at.offset))
	})
	var readers errgroup.Group
	readers.SetLimit(parallelTransfers)
	for len(stored) > 0 {
		n := 1
		for n < len(stored) && isNear(stored[n-1].at, stored[n].at) {
			n++
		}
		run := stored[:n]
		stored = stored[n:]
		readers.Go(func() error { return f.index.repo.readRun(ctx, run) })
	}
	if err := readers.Wait(); err != nil {
		return err
	}
	f.window = window
	f.ids = f.ids[len(window):]
	return nil
}

func isNear(first, second location) bool {
	return first.pack == second.pack && second.offset <= first.end()+maxGap
}

// readRun reads sorted chunks of one pack with one request. Damage is reported in the chunks.
func (r *Repository) readRun(ctx context.Context, run []*fetched) error {
	first, last := run[0].at, run[len(run)-1].at
	data, err := r.get(ctx, first.pack.name, int64(first.offset), int64(last.end()-first.offset))
	if errors.Is(err, ErrDamaged) {
		return nil
	}
	if err != nil {
		return err
	}
	aead := newCipher(first.pack.key)
	for i, chunk := range run {
		if i > 0 && chunk.id == run[i-1].id { // already decrypted in place
			*chunk = *run[i-1]
			continue
		}
		stored := data[chunk.at.offset-first.offset : chunk.at.end()-first.offset]
		chunk.data, chunk.err = r.openChunk(aead, chunk.id, chunk.at, stored)
	}
	return nil
}

// chunkReader reads the next chunks of a fetcher as one stream.
type chunkReader struct {
	next func() ([]byte, error)
	left int
	rest []byte
	err  error
}

func (f *fetcher) reader(ctx context.Context, chunks int) *chunkReader {
	return &chunkReader{next: func() ([]byte, error) { return f.next(ctx) }, left: chunks}
}

func (r *chunkReader) Read(p []byte) (int, error) {
	for len(r.rest) == 0 {
		if r.err != nil {
			return 0, r.err
		}
		if r.left == 0 {
			return 0, io.EOF
		}
		r.left--
		r.rest, r.err = r.next()
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}
