package index

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/btree"
)

// Versions are not stored as JSON, as the other rows are: decoding it was half the cost of a listing, and it made rows
// twice as large. A version is a sequence of varints and length-prefixed strings. A later release may append fields.

// The bits of a version's first field.
const (
	markerBit = 1 << iota
	versionedBit
	importedBit // 0.3 ignores it
)

func (v *version) encode() string {
	w := make(writer, 0, 256)
	w.int(bit(v.DeleteMarker, markerBit) | bit(v.versioned, versionedBit) | bit(v.imported, importedBit))
	w.int(v.Modified.UnixMilli())
	w.int(v.Size)
	w.strings(v.ETag, v.Owner, v.StorageClass, v.null, v.upload, v.manifest)
	w.int(int64(v.chunks))
	w.checksum(v.Checksum)
	for _, pairs := range []map[string]string{v.Tags, v.Headers, v.Metadata} {
		w.pairs(pairs)
	}
	w.int(int64(len(v.Parts)))
	for _, p := range v.Parts {
		w.int(int64(p.Number))
		w.int(p.Size)
		w.strings(p.Blob, p.ETag)
		w.checksum(p.Checksum)
	}
	// An optional field is written if it or any later one is set.
	withLock := v.Lock != (Lock{}) || v.unknown != ""
	if withLock || v.Encryption.Kind != Unencrypted {
		w.encryption(v.Encryption)
	}
	if withLock {
		w.lock(v.Lock)
	}
	return string(w) + v.unknown
}

func decodeVersion(row btree.Row) (*version, error) {
	r, v := &reader{rest: strings.Clone(row.Value)}, new(version) // cloned, or each object would pin a whole page
	v.Key, v.stamp = splitRow(row.Key)
	flags := r.int()
	v.DeleteMarker, v.versioned = flags&markerBit != 0, flags&versionedBit != 0
	v.imported = flags&importedBit != 0
	v.VersionID, v.Modified, v.Size = v.id(), time.UnixMilli(r.int()).UTC(), r.int()
	v.ETag, v.Owner, v.StorageClass = r.string(), r.string(), r.string()
	v.null, v.upload, v.manifest, v.chunks = r.string(), r.string(), r.string(), int(r.int())
	v.Checksum, v.Tags, v.Headers, v.Metadata = r.checksum(), r.pairs(), r.pairs(), r.pairs()
	for range r.length() {
		v.Parts = append(v.Parts,
			Part{Number: int(r.int()), Size: r.int(), Blob: r.string(), ETag: r.string(), Checksum: r.checksum()})
	}
	if r.rest != "" { // the rows of unencrypted objects end here
		v.Encryption = r.encryption()
	}
	if r.rest != "" {
		v.Lock = r.lock()
	}
	if v.unknown = r.rest; r.damaged {
		return v, fmt.Errorf("decode index row %q: truncated", row.Key)
	}
	return v, nil
}

func bit(set bool, value int64) int64 {
	if set {
		return value
	}
	return 0
}

type writer []byte

func (w *writer) int(n int64) { *w = binary.AppendVarint(*w, n) }

func (w *writer) strings(all ...string) {
	for _, s := range all {
		w.int(int64(len(s)))
		*w = append(*w, s...)
	}
}

func (w *writer) checksum(c Checksum) {
	w.strings(c.Algorithm, c.Value)
	w.int(bit(c.Composite, 1))
}

func (w *writer) pairs(pairs map[string]string) {
	w.int(int64(len(pairs)))
	for _, name := range slices.Sorted(maps.Keys(pairs)) {
		w.strings(name, pairs[name])
	}
}

func (w *writer) encryption(e Encryption) {
	w.strings(string(e.Kind), e.KeyARN, e.WrappedKey, e.KeyCheck)
	w.pairs(e.Context)
	w.int(bit(e.BucketKey, 1))
}

func (w *writer) lock(l Lock) {
	w.strings(l.LegalHold, l.Retention.Mode)
	if l.Retention.Mode != "" {
		w.int(l.Retention.Until.UnixMilli())
	}
}

// reader returns zero values for what is not there, and notes that in damaged.
type reader struct {
	rest    string
	damaged bool
}

func (r *reader) int() int64 {
	n, width := binary.Varint([]byte(r.rest[:min(len(r.rest), binary.MaxVarintLen64)]))
	if width <= 0 {
		r.damaged = true
		return 0
	}
	r.rest = r.rest[width:]
	return n
}

// length reads a number of bytes or elements that follow.
func (r *reader) length() int {
	n := r.int()
	if n < 0 || n > int64(len(r.rest)) {
		r.damaged = true
		return 0
	}
	return int(n)
}

func (r *reader) string() (s string) {
	n := r.length()
	s, r.rest = r.rest[:n], r.rest[n:]
	return s
}

func (r *reader) checksum() Checksum {
	return Checksum{Algorithm: r.string(), Value: r.string(), Composite: r.int() != 0}
}

func (r *reader) encryption() Encryption {
	return Encryption{
		Kind:       EncryptionKind(r.string()),
		KeyARN:     r.string(),
		WrappedKey: r.string(),
		KeyCheck:   r.string(),
		Context:    r.pairs(),
		BucketKey:  r.int() != 0,
	}
}

func (r *reader) lock() Lock {
	l := Lock{LegalHold: r.string(), Retention: Retention{Mode: r.string()}}
	if l.Retention.Mode != "" {
		l.Retention.Until = time.UnixMilli(r.int()).UTC()
	}
	return l
}

func (r *reader) pairs() map[string]string {
	n := r.length()
	if n == 0 {
		return nil
	}
	pairs := make(map[string]string, n)
	for range n {
		name := r.string()
		pairs[name] = r.string()
	}
	return pairs
}
