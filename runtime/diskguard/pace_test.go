package diskguard

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/runtime/node"
)

func eventOf(operation string, size int) auditlog.Event {
	return auditlog.Event{Account: "flood", Service: "kms", Action: operation, Request: make([]byte, size)}
}

func TestPacer_FloodLeavesRoomForSmallObjects(t *testing.T) {
	for _, clients := range []int{8, 200} {
		synctest.Test(t, func(t *testing.T) {
			var written, throttled atomic.Int64
			disk := func() node.Disk {
				return node.Disk{Size: 300 << 20, Free: 40<<20 - written.Load(), Reserve: 30 << 20}
			}
			p := NewPacer(disk)
			end := time.Now().Add(4 * time.Minute) // two of the store's compactions
			var flood sync.WaitGroup
			for range clients {
				flood.Go(func() {
					for time.Now().Before(end) {
						if !p.Wait(t.Context(), "flood", &aws.Operation{Service: "kms", Name: "Decrypt"}) {
							throttled.Add(1)
							time.Sleep(2 * time.Second)
							continue
						}
						time.Sleep(10 * time.Millisecond)
						p.Charge(eventOf("Decrypt", 4000))
						written.Add(4000 + writeOverhead)
					}
				})
			}
			flood.Wait()
			assert.Greater(t, disk().Free, node.SmallBlobReserve(disk().Size))
			assert.Greater(t, written.Load(), int64(20<<20))
			assert.Equal(t, clients > maxWaiting, throttled.Load() > 0)
		})
	}
}

func TestPacer_SlowsOnlyTheFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(0)
		p := NewPacer(r.disk)
		passes := func(account, operation string) bool {
			return p.Wait(t.Context(), account, &aws.Operation{Service: "kms", Name: operation})
		}
		for _, operation := range []string{"Decrypt", "DisableKey", "PutKeyPolicy"} {
			p.Charge(eventOf(operation, 1<<20))
		}
		began := time.Now()
		assert.False(t, passes("flood", "Decrypt"))
		assert.True(t, passes("quiet", "Decrypt"))
		for _, operation := range []string{"Encrypt", "DisableKey", "PutKeyPolicy"} {
			assert.True(t, passes("flood", operation), operation)
		}
		r.space.Free = 100 << 20
		assert.True(t, passes("flood", "Decrypt"))
		assert.Zero(t, time.Since(began))
	})
}
