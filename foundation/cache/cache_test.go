package cache

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

var start = time.Unix(1000, 0)

func keys[V any](c *Cache[rune, V], now time.Time) (found string) {
	for _, key := range "abcd" {
		if _, ok := c.Get(key, now); ok {
			found += string(key)
		}
	}
	return found
}

func TestCache_EvictsTheOldest(t *testing.T) {
	c := New[rune, int](2)
	for i, key := range "abac" {
		c.Put(key, i, start.Add(time.Hour))
	}
	assert.Equal(t, "ac", keys(c, start))
	value, _ := c.Get('a', start)
	assert.Equal(t, 2, value)
}

func TestCache_Expires(t *testing.T) {
	c := New[rune, int](10)
	c.Put('a', 0, start.Add(time.Minute))
	c.Put('b', 0, start.Add(time.Second))
	c.Put('c', 0, start.Add(time.Hour))
	assert.Equal(t, "abc", keys(c, start))
	assert.Equal(t, "ac", keys(c, start.Add(time.Second)))
	c.Get('d', start.Add(time.Hour))
	assert.Zero(t, c.Len(), "values that nobody asks for are dropped too")
}

func TestCache_Sized(t *testing.T) {
	c := NewSized[rune](10, func(size int) int { return size })
	expires := start.Add(time.Hour)
	c.Put('a', 3, expires)
	c.Put('b', 3, expires)
	c.Put('c', 4, expires)
	assert.Equal(t, "abc", keys(c, start))
	c.Put('d', 5, expires)
	assert.Equal(t, "cd", keys(c, start))
	c.Put('d', 11, expires)
	assert.Equal(t, "c", keys(c, start), "an oversized value removes only the one that it replaces")
}
