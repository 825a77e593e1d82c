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
	// A window has up to windowBytes or windowChunks.
	windowBytes  = 4 << 20
	windowChunks = 1024
	// readAheadWindows is how many windows all fetchers together may read beyond their current one.
	readAheadWindows = 12
	// maxGap is how many unneeded bytes between two chunks are read to save a request.
	maxGap = 8 << 10
)

var errChunkMissing = fmt.Errorf("a chunk has no intact copy: %w", ErrDamaged)

// fetcher returns chunks in a given order. It reads neighboring chunks with one request, and reads ahead so that a
// distant target is not idle. Always call close.
type fetcher struct {
	read    func([]fetched) error
	cancel  context.CancelFunc
	index   *index
	ids     []chunkID // not requested yet
	pending []*window
	current []fetched
}

// window is a group of chunks that is read in the background.
type window struct {
	chunks []fetched
	done   chan struct{}
	// readAhead says that the window counts against readAheadWindows.
	readAhead bool
}

type fetched struct {
	id   chunkID
	at   location
	data []byte
	err  error
}

func (x *index) fetch(ctx context.Context, ids []chunkID) *fetcher {
	ctx, cancel := context.WithCancel(ctx)
	read := func(chunks []fetched) error { return x.repo.readWindow(ctx, chunks) }
	return &fetcher{read: read, cancel: cancel, index: x, ids: ids}
}

// next returns the next chunk. After ErrDamaged it can be called again for the following chunk.
func (f *fetcher) next() ([]byte, error) {
	if len(f.current) == 0 {
		if len(f.pending) == 0 {
			f.request(false)
		}
		for len(f.ids) > 0 && f.index.repo.readAhead.TryAcquire(1) {
			f.request(true)
		}
		f.advance()
	}
	chunk := f.current[0]
	f.current = f.current[1:]
	if chunk.err != nil {
		return nil, chunk.err
	}
	return f.index.repo.expandChunk(chunk.data) // only now, so that a window needs no more memory than its size
}

// advance waits for the first pending window, and makes it the current one.
func (f *fetcher) advance() {
	w := f.pending[0]
	f.pending = slices.Delete(f.pending, 0, 1)
	<-w.done
	if w.readAhead {
		f.index.repo.readAhead.Release(1)
	}
	f.current = w.chunks
}

// skip drops the next n chunks.
func (f *fetcher) skip(n int) {
	for n > len(f.current) && len(f.pending) > 0 {
		n -= len(f.current)
		f.advance()
	}
	buffered := min(n, len(f.current))
	f.current = f.current[buffered:]
	f.ids = f.ids[n-buffered:]
}

func (f *fetcher) close() {
	f.cancel()
	for len(f.pending) > 0 {
		f.advance()
	}
}

// request starts reading the next window.
func (f *fetcher) request(readAhead bool) {
	w := &window{done: make(chan struct{}), readAhead: readAhead}
	for size := 0; len(w.chunks) < min(len(f.ids), windowChunks); {
		id := f.ids[len(w.chunks)]
		at := f.index.chunks[id]
		if size += int(at.length); size > windowBytes && len(w.chunks) > 0 {
			break
		}
		w.chunks = append(w.chunks, fetched{id: id, at: at, err: errChunkMissing})
	}
	f.ids = f.ids[len(w.chunks):]
	f.pending = append(f.pending, w)
	go func() {
		defer close(w.done)
		if err := f.read(w.chunks); err != nil {
			for i := range w.chunks {
				w.chunks[i] = fetched{err: err}
			}
		}
	}()
}

// readWindow reads chunks of any packs. Damage is reported in the chunks.
func (r *Repository) readWindow(ctx context.Context, window []fetched) error {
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
		readers.Go(func() error { return r.readRun(ctx, run) })
	}
	return readers.Wait()
}

func isNear(first, second location) bool {
	return first.pack == second.pack && second.offset <= first.end()+maxGap
}

// readRun reads sorted chunks of one pack with one request. Damage is reported in the chunks.
func (r *Repository) readRun(ctx context.Context, run []*fetched) error {
	run = slices.Clone(run)
	err := confirmDamage(func() error {
		if err := r.readRunOnce(ctx, run); err != nil {
			return err
		}
		run = slices.DeleteFunc(run, func(chunk *fetched) bool { return !errors.Is(chunk.err, ErrDamaged) })
		if len(run) > 0 {
			return ErrDamaged
		}
		return nil
	})
	if errors.Is(err, ErrDamaged) {
		return nil
	}
	return err
}

func (r *Repository) readRunOnce(ctx context.Context, run []*fetched) error {
	first, last := run[0].at, run[len(run)-1].at
	data, err := r.get(ctx, first.pack.name, int64(first.offset), int64(last.end()-first.offset))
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
		chunk.data, chunk.err = openChunk(aead, chunk.id, chunk.at, stored)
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

func (f *fetcher) reader(chunks int) *chunkReader {
	return &chunkReader{next: f.next, left: chunks}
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
