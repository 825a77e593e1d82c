package store

import (
	"bytes"
	"sort"

	"github.com/tidwall/btree"
)

const (
	// recordWeight is added to the bytes of each record, because a start reads them one by one.
	recordWeight = 4 << 10
	// minCarry is how many bytes a record carries at least while the log is too heavy.
	minCarry = 32 << 10
)

// Event is a change. Before is nil for a new key.
type Event struct{ Item, Before *Item }

func (e Event) size() int { return e.Item.size() + e.Before.size() }

// segment describes a record at or above the floor.
type segment struct {
	weight int
	keys   []string
}

// located is an item and the number of the last record that has it.
type located struct {
	*Item
	record uint64
}

// state is what follows from the records. It does no I/O.
type state struct {
	limits   Limits
	items    btree.Map[string, located]
	expiring map[string]*Item
	bytes    int
	revision int64

	// history has every event after the revision compacted.
	history      []Event
	historyBytes int
	compacted    int64

	last        uint64
	fingerprint string
	segments    []segment
	// weight is that of the segments, dropped that of all that have fallen below the floor.
	weight, dropped int
}

func (s *state) floor() uint64 { return s.last + 1 - uint64(len(s.segments)) }

func (s *state) get(key string) *Item {
	found, _ := s.items.Get(key)
	return found.Item
}

// apply takes the record after the last.
func (s *state) apply(r *record, sealed []byte) {
	s.last, s.fingerprint, s.revision = s.last+1, fingerprint(sealed), r.Revision
	added := segment{weight: len(sealed) + recordWeight}
	for _, item := range r.Carried {
		s.set(item)
		added.keys = append(added.keys, item.Key)
	}
	for _, item := range r.Changes {
		event := s.set(item)
		s.history, s.historyBytes = append(s.history, event), s.historyBytes+event.size()
		added.keys = append(added.keys, item.Key)
	}
	for s.historyBytes > s.limits.History {
		s.compact(s.history[0].Item.Modified)
	}
	s.segments, s.weight = append(s.segments, added), s.weight+added.weight
	for s.floor() < uint64(r.Floor) {
		s.weight, s.dropped = s.weight-s.segments[0].weight, s.dropped+s.segments[0].weight
		s.segments = s.segments[1:]
	}
}

func (s *state) set(item Item) Event {
	item.Value = bytes.Clone(item.Value) // or it would keep its whole record in memory
	before := s.get(item.Key)
	s.bytes += item.size() - before.size()
	delete(s.expiring, item.Key)
	if item.TTL > 0 {
		s.expiring[item.Key] = &item
	}
	if item.Version == 0 {
		s.items.Delete(item.Key)
	} else {
		s.items.Set(item.Key, located{&item, s.last})
	}
	return Event{&item, before}
}

// since returns the events after a revision.
func (s *state) since(revision int64) []Event {
	return s.history[sort.Search(len(s.history), func(i int) bool { return s.history[i].Item.Modified > revision }):]
}

func (s *state) compact(revision int64) {
	kept := s.since(revision)
	old := s.history[:len(s.history)-len(kept)]
	for _, e := range old {
		s.historyBytes -= e.size()
	}
	clear(old)
	s.history, s.compacted = kept, max(s.compacted, revision)
}

// scan visits the keys from key to before end, "" for no end, as they were at a revision that history covers.
func (s *state) scan(key, end string, revision int64, visit func(*Item) bool) {
	inRange := func(k string) bool { return k >= key && (end == "" || k < end) }
	items := &s.items
	if later := s.since(revision); len(later) > 0 {
		items = items.Copy() // on write
		for i := len(later) - 1; i >= 0; i-- {
			switch e := later[i]; {
			case !inRange(e.Item.Key):
			case e.Before == nil:
				items.Delete(e.Item.Key)
			default:
				items.Set(e.Item.Key, located{Item: e.Before})
			}
		}
	}
	items.Ascend(key, func(k string, found located) bool { return inRange(k) && visit(found.Item) })
}

// decide returns the next record and what it means for each write. It changes nothing.
func (s *state) decide(writes []Write, now int64) (*record, []outcome) {
	r := &record{Format: format, Previous: []byte(s.fingerprint), Floor: int64(s.floor()), Revision: s.revision}
	outcomes, written := make([]outcome, len(writes)), map[string]*Item{}
	total, added := s.bytes, 0
	for i, w := range writes {
		before, rewritten := written[w.Key]
		if !rewritten {
			before = s.get(w.Key)
		}
		if !w.matches(before) {
			outcomes[i].Result = Result{Revision: r.Revision, Before: before}
			continue
		}
		item := w.item(before, r.Revision+1, now)
		growth := item.size() - before.size()
		if growth > 0 && total+growth > s.limits.room(before != nil || w.TTL > 0 && w.TTL <= briefTTL) {
			outcomes[i].err = ErrNoSpace
			continue
		}
		total, added = total+growth, added+item.size()
		r.Revision, r.Changes = item.Modified, append(r.Changes, *item)
		outcomes[i].Result = Result{Done: true, Revision: r.Revision, Before: before}
		if written[w.Key] = item; w.Delete {
			written[w.Key] = nil
		}
	}
	if len(r.Changes) > 0 {
		s.carry(r, max(added, minCarry))
	}
	return r, outcomes
}

// carry raises the record's floor while the log is too heavy, and copies about budget bytes of what is live below it.
// With as much copied as written, a pass over the log adds at most the live bytes to it.
func (s *state) carry(r *record, budget int) {
	excess := s.weight - 2*s.bytes - s.limits.Slack
	for _, old := range s.segments {
		if excess <= 0 {
			return
		}
		carried := map[string]bool{}
		for _, key := range old.keys {
			if found, _ := s.items.Get(key); found.record == uint64(r.Floor) && !carried[key] {
				if budget <= 0 {
					return
				}
				r.Carried, carried[key] = append(r.Carried, *found.Item), true
				budget, excess = budget-found.size(), excess+found.size()
			}
		}
		r.Floor, excess = r.Floor+1, excess-old.weight
	}
}
