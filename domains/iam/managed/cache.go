package managed

import (
	"fmt"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws/policy"
	"github.com/mulgadc/spinifex/foundation/cache"
)

// maxCachedBytes bounds the total size of the cached documents. It fits the largest policies that one caller can have
// together, so that no caller has to compile policies for every request.
const maxCachedBytes = 2 << 20

// Compiled is a document and its compiled form.
type Compiled struct {
	Document string
	Policy   *policy.Policy
}

// Cache compiles policies on first use. It is safe for concurrent use.
type Cache struct {
	entries   *cache.Cache[cacheKey, Compiled]
	compiling sync.Mutex // makes a burst of requests compile a policy once
}

type cacheKey struct {
	policy  *Policy
	edition Edition
}

// NewCache returns an empty cache.
func NewCache() *Cache {
	size := func(c Compiled) int { return len(c.Document) }
	return &Cache{entries: cache.NewSized[cacheKey](maxCachedBytes, size)}
}

// Load returns the default version of a policy.
func (c *Cache) Load(p *Policy, edition Edition) (Compiled, error) {
	var now time.Time // documents never expire, so the cache's clock stands still
	key := cacheKey{p, edition}
	if entry, found := c.entries.Get(key, now); found {
		return entry, nil
	}
	c.compiling.Lock()
	defer c.compiling.Unlock()
	if entry, found := c.entries.Get(key, now); found {
		return entry, nil
	}
	document, err := p.Document(edition)
	if err != nil {
		return Compiled{}, err
	}
	parsed, err := policy.Parse(document, policy.Identity)
	if err != nil {
		return Compiled{}, fmt.Errorf("compile the policy %s: %w", p.ARN, err)
	}
	entry := Compiled{Document: document, Policy: parsed}
	c.entries.Put(key, entry, now.Add(time.Second))
	return entry, nil
}
