package records

import (
	"iter"
	"sort"
	"strings"
)

// Term is a value by which a record can be found, such as its name or the ID of its parent.
type Term struct {
	// Field distinguishes the terms of one kind of record.
	Field string
	// Value is compared exactly. A term with an empty value is not indexed.
	Value string
}

// Field names one way to find the records of a kind.
type Field string

// Is returns the term with this value. Several parts form a compound value; only the last may contain a NUL.
func (f Field) Is(parts ...string) Term { return Term{string(f), strings.Join(parts, "\x00")} }

// Indexed is a record that can be found by more than its ID. Snapshots keep the index in memory; nothing is stored.
type Indexed interface {
	// IndexTerms returns a new slice, which must depend on nothing but the record.
	IndexTerms() []Term
}

// Where yields the records of type T that have a term, in the order of their IDs. They must not be changed. A change
// may write while it iterates, as with Snapshot.All.
func Where[T any, P IndexedPointer[T]](s *Snapshot, term Term) iter.Seq[P] {
	return func(yield func(P) bool) {
		s.where(P(nil).Kind(), term, func(r any) bool {
			record, ok := r.(P)
			return !ok || yield(record)
		})
	}
}

// where passes the records of a kind that have a term to yield. See table for why it is not inlined.
//
//go:noinline
func (s *Snapshot) where(kind string, term Term, yield func(record any) bool) {
	t := s.tables[kind].freeze()
	if t == nil {
		return
	}
	indexOf(t).Ascend(posting{Term: term}, func(p posting) bool {
		if p.Term != term {
			return false
		}
		record := s.Get(kind, p.id)
		return record == nil || yield(record)
	})
}

// IndexedPointer is a pointer to an Indexed record of type T.
type IndexedPointer[T any] interface {
	Pointer[T]
	Indexed
}

// FindBy returns the first record of type T that has a term, or nil. It must not be changed.
func FindBy[T any, P IndexedPointer[T]](s *Snapshot, term Term) P {
	record, _ := s.firstWhere(P(nil).Kind(), term).(P)
	return record
}

//go:noinline
func (s *Snapshot) firstWhere(kind string, term Term) (first any) {
	s.where(kind, term, func(record any) bool {
		first = record
		return false
	})
	return first
}

// Count returns the number of records of type T that have a term, without visiting them.
func Count[T any, P IndexedPointer[T]](s *Snapshot, term Term) int {
	return s.tables[P(nil).Kind()].count(term.Field, term.Value, term.Value+"\x00")
}

// CountUnder returns the number of compound terms that begin with the parts of term, in all records of type T.
func CountUnder[T any, P IndexedPointer[T]](s *Snapshot, term Term) int {
	return s.tables[P(nil).Kind()].count(term.Field, term.Value+"\x00", term.Value+"\x01")
}

// count returns the number of postings of a field with from <= value < to.
func (t *table) count(field, from, to string) int {
	if t == nil {
		return 0
	}
	index := indexOf(t)
	rank := func(value string) int {
		bound := posting{Term: Term{field, value}}
		return sort.Search(index.Len(), func(i int) bool {
			p, _ := index.GetAt(i)
			return !p.less(bound)
		})
	}
	return rank(to) - rank(from)
}
