package natskv

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"
)

// A catch-up reads changes from the leader one by one. After fewChanges it skips ahead with a scan, and after
// manyChanges it gives up: the keys are written faster than it reads.
const (
	fewChanges  = 16
	manyChanges = 128
)

// item is a key in a listing. Its revision is 0 while only the key is known, which may then be deleted.
type item struct {
	Entry
	loaded bool // the value is there
}

// position says how current a listing is.
type position struct {
	created time.Time // of the stream
	through uint64    // every change up to this sequence is applied
	// checked is a later sequence up to which the leader has reported no change once. It becomes through with the
	// second report, so that one answer of a deposed leader cannot hide a change for good.
	checked uint64
	at      time.Time // when the listing was last current
}

// listing is the keys of a list that are not known to be deleted, in order. It is not changed once it is shared.
type listing struct {
	position
	items      []item
	headBytes  int
	valueBytes int
}

// add appends an item, without its value once the listing has keptValues of them.
func (l *listing) add(it item) {
	if !it.loaded || l.valueBytes+len(it.Value) > keptValues {
		it.Value, it.loaded = nil, false
	}
	l.items = append(l.items, it)
	l.headBytes += len(it.Key) + itemOverhead
	l.valueBytes += len(it.Value)
}

// cachedListing returns the cached listing with all changes since, or nil if the list has to be read in full.
// Concurrent callers share the work.
func (s *Store) cachedListing(ctx context.Context, keyOrPrefix string) (*listing, error) {
	if l, _ := s.lists.get(keyOrPrefix); l == nil {
		return nil, nil
	}
	if err := s.ready(ctx, "list", keyOrPrefix); err != nil {
		return nil, err
	}
	l, err := askShared(ctx, &s.catchUps, keyOrPrefix, func(ctx context.Context) (*listing, error) {
		return s.catchUp(ctx, keyOrPrefix)
	})
	if ctx.Err() != nil {
		return nil, s.unsent("list", keyOrPrefix, cause(ctx))
	}
	return l, s.opError("list", keyOrPrefix, err, false)
}

// replayListing builds a listing from all messages of the list, or returns nil. Unlike readListing it needs no large
// response, and it continues for the next caller when ctx ends.
func (s *Store) replayListing(ctx context.Context, keyOrPrefix string) *listing {
	s.lists.begin(keyOrPrefix)
	s.lists.keep(keyOrPrefix, &listing{position: position{created: s.seen.seen().Created, at: time.Now()}})
	l, _ := s.cachedListing(ctx, keyOrPrefix) // the caller has the error of its first attempt
	return l
}

// catchUp brings the cached listing up to date and returns it, or nil if it cannot be trusted.
func (s *Store) catchUp(ctx context.Context, keyOrPrefix string) (*listing, error) {
	old, seen := s.lists.get(keyOrPrefix)
	if old == nil {
		return nil, nil
	}
	began, mark := time.Now(), s.seen.mark()
	info, err := s.leaderInfo(ctx)
	if err != nil {
		return nil, err
	}
	last := info.State.LastSeq
	// A marker may have come and gone since the listing was current.
	expired := func() bool { return info.Config.AllowMsgTTL && between(old.at, time.Now()) > MarkerLife/2 }
	if !Made(info).Equal(old.created) || last < max(mark, old.through) || expired() {
		return nil, nil
	}
	changes := replay{base: old, keyOrPrefix: keyOrPrefix, reached: old.through}
	if last > old.through {
		complete, err := s.readChanges(ctx, &changes)
		if err != nil || !complete {
			return nil, err
		}
	}
	if changes.reached < seen || expired() {
		return nil, nil
	}
	l := changes.result()
	l.position = position{created: old.created, through: max(changes.reached, old.checked), checked: last, at: began}
	s.lists.keep(keyOrPrefix, l)
	return l, nil
}

// readChanges applies messages until the leader has no further one, and reports whether it got there. It cannot stop
// at a sequence chosen in advance: a message before that one may be replaced by one behind it meanwhile.
func (s *Store) readChanges(ctx context.Context, r *replay) (complete bool, err error) {
	filter, err := s.filter(r.keyOrPrefix)
	if err != nil {
		return false, err
	}
	for n := range manyChanges {
		if n == fewChanges {
			s.scanChanges(ctx, r)
		}
		msg, err := s.nextMessage(ctx, filter, r.reached)
		if err != nil || msg == nil {
			return err == nil, err
		}
		e := s.entryOf(msg)
		s.seen.saw(e.Rev)
		s.revs.see(e.Key, known{rev: e.Rev, deleted: e.Deleted})
		r.apply(item{Entry: e, loaded: true})
	}
	return false, nil
}

// scanChanges applies the changes that some replica has, without their values. They arrive in order, so a scan that
// fails or lags only leaves more to read from the leader.
func (s *Store) scanChanges(ctx context.Context, r *replay) {
	ctx, stop := context.WithTimeout(ctx, scanTimeout)
	defer stop()
	s.scan(ctx, r.keyOrPrefix, r.reached+1, 0, func(c Change) bool {
		if c.Rev > r.reached {
			r.apply(item{Entry: c.Entry})
		}
		return true
	})
}

// replay applies changes to a copy of a listing.
type replay struct {
	base        *listing
	keyOrPrefix string
	reached     uint64          // the sequence up to which changes are applied
	items       map[string]item // nil until the first change
}

func (r *replay) apply(it item) {
	r.reached = it.Rev
	if !listed(it.Key, r.keyOrPrefix) {
		return
	}
	if r.items == nil {
		r.items = make(map[string]item, len(r.base.items))
		for _, old := range r.base.items {
			r.items[old.Key] = old
		}
	}
	if it.Deleted {
		delete(r.items, it.Key)
	} else {
		r.items[it.Key] = it
	}
}

// result returns a new listing, whose position is the caller's to set.
func (r *replay) result() *listing {
	if r.items == nil {
		return new(*r.base)
	}
	l := &listing{items: make([]item, 0, len(r.items))}
	byKey := func(a, b item) int { return strings.Compare(a.Key, b.Key) }
	for _, it := range slices.SortedFunc(maps.Values(r.items), byKey) {
		l.add(it)
	}
	return l
}

// between is the time between two moments by the clock that says more: one stands still while its machine sleeps, the
// other one may be set.
func between(from, to time.Time) time.Duration {
	return max(to.Sub(from), to.Round(0).Sub(from.Round(0)))
}
