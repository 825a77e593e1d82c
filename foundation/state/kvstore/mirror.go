package kvstore

import (
	"iter"
	"log/slog"
	"maps"
	"sync"
)

// Mirror keeps an in-memory copy of a bucket, with a value of type T derived from each entry. Unlike a watch, it can
// guarantee completeness: after [Trail.Complete] returns, it reflects every write acknowledged before that call, so a
// key that it lacks did not exist. Create one with [NewMirror]. It is usable only while Run is running.
type Mirror[T any] struct {
	*Trail
	keep    func(Entry) (T, bool)
	changed func(key string)

	before map[string]T // what a copy that is made anew replaces; only Run uses it

	mu   sync.Mutex
	kept map[string]T // protected by mu
}

// NewMirror returns a mirror of a bucket. keep converts a live entry to the value to retain, or returns false to skip
// it. changed, which may be nil, is called for each key that is written or deleted, and must not block. Both are called
// only from Run. When the mirror restarts, for example after a failed watch, it reports every key again.
func NewMirror[T any](b *Bucket, keep func(Entry) (T, bool), changed func(key string), log *slog.Logger) *Mirror[T] {
	if changed == nil {
		changed = func(string) {}
	}
	m := &Mirror[T]{keep: keep, changed: changed}
	m.Trail = NewTrail(b, m.begin, m.apply, log)
	return m
}

func (m *Mirror[T]) begin() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.before == nil {
		m.before = m.kept
	} else {
		maps.Copy(m.before, m.kept) // the copy that broke was not complete itself
	}
	m.kept = map[string]T{}
}

func (m *Mirror[T]) apply(c Change) {
	if c.Ready {
		m.tellGone()
	}
	if c.Ready || c.Reserved {
		return
	}
	var value T
	keep := !c.Deleted
	if keep {
		value, keep = m.keep(c.Entry)
	}
	m.mu.Lock()
	if keep {
		m.kept[c.Key] = value
	} else {
		delete(m.kept, c.Key)
	}
	m.mu.Unlock()
	m.changed(c.Key)
}

// tellGone tells the keys that were deleted while nobody watched, and whose markers have gone.
func (m *Mirror[T]) tellGone() {
	m.mu.Lock()
	maps.DeleteFunc(m.before, func(key string, _ T) bool { _, there := m.kept[key]; return there })
	m.mu.Unlock()
	for key := range m.before {
		m.changed(key)
	}
	m.before = nil
}

// All yields a consistent snapshot of the keys and their retained values, in no particular order.
func (m *Mirror[T]) All() iter.Seq2[string, T] {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.All(maps.Clone(m.kept))
}
