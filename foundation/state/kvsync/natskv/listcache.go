package natskv

import "sync"

// Bounds of the cached listings, in bytes.
const (
	keptValues = 1 << 20 // of one listing; further values are read by key each time
	keptHeads  = 3 << 20 // of one listing, about 20,000 keys; a longer one is not cached
	keptLists  = 8 << 20 // of all

	listOverhead = 256
	itemOverhead = 96
)

// lists caches the listings that a store has read lately, by key or prefix.
type lists struct {
	mu sync.Mutex
	// Everything below is protected by mu.
	kept map[string]*cached
	size int
}

type cached struct {
	listing *listing // nil until the list has been read
	seen    uint64   // the highest revision that this store has seen of the list's keys since it began to read it
	size    int
}

// get returns a listing, nil if there is none, and a revision that it must have reached to be current.
func (l *lists) get(keyOrPrefix string) (_ *listing, seen uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c := l.kept[keyOrPrefix]; c != nil {
		return c.listing, c.seen
	}
	return nil, 0
}

// begin drops the listing and starts to track the revisions of its keys, before the list is read in full.
func (l *lists) begin(keyOrPrefix string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.kept == nil {
		l.kept = map[string]*cached{}
	}
	if l.kept[keyOrPrefix] == nil {
		l.kept[keyOrPrefix] = &cached{}
	}
	l.set(l.kept[keyOrPrefix], nil)
}

// keep caches a listing, unless its list was evicted since begin.
func (l *lists) keep(keyOrPrefix string, current *listing) {
	if current.headBytes > keptHeads {
		current = nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if c := l.kept[keyOrPrefix]; c != nil {
		l.set(c, current)
	}
}

// set replaces a listing and evicts others at random until all fit. l.mu is held.
func (l *lists) set(c *cached, current *listing) {
	l.size -= c.size
	c.listing, c.size = current, listOverhead
	if current != nil {
		c.size += current.headBytes + current.valueBytes
	}
	l.size += c.size
	for keyOrPrefix, other := range l.kept {
		if l.size <= keptLists {
			break
		}
		if other != c {
			l.size -= other.size
			delete(l.kept, keyOrPrefix)
		}
	}
}

// saw notes a revision of a key for the lists that it is in.
func (l *lists) saw(key string, rev uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.kept) == 0 {
		return
	}
	note := func(keyOrPrefix string) {
		if c := l.kept[keyOrPrefix]; c != nil {
			c.seen = max(c.seen, rev)
		}
	}
	note("")
	note(key)
	for i := range len(key) {
		if key[i] == '.' {
			note(key[:i+1])
		}
	}
}
