package kvsync_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/kvsynctest"
)

type alignedStore struct {
	*kvsynctest.Client
	writes chan time.Time
}

func (alignedStore) Tick() time.Duration   { return time.Second }
func (s alignedStore) Record(kvsync.Event) { s.writes <- time.Now() }

func TestAligner_RenewalsMoveToTicks(t *testing.T) {
	for _, ttl := range []time.Duration{6600 * time.Millisecond, 10 * time.Second, 20 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			store := alignedStore{kvsynctest.NewServer().Client("a"), make(chan time.Time, 1)}
			time.Sleep(444 * time.Millisecond)
			lock(t, kvsync.NewLease(store, "x", "a", ttl))
			last := <-store.writes
			for i := range 20 {
				at := <-store.writes
				assert.LessOrEqual(t, at.Sub(last), ttl/6)
				if i > 10 {
					assert.Zero(t, at.Nanosecond())
				}
				last = at
			}
		})
	}
}
