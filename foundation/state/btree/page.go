package btree

import (
	"encoding/binary"
	"errors"
	"slices"
	"strings"

	"github.com/klauspost/compress/s2"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

const (
	rootID = "root"
	// format is the first byte of a stored page.
	format = 1
	// maxDecoded keeps a damaged length from exhausting memory.
	maxDecoded = 8 << 20
)

var errDamaged = errors.New("damaged page")

// Row is a key and its value.
type Row struct{ Key, Value string }

func (r Row) size() int { return len(r.Key) + len(r.Value) }

// page is a node of a tree. It is immutable once it is shared.
type page struct {
	id  string
	rev uint64 // 0 until it is stored
	// level is 0 for a leaf. A row of an inner page holds the low bound and the ID of a child.
	level int
	// The page covers low <= key < high. An empty high is unbounded.
	low, high string
	rows      []Row
}

func (p *page) covers(key string) bool { return p.low <= key && (p.high == "" || key < p.high) }

// reaches reports whether no later page has keys below end.
func (p *page) reaches(end string) bool { return p.high == "" || end <= p.high }

// search returns the position of the first row at or after key, and whether that row has the key.
func (p *page) search(key string) (int, bool) {
	return slices.BinarySearchFunc(p.rows, key, func(r Row, key string) int { return strings.Compare(r.Key, key) })
}

// between returns the rows with from <= key < to.
func (p *page) between(from, to string) []Row {
	i, _ := p.search(from)
	j, _ := p.search(to)
	return p.rows[i:max(i, j)]
}

// child returns the ID of the child that covers a key which p covers.
func (p *page) child(key string) string {
	i, found := p.search(key)
	if !found {
		i--
	}
	return p.rows[i].Value
}

func (p *page) size() (n int) {
	for _, r := range p.rows {
		n += r.size()
	}
	return n
}

// encode returns the format, the level, and then compressed: the bounds and the rows, each string after its length.
func (p *page) encode() []byte {
	raw := make([]byte, 0, len(p.low)+len(p.high)+p.size()+4*(len(p.rows)+1))
	add := func(s string) { raw = append(binary.AppendUvarint(raw, uint64(len(s))), s...) }
	add(p.low)
	add(p.high)
	for _, r := range p.rows {
		add(r.Key)
		add(r.Value)
	}
	//lint:ignore SA1019 S2 is the stored format, which earlier releases must read.
	return append([]byte{format, byte(p.level)}, s2.Encode(nil, raw)...)
}

func decodePage(id string, rev uint64, stored []byte) (*page, error) {
	if len(stored) < 2 {
		return nil, errDamaged
	}
	if stored[0] != format {
		return nil, kvstore.ErrNewerVersion
	}
	if n, err := s2.DecodedLen(stored[2:]); err != nil || n > maxDecoded {
		return nil, errDamaged
	}
	raw, err := s2.Decode(nil, stored[2:])
	if err != nil {
		return nil, errDamaged
	}
	text, at := string(raw), 0 // all strings of the page share one allocation
	next := func() string {
		n, width := binary.Uvarint(raw[at:])
		if width <= 0 || n > uint64(len(raw)-at-width) {
			err = errDamaged
			return ""
		}
		at += width + int(n)
		return text[at-int(n) : at]
	}
	p := &page{id: strings.Clone(id), rev: rev, level: int(stored[1]), low: next(), high: next()}
	for err == nil && at < len(raw) {
		p.rows = append(p.rows, Row{Key: next(), Value: next()})
	}
	if err != nil || p.level > 0 && (len(p.rows) == 0 || p.rows[0].Key != p.low) {
		return nil, errDamaged
	}
	return p, nil
}
