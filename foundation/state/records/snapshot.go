package records

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"strings"
)

// Snapshot is the records of one account as they were at one moment. It does not change.
type Snapshot struct {
	Account string

	mark      uint64 // revision of the account's mark, 0 for none yet
	markValue []byte
	tables    map[string]*table // by kind
	faults    map[string]error  // why records cannot be read, by kind and id
	size      int
}

type entry struct {
	record any
	raw    []byte
	rev    uint64
}

// lookup returns the entry of a record, or the zero entry.
func (s *Snapshot) lookup(kind, id string) (entry, bool) { return s.tables[kind].get(id) }

// Get returns a record, nil when there is none that can be read.
func (s *Snapshot) Get(kind, id string) any {
	e, _ := s.lookup(kind, id)
	return e.record
}

// Rev returns the revision at which a record was written, 0 when there is none. Retiring markers does not change it.
func (s *Snapshot) Rev(kind, id string) uint64 {
	e, _ := s.lookup(kind, id)
	return e.rev
}

// Size is how many bytes the values of all records have.
func (s *Snapshot) Size() int { return s.size }

// Len is how many records of a kind there are.
func (s *Snapshot) Len(kind string) int { return s.tables[kind].len() }

// All yields the records of a kind, in the order of their IDs. A change may write while it iterates: a record that it
// deletes or adds meanwhile is not yielded.
func (s *Snapshot) All(kind string) iter.Seq2[string, any] {
	return func(yield func(string, any) bool) { s.each(kind, yield) }
}

// each implements All. See table for why it is not inlined.
//
//go:noinline
func (s *Snapshot) each(kind string, yield func(id string, record any) bool) {
	t := s.tables[kind].freeze()
	if t == nil {
		return
	}
	rowsOf(t).Scan(func(id string, r *row) bool {
		record := r.record
		if s.tables[kind] != t {
			record = s.Get(kind, id)
		}
		return record == nil || yield(id, record)
	})
}

// Stored yields the stored forms of all records, by "<kind>.<id>" and in no order. They must not be changed.
func (s *Snapshot) Stored() iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		for kind, t := range s.tables {
			if !t.freeze().scan(func(id string, e entry) bool { return yield(kind+"."+id, e.raw) }) {
				return
			}
		}
	}
}

// NewSnapshot makes a snapshot of what Stored has yielded, to look at. Records of unknown kinds are passed over; what
// cannot be read is an error.
func NewSnapshot(account string, stored map[string]json.RawMessage, kinds Kinds) (*Snapshot, error) {
	s := (&Snapshot{Account: account}).draft()
	for name, raw := range stored {
		record, err := kinds.Decode(account+"."+name, raw)
		if errors.Is(err, ErrUnknownKind) {
			continue
		}
		if err != nil {
			return nil, err
		}
		kind, id, _ := strings.Cut(name, ".")
		s.set(kind, id, entry{record: record, raw: raw})
	}
	return s, nil
}

// Same reports whether no record of a kind was written between two snapshots of an account. It compares none of them.
func (s *Snapshot) Same(other *Snapshot, kind string) bool {
	return other != nil && s.tables[kind] == other.tables[kind]
}

// Fault returns why a record of the account cannot be read, nil when all can. Then the snapshot does not show
// everything, and nothing may follow from what is not in it.
func (s *Snapshot) Fault() error {
	for where, err := range s.faults {
		return fmt.Errorf("%s.%s: %w", s.Account, where, err)
	}
	return nil
}

// draft returns a copy that can be written to. Its cost does not depend on the number of records. If s is a draft too,
// neither sees the later writes of the other.
func (s *Snapshot) draft() *Snapshot {
	next := *s
	next.tables = make(map[string]*table, len(s.tables))
	for kind, t := range s.tables {
		next.tables[kind] = t.freeze()
	}
	next.faults = map[string]error{}
	maps.Copy(next.faults, s.faults)
	return &next
}

// own returns the table of a kind for writing.
func (s *Snapshot) own(kind string) *table {
	t := s.tables[kind].writable()
	s.tables[kind] = t
	return t
}

func (s *Snapshot) set(kind, id string, e entry) {
	old := s.own(kind).set(id, e)
	s.size += len(e.raw) - len(old.raw)
	delete(s.faults, kind+"."+id)
}

func (s *Snapshot) remove(kind, id string) {
	old := s.own(kind).remove(id)
	s.size -= len(old.raw)
	delete(s.faults, kind+"."+id)
}
