package proxy

import (
	"crypto/sha256"

	"github.com/mulgadc/spinifex/foundation/cache"
)

const (
	maxCacheBytes = 16 << 20
	entryOverhead = 512
)

// cacheKey is a hash, so that the cache does not keep clients' tokens.
type cacheKey = [sha256.Size]byte

// newDecisionCache returns a cache for the responses of Lambda authorizers.
func newDecisionCache() *cache.Cache[cacheKey, *decision] {
	return cache.NewSized[cacheKey](maxCacheBytes, func(d *decision) int { return d.size + entryOverhead })
}
