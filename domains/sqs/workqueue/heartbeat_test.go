package workqueue

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
)

func TestConsumeLong_HeartbeatHidesARunningItem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newQueues(t, true)
		require.NoError(t, w.Enqueue(t.Context(), "test", sqsapi.Item{Account: "a"}))
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		start := time.Now()
		var mu sync.Mutex
		var seen []string
		err := w.ConsumeLong(ctx, "test", func(ctx context.Context, d sqsapi.Delivery) time.Duration {
			mu.Lock()
			seen = append(seen, fmt.Sprintf("%d@%s of %d", d.Attempt, time.Since(start), d.Share))
			mu.Unlock()
			if d.Attempt > 1 {
				return sqsapi.Done
			}
			<-time.After(15 * time.Minute)
			assert.NoError(t, ctx.Err())
			return 2 * time.Minute
		})
		require.ErrorIs(t, err, context.DeadlineExceeded)
		assert.Equal(t, []string{"1@0s of 512", "2@17m0s of 512"}, seen)
	})
}
