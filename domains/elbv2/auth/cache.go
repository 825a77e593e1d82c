package auth

import (
	"golang.org/x/sync/singleflight"

	"github.com/mulgadc/spinifex/foundation/cache"
)

// maxCacheEntries bounds the memory of a providerCache.
const maxCacheEntries = 1000

// providerCache shares the results of requests to identity providers.
type providerCache[V any] struct {
	*cache.Cache[string, V]
	loading singleflight.Group
}

func newProviderCache[V any]() *providerCache[V] {
	return &providerCache[V]{Cache: cache.New[string, V](maxCacheEntries)}
}

// once runs load, unless a call with the same key is in progress. It then returns that call's result.
func (c *providerCache[V]) once(key string, load func() (V, error)) (V, error) {
	value, err, _ := c.loading.Do(key, func() (any, error) { return load() })
	return value.(V), err
}
