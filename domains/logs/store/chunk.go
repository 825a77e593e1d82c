package store

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/state/btree"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

// BlobPrefix begins the keys of all chunks in the object store.
const BlobPrefix = "logs/"

// chunk describes some events of a stream. Its row has it as JSON, a newline, and the data if there is no blob.
type chunk struct {
	First int64 `json:"first"`
	Last  int64 `json:"last"`
	// Base is added to the sequence numbers in the data, which is written before the stream assigns them.
	Base int64 `json:"base,omitzero"`
	// Size is compressed, Raw is not.
	Size int64  `json:"size"`
	Raw  int    `json:"raw"`
	Blob string `json:"blob,omitzero"`
	// Key is set if the data is encrypted.
	Key *DataKey `json:"key,omitzero"`

	key, inline  string
	stream       *Stream
	spans        []span // in place of stream, for a row of the journal
	plaintextKey []byte // set by openKeys
}

// chunkKey is where the chunks of a stream begin that reach a time.
func chunkKey(st *Stream, last int64) string {
	return fmt.Sprintf("%s%s%016x", chunkRows, st.path(), last)
}

func parseChunk(row btree.Row) (*chunk, error) {
	head, inline, _ := strings.Cut(row.Value, "\n")
	c := &chunk{key: row.Key, inline: inline}
	if err := json.Unmarshal([]byte(head), c); err != nil {
		return nil, fmt.Errorf("read chunk %s: %w", row.Key, err)
	}
	return c, nil
}

// add writes the chunk's row and counts it in its stream.
func (c *chunk) add(tx *btree.Tx, st *Stream) error {
	head, err := json.Marshal(c)
	tx.Put(c.key, string(head)+"\n"+c.inline)
	if st.Bytes == 0 || c.Last < st.Oldest {
		st.Oldest = c.Last
	}
	if st.Bytes += c.Size; c.Blob == "" {
		st.Inline++
	}
	return err
}

// remove undoes add. It reports false if another process has removed or replaced the chunk.
func (c *chunk) remove(tx *btree.Tx, st *Stream) bool {
	value, _ := tx.Get(c.key)
	if current, err := parseChunk(btree.Row{Value: value}); err != nil || current.Blob != c.Blob {
		return false
	}
	tx.Delete(c.key)
	if st.Bytes -= c.Size; c.Blob == "" {
		st.Inline--
	}
	return true
}

// seal sorts events and creates a chunk of them, with a blob if it has more than maxInline bytes. groupKey may be nil.
func (s *Store) seal(ctx context.Context, events []Event, maxInline int, groupKey *DataKey) (*chunk, error) {
	slices.SortFunc(events, func(a, b Event) int { return a.compare(b.Position) })
	data, raw, err := s.codec.encode(events)
	if err != nil {
		return nil, err
	}
	c := &chunk{First: events[0].Time, Last: events[len(events)-1].Time, Raw: raw}
	inline := len(data) <= maxInline
	if c.Key, err = s.keyFor(groupKey, inline); err != nil {
		return nil, err
	}
	if c.Key != nil {
		if data, err = s.encrypt(ctx, c.Key, data); err != nil {
			return nil, err
		}
	}
	c.Size = int64(len(data))
	if inline {
		c.inline = string(data)
		return c, nil
	}
	c.Blob = objectstore.NewKey(BlobPrefix)
	_, err = s.blobs.Put(ctx, c.Blob, bytes.NewReader(data), c.Size)
	return c, err
}

// data returns a chunk's encoded events. An encrypted chunk needs openKeys first.
func (s *Store) data(ctx context.Context, c *chunk) ([]byte, error) {
	data, err := s.storedData(ctx, c)
	if err != nil || c.Key == nil {
		return data, err
	}
	return decrypt(c.plaintextKey, data)
}

func (s *Store) storedData(ctx context.Context, c *chunk) ([]byte, error) {
	if c.Blob == "" {
		return []byte(c.inline), nil
	}
	body, err := s.blobs.Get(ctx, c.Blob, 0, c.Size)
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()
	data := make([]byte, c.Size)
	_, err = io.ReadFull(body, data)
	return data, err
}

// discardRejected deletes the blobs of new chunks whose transaction has failed with err. It keeps those that an earlier
// run of the transaction has stored. Nodes often race, so leaving all of them to the sweep would waste much space.
func (s *Store) discardRejected(ctx context.Context, st *Stream, err error, chunks ...*chunk) {
	if !btree.MayHaveCommitted(err) {
		s.discard(ctx, chunks...)
		return
	}
	if s.table.Barrier(ctx) != nil {
		return
	}
	for _, c := range chunks {
		stored, err := s.chunks(ctx, []*Stream{{ID: st.ID, Group: st.Group}}, c.First)
		if err == nil && !slices.ContainsFunc(stored, func(other *chunk) bool { return other.Blob == c.Blob }) {
			s.discard(ctx, c)
		}
	}
}

// discard deletes the blobs of chunks that have no row.
func (s *Store) discard(ctx context.Context, chunks ...*chunk) {
	for _, c := range chunks {
		if c.Blob != "" {
			_ = s.blobs.Delete(ctx, c.Blob) // or else the sweep does
		}
	}
}

// chunks returns the chunks of some streams of one group that reach a time, in key order. It reads no page twice, and
// none that has only other chunks.
func (s *Store) chunks(ctx context.Context, streams []*Stream, since int64) (found []*chunk, err error) {
	err = s.eachChunk(ctx, streams, since, func(c *chunk) error {
		found = append(found, c)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return found, nil
}

// eachChunk visits the result of chunks without holding it.
func (s *Store) eachChunk(ctx context.Context, streams []*Stream, since int64, visit func(*chunk) error) (err error) {
	var rows []btree.Row
	covered := "" // rows has what is left of the page that ends here
	for _, st := range slices.SortedFunc(slices.Values(streams), func(a, b *Stream) int { return cmp.Compare(a.ID, b.ID) }) {
		from, to := chunkKey(st, since), btree.End(chunkRows+st.path())
		for {
			for ; len(rows) > 0 && rows[0].Key < to; rows = rows[1:] {
				if rows[0].Key < from {
					continue
				}
				c, err := parseChunk(rows[0])
				if err != nil {
					return err
				}
				// A chunk must not keep its whole page in memory.
				c.key = strings.Clone(c.key)
				c.inline = strings.Clone(c.inline)
				c.stream = st
				if err := visit(c); err != nil {
					return err
				}
			}
			if covered >= to {
				break
			}
			if rows, covered, err = s.table.Scan(ctx, max(from, covered), btree.End(chunkRows)); err != nil {
				return err
			}
			covered = cmp.Or(covered, btree.End(chunkRows))
		}
	}
	return nil
}

// Blobs tells the sweep which blobs are in use.
func (s *Store) Blobs(ctx context.Context, keep func(key string)) error {
	if err := s.table.Barrier(ctx); err != nil {
		return err
	}
	for row, err := range s.table.Rows(ctx, chunkRows, btree.End(chunkRows)) {
		if err != nil {
			return err
		}
		c, err := parseChunk(row)
		if err != nil {
			return err
		}
		if c.Blob != "" {
			keep(c.Blob)
		}
	}
	if err := s.resultBlobs(ctx, keep); err != nil {
		return err
	}
	return s.retiredBlobs(ctx, keep) // last, so that a blob that a merge retires meanwhile is not missed
}
