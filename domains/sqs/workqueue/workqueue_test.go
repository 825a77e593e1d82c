package workqueue

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/sqs/queuelog"
	"github.com/mulgadc/spinifex/domains/sqs/queuelog/queuelogtest"
	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
	"github.com/mulgadc/spinifex/foundation/cloudtime"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

func newQueues(t *testing.T, enabled bool) *Queues {
	host := domainapi.Host{
		Log:           slog.New(slog.DiscardHandler),
		FormatEnabled: func(formats.Feature) bool { return enabled },
	}
	return New(host, queuelogtest.New(t))
}

// consumeFor runs a consumer for a while, and returns its deliveries as "body/attempt@time".
func consumeFor(t *testing.T, w *Queues, d time.Duration, handle sqsapi.Handler) (seen []string) {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	start := time.Now()
	var mu sync.Mutex
	err := w.Consume(ctx, "test", func(ctx context.Context, d sqsapi.Delivery) time.Duration {
		mu.Lock()
		seen = append(seen, fmt.Sprintf("%s/%d@%s", d.Body, d.Attempt, time.Since(start)))
		mu.Unlock()
		return handle(ctx, d)
	})
	require.ErrorIs(t, err, context.DeadlineExceeded)
	return seen
}

func TestConsume_OrderDelayRetryAndDeduplication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newQueues(t, true)
		require.NoError(t, w.Enqueue(t.Context(), "test",
			sqsapi.Item{Account: "a", Body: []byte("retried"), Group: "g", Delay: time.Second},
			sqsapi.Item{Account: "a", Body: []byte("second"), Group: "g"},
			sqsapi.Item{Account: "a", Body: []byte("once"), DeduplicationID: "id"},
			sqsapi.Item{Account: "a", Body: []byte("duplicate"), DeduplicationID: "id"},
			sqsapi.Item{Account: "a", Body: []byte("panics"), Delay: 2 * time.Second},
		))
		require.NoError(t, w.Enqueue(t.Context(), "other", sqsapi.Item{Account: "a"}))
		time.AfterFunc(5*time.Minute, func() {
			assert.NoError(t, w.Enqueue(t.Context(), "test", sqsapi.Item{Account: "a", Body: []byte("late")}))
		})
		seen := consumeFor(t, w, 10*time.Minute, func(_ context.Context, d sqsapi.Delivery) time.Duration {
			switch {
			case d.Attempt == 1 && string(d.Body) == "retried":
				return 2 * time.Minute
			case d.Attempt == 1 && string(d.Body) == "panics":
				panic("test")
			}
			return sqsapi.Done
		})
		assert.Equal(t, []string{
			"once/1@0s", "retried/1@1s", "panics/1@2s", "panics/2@1m2s",
			"retried/2@2m1s", "second/1@2m1s", "late/1@5m0s",
		}, seen)
		assert.Len(t, w.engine.LocalStats(), 1, "only the other queue has an item left")
	})
}

func TestConsume_SlowAccountDoesNotStallOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newQueues(t, true)
		items := make([]sqsapi.Item, 2*queuelog.MaxBatch+1)
		for i := range items {
			items[i] = sqsapi.Item{Account: "slow", Body: []byte("slow")}
		}
		items = append(items, sqsapi.Item{Account: "fast", Body: []byte("fast"), Delay: time.Second})
		require.NoError(t, w.Enqueue(t.Context(), "test", items...))
		seen := consumeFor(t, w, 10*time.Second, func(ctx context.Context, d sqsapi.Delivery) time.Duration {
			if d.Account == "slow" {
				<-ctx.Done()
				return 0
			}
			return sqsapi.Done
		})
		assert.Contains(t, seen, "fast/1@1s")
		assert.Len(t, seen, maxAccountHandlers+1)
		stats, err := w.engine.Stats(t.Context(), queueOf("test", "slow"))
		require.NoError(t, err)
		assert.Equal(t, len(items)-1, stats.Visible, "a shutdown returns the running items")
	})
}

func TestEnqueue_Rejects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		assert.ErrorIs(t, newQueues(t, false).Enqueue(t.Context(), "test", sqsapi.Item{Account: "a"}), ErrNotEnabled)
		w := newQueues(t, true)
		large := sqsapi.Item{Account: "a", Body: make([]byte, sqsapi.MaxItemBytes)}
		tooLarge := sqsapi.Item{Account: "a", Body: make([]byte, sqsapi.MaxItemBytes+1)}
		assert.ErrorIs(t, w.Enqueue(t.Context(), "test", large, tooLarge), queuelog.ErrTooLarge)
		assert.Empty(t, w.engine.LocalStats())
		assert.NoError(t, w.Enqueue(t.Context(), "test", large, large, large))
	})
}

func TestSendAll_ContinuesPastFullAccount(t *testing.T) {
	var sent []string
	err := sendAll([]string{"full", "other"}, func(account string) error {
		if account == "full" {
			return queuelog.ErrAccountFull
		}
		sent = append(sent, account)
		return nil
	})
	assert.Equal(t, &sqsapi.FullError{Accounts: []string{"full"}}, err)
	assert.Equal(t, []string{"other"}, sent)
}

func TestEnqueue_AfterClockStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newQueues(t, true) // its owner's clock is right
		clock := cloudtime.New()
		ctx := clock.Bind(t.Context(), cloudtime.Tolerance)
		clock.Set(time.Now(), time.Now().Add(-time.Hour))
		assert.ErrorIs(t, w.Enqueue(ctx, "test", sqsapi.Item{Account: "a"}), sqsapi.ErrUnavailable)
		assert.Empty(t, w.engine.LocalStats())

		clock.Set(time.Now(), time.Now())
		assert.NoError(t, w.Enqueue(ctx, "test", sqsapi.Item{Account: "a"}))
	})
}
