package series

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// root is the stored state of one series. It is written in one atomic batch with the chunks that it gains or loses.
type root struct {
	// position is the last record of the log whose points the series contains.
	position uint64
	// nextChunk numbers the chunks, which never change.
	nextChunk uint64
	// parts may overlap in time, because points can arrive late.
	parts []part
	// revision is that of the key, or 0 if there is none.
	revision uint64
}

// part is a block of cells of one tier. It is either a chunk with its own key, or a tail that the root contains.
type part struct {
	tier tier
	// first and last are the times of its oldest and newest cell.
	first, last int64
	size        int
	// chunk is 0 for a tail.
	chunk uint64
	tail  []byte
}

func accountPrefix(account string) string { return "series." + account + "." }

func rootKey(account string, id identity) string { return accountPrefix(account) + id.id().String() }

func chunkKey(rootKey string, chunk uint64) string {
	return rootKey + "." + strconv.FormatUint(chunk, 36)
}

func (r *root) encode() []byte {
	b := appendNumber(appendNumber([]byte{format}, r.position), r.nextChunk)
	for _, p := range r.parts {
		b = appendNumber(appendNumber(appendNumber(b, p.tier), p.first), p.last-p.first)
		if p.chunk == 0 {
			b = appendText(append(b, 0), p.tail)
		} else {
			b = appendNumber(appendNumber(b, r.nextChunk-p.chunk), p.size)
		}
	}
	return b
}

func decodeRoot(stored []byte) (*root, error) {
	rest, err := checkFormat(stored)
	if err != nil {
		return nil, err
	}
	d := decoder{rest: rest}
	r := &root{position: d.number(), nextChunk: d.number()}
	for d.more() {
		p := part{tier: tier(d.below(int(expired))), first: d.time()}
		p.last = p.first + d.time()
		if age := d.number(); age == 0 {
			p.tail = d.bytes()
			p.size = len(p.tail)
		} else if age < r.nextChunk {
			p.chunk = r.nextChunk - age
			p.size = d.below(maxDecoded)
		} else {
			d.fail()
		}
		r.parts = append(r.parts, p)
	}
	return r, d.err
}

// readRoot returns an empty root for a series that is not stored.
func (s *Store) readRoot(ctx context.Context, key string) (*root, error) {
	entry, err := s.bucket.Get(ctx, key)
	if errors.Is(err, kvstore.ErrNotFound) {
		return &root{}, nil
	}
	var r *root
	if err == nil {
		r, err = decodeRoot(entry.Value)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", key, err)
	}
	r.revision = entry.Rev
	return r, nil
}

// readBlock returns the block of a part, or kvstore.ErrNotFound if its chunk has been replaced.
func (s *Store) readBlock(ctx context.Context, rootKey string, p part) ([]byte, error) {
	if p.chunk == 0 {
		return p.tail, nil
	}
	entry, err := s.bucket.GetShared(ctx, chunkKey(rootKey, p.chunk))
	return entry.Value, err
}
