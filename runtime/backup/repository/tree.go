package repository

import (
	"context"
	"io"
	"math/rand/v2"
	"slices"
)

// The chunks of a tree are small, about 4 KiB, because records change one at a time all over a bucket.
const (
	minCut = 2 << 10
	maxCut = 32 << 10
	// cutBits is how many bits of the rolling hash must be zero at a boundary.
	cutBits = 11
)

// tree is a stored byte stream. At depth 0 the root is its only chunk; otherwise the tree with one level less contains
// the IDs of its chunks.
type tree struct {
	Root  []byte `json:"root"`
	Depth int    `json:"depth"`
}

// treeWriter cuts a stream where a gear hash of the last 64 bytes has a certain form, so that an insertion or a
// deletion moves no later boundary.
type treeWriter struct {
	packer  *packer
	gear    [256]uint64
	hash    uint64
	pending []byte
	ids     []byte
}

func (p *packer) newTree() *treeWriter {
	w := &treeWriter{packer: p}
	source := rand.NewChaCha8([32]byte{})
	for i := range w.gear {
		w.gear[i] = source.Uint64()
	}
	return w
}

func (w *treeWriter) Write(data []byte) (int, error) {
	for i, b := range data {
		w.pending = append(w.pending, b)
		w.hash = w.hash<<1 + w.gear[b]
		if len(w.pending) >= maxCut || len(w.pending) >= minCut && w.hash>>(64-cutBits) == 0 {
			if err := w.cut(); err != nil {
				return i, err
			}
		}
	}
	return len(data), nil
}

func (w *treeWriter) cut() error {
	id, err := w.packer.add(w.pending, true)
	w.pending = w.pending[:0]
	w.ids = append(w.ids, id[:]...)
	return err
}

func (w *treeWriter) finish() (tree, error) {
	if len(w.pending) > 0 || len(w.ids) == 0 {
		if err := w.cut(); err != nil {
			return tree{}, err
		}
	}
	if len(w.ids) == idSize {
		return tree{Root: w.ids}, nil
	}
	t, err := w.packer.addTree(w.ids)
	t.Depth++
	return t, err
}

func (p *packer) addTree(data []byte) (tree, error) {
	w := p.newTree()
	if _, err := w.Write(data); err != nil {
		return tree{}, err
	}
	return w.finish()
}

// resolve returns the IDs of the chunks that have a tree's content, and of the chunks above them.
func (x *index) resolve(ctx context.Context, t tree) (leaves, inner []chunkID, err error) {
	level := t.Root
	for depth := t.Depth; ; depth-- {
		d := decoder{rest: level}
		var ids []chunkID
		for d.more() {
			ids = append(ids, d.id())
		}
		if depth == 0 || d.err != nil {
			return ids, inner, d.err
		}
		inner = append(inner, ids...)
		if level, err = x.readAll(ctx, ids); err != nil {
			return nil, inner, err
		}
	}
}

func (x *index) readAll(ctx context.Context, ids []chunkID) ([]byte, error) {
	chunks := x.fetch(ctx, ids)
	defer chunks.close()
	return io.ReadAll(chunks.reader(len(ids)))
}

// treeChunks returns the IDs of all chunks of a tree. With an error, it returns those that it could find.
func (x *index) treeChunks(ctx context.Context, t tree) ([]chunkID, error) {
	leaves, inner, err := x.resolve(ctx, t)
	return slices.Concat(inner, leaves), err
}
