package records

import (
	"slices"
	"strings"
	"sync/atomic"

	"github.com/tidwall/btree"
)

// treeDegree keeps the nodes small, because each write copies one on every level.
const treeDegree = 8

// table holds the records of one kind and their index in copy-on-write B-trees, so that snapshots share all nodes but
// those that a change writes. A nil table is empty.
//
// No field or method signature names a tree's type, and methods that use a tree are not inlined. Otherwise the compiler
// would generate the hundreds of methods of the trees again in every package that uses a Snapshot.
type table struct {
	rows, index any // see rowsOf and indexOf
	// frozen is set once a second snapshot or an iterator uses the table. It never changes after that.
	frozen atomic.Bool

	// identity stands for this table, and base for the one that it was copied from, without keeping that one alive.
	identity, base *byte
	// written lists the IDs that may differ from the base.
	written []string
}

func rowsOf(t *table) *btree.Map[string, *row] { return t.rows.(*btree.Map[string, *row]) }

func indexOf(t *table) *btree.BTreeG[posting] { return t.index.(*btree.BTreeG[posting]) }

type row struct {
	entry
	// terms are sorted. They are kept so that the index stays correct if a change modifies a record and puts it again.
	terms []Term
}

// posting says that the record with an ID has a term.
type posting struct {
	Term
	id string
}

func (p posting) less(other posting) bool {
	if order := p.compare(other.Term); order != 0 {
		return order < 0
	}
	return p.id < other.id
}

func (t Term) compare(other Term) int {
	if t.Field != other.Field {
		return strings.Compare(t.Field, other.Field)
	}
	return strings.Compare(t.Value, other.Value)
}

// freeze makes later writes go to a copy, and returns t.
func (t *table) freeze() *table {
	if t != nil && !t.frozen.Load() {
		t.frozen.Store(true)
	}
	return t
}

// writable returns t, or a copy if t is frozen.
func (t *table) writable() *table {
	if t == nil {
		return &table{
			identity: new(byte),
			rows:     btree.NewMap[string, *row](treeDegree),
			index:    btree.NewBTreeGOptions(posting.less, btree.Options{Degree: treeDegree, NoLocks: true}),
		}
	}
	if !t.frozen.Load() {
		return t
	}
	// Copy writes to the tree's header, which other goroutines read, so it gets a private one.
	rows, index := *rowsOf(t), *indexOf(t)
	return &table{rows: rows.Copy(), index: index.Copy(), identity: new(byte), base: t.identity}
}

//go:noinline
func (t *table) len() int {
	if t == nil {
		return 0
	}
	return rowsOf(t).Len()
}

//go:noinline
func (t *table) get(id string) (entry, bool) {
	if t == nil {
		return entry{}, false
	}
	r, ok := rowsOf(t).Get(id)
	if !ok {
		return entry{}, false
	}
	return r.entry, true
}

// scan passes the entries to yield in the order of their IDs, and reports whether yield accepted them all.
//
//go:noinline
func (t *table) scan(yield func(id string, e entry) bool) bool {
	more := true
	if t != nil {
		rowsOf(t).Scan(func(id string, r *row) bool {
			more = yield(id, r.entry)
			return more
		})
	}
	return more
}

// set stores an entry and returns the one that it replaces, or the zero entry.
func (t *table) set(id string, e entry) entry {
	next := &row{entry: e}
	if indexed, ok := e.record.(Indexed); ok {
		terms := slices.DeleteFunc(indexed.IndexTerms(), func(term Term) bool { return term.Value == "" })
		slices.SortFunc(terms, Term.compare)
		next.terms = slices.Compact(terms)
	}
	old, replaced := rowsOf(t).Set(id, next)
	if !replaced {
		old = &row{}
	}
	t.reindex(id, old.terms, next.terms)
	t.noteWrite(id)
	return old.entry
}

// remove deletes an entry and returns it, or the zero entry.
func (t *table) remove(id string) entry {
	old, ok := rowsOf(t).Delete(id)
	if !ok {
		return entry{}
	}
	t.reindex(id, old.terms, nil)
	t.noteWrite(id)
	return old.entry
}

func (t *table) noteWrite(id string) {
	if t.base != nil {
		t.written = append(t.written, id)
	}
}

func (t *table) reindex(id string, before, after []Term) {
	for len(before)+len(after) > 0 { // both are sorted
		switch {
		case len(after) == 0 || len(before) > 0 && before[0].compare(after[0]) < 0:
			indexOf(t).Delete(posting{before[0], id})
			before = before[1:]
		case len(before) == 0 || before[0] != after[0]:
			indexOf(t).Set(posting{after[0], id})
			after = after[1:]
		default:
			before, after = before[1:], after[1:]
		}
	}
}
