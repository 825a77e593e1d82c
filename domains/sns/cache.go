package sns

import (
	"container/list"
	"sync"
	"time"
)

// cache holds a bounded number of values, each for a fixed time. When it is full, the oldest value makes room. It is
// safe for concurrent use.
type cache[K comparable, V any] struct {
	limit    int
	lifetime time.Duration

	mu      sync.Mutex
	entries map[K]*list.Element
	order   list.List // of cacheEntry, oldest first
}

type cacheEntry[K comparable, V any] struct {
	key     K
	value   V
	expires time.Time
}

func newCache[K comparable, V any](limit int, lifetime time.Duration) *cache[K, V] {
	return &cache[K, V]{limit: limit, lifetime: lifetime, entries: map[K]*list.Element{}}
}

func (c *cache[K, V]) get(key K) (value V, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.evict()
	element, ok := c.entries[key]
	if !ok {
		return value, false
	}
	return element.Value.(cacheEntry[K, V]).value, true
}

func (c *cache[K, V]) put(key K, value V) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.remove(key)
	c.entries[key] = c.order.PushBack(cacheEntry[K, V]{key: key, value: value, expires: time.Now().Add(c.lifetime)})
	c.evict()
}

// remove deletes a value. c.mu is held.
func (c *cache[K, V]) remove(key K) {
	if element, ok := c.entries[key]; ok {
		c.order.Remove(element)
		delete(c.entries, key)
	}
}

// evict removes the expired values and those beyond the limit. c.mu is held.
func (c *cache[K, V]) evict() {
	now := time.Now()
	for c.order.Len() > 0 {
		oldest := c.order.Front().Value.(cacheEntry[K, V])
		if c.order.Len() <= c.limit && now.Before(oldest.expires) {
			return
		}
		c.remove(oldest.key)
	}
}
