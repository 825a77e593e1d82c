package repository

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
)

// A segment is complete at segmentBlobs entries or segmentBytes bytes of entries.
const (
	segmentBlobs = 1024
	segmentBytes = 256 << 10
)

// blobEntry describes a blob in a segment of the catalog.
type blobEntry struct {
	name    string
	size    int64
	written int64 // in nanoseconds
	chunks  []chunkID
}

// fingerprint identifies the bytes of a blob without reading them. The name is not enough: a cloud that was restored
// from an older backup can use a name again.
type fingerprint [16]byte

func (e blobEntry) fingerprint() fingerprint {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %d %s", e.size, e.written, e.name))
	return fingerprint(sum[:16])
}

func (e blobEntry) appendTo(b []byte) []byte {
	b = appendText(b, e.name)
	b = binary.AppendUvarint(b, uint64(e.size))
	b = binary.AppendUvarint(b, uint64(e.written))
	b = binary.AppendUvarint(b, uint64(len(e.chunks)))
	for _, id := range e.chunks {
		b = append(b, id[:]...)
	}
	return b
}

func decodeSegment(data []byte) ([]blobEntry, error) {
	var entries []blobEntry
	d := decoder{rest: data}
	for d.more() {
		e := blobEntry{name: d.text()}
		e.size = int64(d.number())
		e.written = int64(d.number())
		e.chunks = make([]chunkID, d.count())
		for i := range e.chunks {
			e.chunks[i] = d.id()
		}
		entries = append(entries, e)
	}
	return entries, d.err
}

// segment is a chunk with blob entries, and the set of those that belong to a backup.
type segment struct {
	id   chunkID
	live [segmentBlobs / 8]byte
}

func (s *segment) include(entry int) { s.live[entry/8] |= 1 << (entry % 8) }

func (s *segment) includes(entry int) bool { return s.live[entry/8]&(1<<(entry%8)) != 0 }

func (s *segment) count() (n int) {
	for _, b := range s.live {
		n += bits.OnesCount8(b)
	}
	return n
}

func encodeCatalog(segments []*segment) []byte {
	var data []byte
	for _, s := range segments {
		if s.count() > 0 {
			data = append(append(data, s.id[:]...), s.live[:]...)
		}
	}
	return data
}

// eachSegment visits the segments of a catalog with all their entries. The entries of a damaged segment are nil.
func (x *index) eachSegment(ctx context.Context, catalog tree, visit func(*segment, []blobEntry) error) error {
	leaves, _, err := x.resolve(ctx, catalog)
	if err != nil {
		return err
	}
	data, err := x.readAll(ctx, leaves)
	if err != nil {
		return err
	}
	var segments []*segment
	var ids []chunkID
	d := decoder{rest: data}
	for d.more() {
		s := &segment{id: d.id()}
		copy(s.live[:], d.bytes(len(s.live)))
		segments = append(segments, s)
		ids = append(ids, s.id)
	}
	if d.err != nil {
		return d.err
	}
	chunks := x.fetch(ctx, ids)
	defer chunks.close()
	for _, s := range segments {
		var entries []blobEntry
		data, err := chunks.next()
		if err == nil {
			entries, err = decodeSegment(data)
		}
		if err != nil && !errors.Is(err, ErrDamaged) {
			return err
		}
		if err != nil {
			entries = nil
		}
		if err := visit(s, entries); err != nil {
			return err
		}
	}
	return nil
}
