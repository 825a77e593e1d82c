package agent

import (
	"context"
	"time"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/providers/machine"
	"github.com/mulgadc/spinifex/providers/runtimes"
)

// RuntimeBase returns the image that all of Lambda's built-in runtimes share.
func RuntimeBase() machinesapi.Image {
	return machinesapi.Image{Packages: runtimes.BasePackages(), Suite: machinesapi.DefaultSuite}
}

// Runtimes returns Lambda's built-in runtimes, which are kept and collected like the cache's other images.
func (c *ImageCache) Runtimes(settings config.Lambda) *runtimes.Store {
	return runtimes.NewStore(runtimes.Options{
		Cache:    c.cache,
		Settings: settings,
		Base: func(ctx context.Context, tell func(string)) (machine.Image, error) {
			return c.Get(ctx, RuntimeBase(), tell)
		},
		HasBase: func() bool {
			_, found := c.cache.Find(c.KeyOf(RuntimeBase()))
			return found
		},
		Used: func(key string) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.used[key] = time.Now()
		},
	})
}
