package records

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"reflect"
	"strings"
)

// Snapshot is the records of one account as they were at one moment. It does not change.
type Snapshot struct {
	Account string

	mark      uint64 // revision of the account's mark, 0 for none yet
	markValue []byte
	tables    map[string]map[string]entry // by kind and id
	faults    map[string]error            // why records cannot be read, by kind and id
	owned     map[string]bool             // kinds whose tables are this draft's own
	size      int
}

type entry struct {
	record any
	raw    []byte
	rev    uint64
}

// Get returns a record, nil when there is none that can be read.
func (s *Snapshot) Get(kind, id string) any { return s.tables[kind][id].record }

// Rev returns the revision at which a record was written, 0 when there is none. Retiring markers does not change it.
func (s *Snapshot) Rev(kind, id string) uint64 { return s.tables[kind][id].rev }

// Size is how many bytes the values of all records have.
func (s *Snapshot) Size() int { return s.size }

// Len is how many records of a kind there are.
func (s *Snapshot) Len(kind string) int { return len(s.tables[kind]) }

// All yields the records of a kind, in no order.
func (s *Snapshot) All(kind string) iter.Seq2[string, any] {
	return func(yield func(string, any) bool) {
		for id, e := range s.tables[kind] {
			if !yield(id, e.record) {
				return
			}
		}
	}
}

// Stored yields the stored forms of all records, by "<kind>.<id>" and in no order. They must not be changed.
func (s *Snapshot) Stored() iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		for kind, table := range s.tables {
			for id, e := range table {
				if !yield(kind+"."+id, e.raw) {
					return
				}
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
	return other != nil && reflect.ValueOf(s.tables[kind]).Pointer() == reflect.ValueOf(other.tables[kind]).Pointer()
}

// Fault returns why a record of the account cannot be read, nil when all can. Then the snapshot does not show
// everything, and nothing may follow from what is not in it.
func (s *Snapshot) Fault() error {
	for where, err := range s.faults {
		return fmt.Errorf("%s.%s: %w", s.Account, where, err)
	}
	return nil
}

// draft is a copy that can be written to. Tables are copied when they are.
func (s *Snapshot) draft() *Snapshot {
	next := &Snapshot{
		Account: s.Account, mark: s.mark, markValue: s.markValue, tables: maps.Clone(s.tables),
		faults: map[string]error{}, owned: map[string]bool{}, size: s.size,
	}
	maps.Copy(next.faults, s.faults)
	if next.tables == nil {
		next.tables = map[string]map[string]entry{}
	}
	return next
}

func (s *Snapshot) own(kind string) map[string]entry {
	if !s.owned[kind] {
		table := maps.Clone(s.tables[kind])
		if table == nil {
			table = map[string]entry{}
		}
		s.tables[kind], s.owned[kind] = table, true
	}
	return s.tables[kind]
}

func (s *Snapshot) set(kind, id string, e entry) {
	table := s.own(kind)
	s.size += len(e.raw) - len(table[id].raw)
	table[id] = e
	delete(s.faults, kind+"."+id)
}

func (s *Snapshot) remove(kind, id string) {
	table := s.own(kind)
	s.size -= len(table[id].raw)
	delete(table, id)
	delete(s.faults, kind+"."+id)
}
