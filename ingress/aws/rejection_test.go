package awsingress

import (
	"context"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/throttle"
)

func TestOverload_RejectionsArePaced(t *testing.T) {
	r := newRig(t, nil)
	admit := func(x *exchange) error { return r.admit(x.r.Context(), x) }
	transfer := func(x *exchange) error { return r.hold(x, "a") }
	for name, c := range map[string]struct {
		enter          func(*exchange) error
		waiting        int
		patience, want time.Duration
	}{
		"full queue":             {admit, 0, time.Hour, time.Second},
		"after waiting":          {admit, 1, time.Hour, maxQueueWait},
		"client leaves":          {admit, 0, time.Millisecond, time.Millisecond},
		"full transfers":         {transfer, 0, time.Hour, time.Second},
		"client leaves transfer": {transfer, 0, time.Millisecond, time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			opts := throttle.QueueOptions{Slots: 1, Share: 1, Waiting: c.waiting, MaxWait: maxQueueWait}
			r.pools.gateway.Queue = throttle.NewQueue(opts)
			r.pools.transfers.Queue = throttle.NewQueue(opts)
			ctx, cancel := context.WithTimeout(t.Context(), c.patience)
			defer cancel()
			send := func() error {
				x := newPost(httptest.NewRecorder())
				x.r = x.r.WithContext(ctx)
				x.service = &service{name: "lambda"}
				x.call = &aws.Call{Account: "a"}
				return c.enter(x)
			}
			start := time.Now()
			assert.NoError(t, send(), name)
			assert.Zero(t, time.Since(start), name)
			assert.ErrorContains(t, send(), "Rate exceeded", name)
			assert.Equal(t, c.want, time.Since(start), name)
		})
	}
}
