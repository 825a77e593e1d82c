package machines

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	api "github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

func TestWatch_IgnoresHeartbeats(t *testing.T) {
	onPlane(t, 1, func(t *testing.T, p *plane) {
		ctx, cancel := context.WithCancel(t.Context())
		var watches sync.WaitGroup
		defer watches.Wait()
		defer cancel()
		var calls [2]atomic.Int32
		for i := range calls {
			watches.Go(func() { _ = p.Watch(ctx, func() { calls[i].Add(1) }) })
		}
		expect := func(want int32, why string) {
			<-time.After(10 * time.Millisecond) // virtual time
			synctest.Wait()
			for i := range calls {
				assert.Equal(t, want, calls[i].Swap(0), why)
			}
		}
		expect(1, "the start of the watch")
		p.beat("n1", func(*api.Offer) {})
		expect(0, "a heartbeat")
		p.beat("n1", func(o *api.Offer) { o.Draining = true })
		expect(1, "a drain")
		p.beat("n1", func(*api.Offer) {})
		expect(1, "its end")
		p.ensure(small("m"))
		expect(1, "a new machine")
		p.report("m", api.Running)
		expect(1, "a report")
	})
}
