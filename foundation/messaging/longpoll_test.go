package messaging

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
)

// pollOperation responds with its input after 20 seconds.
func pollOperation() aws.Operation {
	op := echoOperation("Poll", true, func(ctx context.Context, _ *aws.Call, in *echoIn) (*echoOut, error) {
		select {
		case <-time.After(20 * time.Second):
			return &echoOut{Text: in.Text}, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	})
	op.LongPoll = true
	return op
}

func TestLongPoll_TakesNoWorkerAndIsBounded(t *testing.T) {
	eachWay(t, func(t *testing.T, b *bench) {
		const limit = 5
		poll := pollOperation()
		short := echoOperation("Say", true, echo)
		b.serve(t, ServiceOptions{MaxConcurrent: 1, MaxQueued: 1, MaxPolls: limit}, poll, short)
		begin := time.Now()
		var waiting sync.WaitGroup
		for n := range limit {
			waiting.Go(func() {
				out, err := b.call(t, poll, strconv.Itoa(n), "late")
				assert.NoError(t, err)
				assert.Equal(t, &echoOut{Text: "late"}, out)
			})
		}
		synctest.Wait()
		_, err := b.call(t, short, "short", "")
		require.NoError(t, err)
		_, err = b.call(t, poll, "one too many", "")
		assert.Equal(t, "ServiceUnavailable", visibleOf(t, err).Code)
		assert.Less(t, time.Since(begin), time.Second)
		waiting.Wait()
		assert.Equal(t, 20*time.Second, time.Since(begin).Round(time.Second))
	})
}

func TestLongPoll_EndsWithItsCaller(t *testing.T) {
	eachWay(t, func(t *testing.T, b *bench) {
		poll := pollOperation()
		b.serve(t, ServiceOptions{}, poll)
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(3*time.Second, cancel)
		begin := time.Now()
		out, err := b.client.Call(ctx, testCall("r1"), poll, &echoIn{Text: "late"})
		require.NoError(t, err)
		assert.Equal(t, &echoOut{}, out)
		assert.Equal(t, 3*time.Second, time.Since(begin).Round(time.Second))
	})
}

func TestLongPoll_DoesNotDelayTheDrain(t *testing.T) {
	eachWay(t, func(t *testing.T, b *bench) {
		poll := pollOperation()
		stop := b.serve(t, ServiceOptions{}, poll)
		var waiting sync.WaitGroup
		waiting.Go(func() {
			out, err := b.call(t, poll, "r1", "late")
			assert.NoError(t, err)
			assert.Equal(t, &echoOut{}, out)
		})
		synctest.Wait()
		begin := time.Now()
		require.NoError(t, stop())
		waiting.Wait()
		assert.Less(t, time.Since(begin), time.Second)
	})
}

func TestCall_CarriesTheEndpoint(t *testing.T) {
	eachWay(t, func(t *testing.T, b *bench) {
		op := echoOperation("Where", false, func(_ context.Context, call *aws.Call, _ *echoIn) (*echoOut, error) {
			return &echoOut{Text: call.Endpoint}, nil
		})
		b.serve(t, ServiceOptions{}, op)
		call := testCall("r1")
		call.Endpoint = "https://cloud.test:9999"
		out, err := b.client.Call(t.Context(), call, op, &echoIn{})
		require.NoError(t, err)
		assert.Equal(t, &echoOut{Text: call.Endpoint}, out)
	})
}
