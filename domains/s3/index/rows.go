package index

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/mulgadc/spinifex/foundation/state/btree"
)

// The first byte of a row's key.
const (
	eventRows    = "e"
	sequenceRow  = "f"
	manifestRows = "m"
	versionRows  = "o"
	uploadRows   = "u"
)

const (
	// keyEnd follows an object's key. It sorts below whatever a longer key continues with, an escaped NUL included.
	keyEnd     = "\x00\x01"
	escapedNUL = "\x00\xff"
	// stampLen is the length of a version's stamp and of an upload's ID in a row's key: a number and random bytes.
	stampLen = 12
)

// rowPrefix is what the rows of all keys with a prefix begin with.
func rowPrefix(kind, prefix string) string {
	return kind + strings.ReplaceAll(prefix, "\x00", escapedNUL)
}

// rowsOf is what the rows of exactly one key begin with.
func rowsOf(kind, key string) string { return rowPrefix(kind, key) + keyEnd }

// past returns the least string above all that begin with prefix.
func past(prefix string) string {
	end := []byte(prefix)
	for end[len(end)-1] == 0xff {
		end = end[:len(end)-1]
	}
	end[len(end)-1]++
	return string(end)
}

// splitRow returns the object's key in a row's key, and what follows it.
func splitRow(row string) (key, rest string) {
	key, rest, _ = strings.Cut(row[1:], keyEnd)
	return strings.Clone(strings.ReplaceAll(key, escapedNUL, "\x00")), rest
}

// newStamp returns a unique string that sorts by n.
func newStamp(n uint64) string {
	var stamp [stampLen]byte
	binary.BigEndian.PutUint64(stamp[:], n)
	rand.Read(stamp[8:])
	return string(stamp[:])
}

// stampID is a stamp as clients see it.
func stampID(stamp string) string { return hex.EncodeToString([]byte(stamp)) }

func parseStamp(id string) (string, bool) {
	stamp, err := hex.DecodeString(id)
	return string(stamp), err == nil && len(stamp) == stampLen
}

// version is the row of an Object.
type version struct {
	Object
	stamp string
	// versioned is false for the null version.
	versioned bool
	// imported says that a restore wrote it, at some time after its date.
	imported bool
	// null is the stamp that the key's null version had when this one was written; it may have been deleted since.
	// A key's latest version thus leads to its null version without a search.
	null string
	// manifest, if set, names the rows that hold the parts; chunks is their number.
	manifest string
	chunks   int
	// upload is the ID of the multipart upload that it was made from.
	upload string
	// unknown holds the fields of a later release, which a rewrite keeps.
	unknown string
}

func (v *version) rowKey() string { return rowsOf(versionRows, v.Key) + v.stamp }

func (v *version) chunkKey(n int) string { return fmt.Sprintf("%s%s.%d", manifestRows, v.manifest, n) }

func (v *version) id() string {
	if v.versioned {
		return stampID(v.stamp)
	}
	return NullVersion
}

// summary returns the Object without its parts; nil for a nil version.
func (v *version) summary() *Object {
	if v == nil {
		return nil
	}
	o := v.Object
	o.Parts = nil
	return &o
}

func decode[T any](row btree.Row) (v T, err error) {
	if err := json.Unmarshal([]byte(row.Value), &v); err != nil {
		return v, fmt.Errorf("decode index row %q: %w", row.Key, err)
	}
	return v, nil
}

func putRow(tx *btree.Tx, key string, v any) error {
	value, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode index row %q: %w", key, err)
	}
	tx.Put(key, string(value))
	return nil
}

func blobsOf(parts []Part) (blobs []string) {
	for _, p := range parts {
		if p.Blob != "" {
			blobs = append(blobs, p.Blob)
		}
	}
	return blobs
}
