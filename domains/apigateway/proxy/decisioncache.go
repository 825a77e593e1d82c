package proxy

import (
	"crypto/sha256"
	"sync"
	"time"
)

const (
	maxCacheBytes = 16 << 20
	entryOverhead = 512
)

// cacheKey is a hash, so that the cache does not keep clients' tokens.
type cacheKey = [sha256.Size]byte

// decisionCache keeps Lambda authorizers' responses, and evicts random ones when it is full. The zero value is ready.
type decisionCache struct {
	mu      sync.Mutex
	entries map[cacheKey]cacheEntry
	bytes   int
}

type cacheEntry struct {
	decision *decision
	expires  time.Time
}

func (c *decisionCache) get(key cacheKey, now time.Time) *decision {
	c.mu.Lock()
	defer c.mu.Unlock()
	if entry := c.entries[key]; now.Before(entry.expires) {
		return entry.decision
	}
	c.remove(key)
	return nil
}

func (c *decisionCache) put(key cacheKey, d *decision, expires time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries == nil {
		c.entries = map[cacheKey]cacheEntry{}
	}
	c.remove(key)
	c.bytes += d.size + entryOverhead
	for other := range c.entries {
		if c.bytes <= maxCacheBytes {
			break
		}
		c.remove(other)
	}
	c.entries[key] = cacheEntry{decision: d, expires: expires}
}

func (c *decisionCache) remove(key cacheKey) {
	if entry, found := c.entries[key]; found {
		c.bytes -= entry.decision.size + entryOverhead
		delete(c.entries, key)
	}
}
