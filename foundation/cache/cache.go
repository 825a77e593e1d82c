package cache

import (
	"container/list"
	"sync"
	"time"
)

// Cache keeps values until they expire. When it is full, it evicts the ones that were stored first. It is safe for
// concurrent use.
type Cache[K comparable, V any] struct {
	limit int
	size  func(V) int

	mu      sync.Mutex // guards the fields below
	entries map[K]*list.Element
	order   list.List // of *entry, oldest first
	used    int
}

type entry[K comparable, V any] struct {
	key     K
	value   V
	size    int
	expires time.Time
}

// New returns a cache of at most limit values.
func New[K comparable, V any](limit int) *Cache[K, V] {
	return NewSized[K](limit, func(V) int { return 1 })
}

// NewSized returns a cache of values whose sizes add up to at most limit.
func NewSized[K comparable, V any](limit int, size func(V) int) *Cache[K, V] {
	return &Cache[K, V]{limit: limit, size: size, entries: map[K]*list.Element{}}
}

// Get returns the value for key, or false if there is none or it has expired at now.
func (c *Cache[K, V]) Get(key K, now time.Time) (value V, found bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	// Expired values may be secrets, so they are dropped even if there is room.
	for c.order.Len() > 0 && !now.Before(c.oldest().expires) {
		c.remove(c.oldest().key)
	}
	element, found := c.entries[key]
	if !found {
		return value, false
	}
	e := element.Value.(*entry[K, V])
	if !now.Before(e.expires) {
		c.remove(key)
		return value, false
	}
	return e.value, true
}

// Put replaces the value for key. A value that is larger than the whole cache is not kept.
func (c *Cache[K, V]) Put(key K, value V, expires time.Time) {
	e := &entry[K, V]{key: key, value: value, size: c.size(value), expires: expires}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.remove(key)
	if e.size > c.limit {
		return
	}
	c.entries[key] = c.order.PushBack(e)
	c.used += e.size
	for c.used > c.limit {
		c.remove(c.oldest().key)
	}
}

// Len returns the number of values, including expired ones that have not been dropped yet.
func (c *Cache[K, V]) Len() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.entries)
}

func (c *Cache[K, V]) oldest() *entry[K, V] { return c.order.Front().Value.(*entry[K, V]) }

func (c *Cache[K, V]) remove(key K) {
	if element, found := c.entries[key]; found {
		c.used -= c.order.Remove(element).(*entry[K, V]).size
		delete(c.entries, key)
	}
}
