package writeguard

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestGuard_SeveralGuardsHandleEachBatchOnce(t *testing.T) {
	const name, batches = "guarded", 30
	srv, conn, js := testkit.StartTestJetStream(t)
	ctx, bucket := t.Context(), kvstore.Open(js, name)
	rev, err := bucket.Put(ctx, "mark", []byte("0"))
	require.NoError(t, err)

	var checks atomic.Int64
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for range 3 {
		own, err := nats.Connect("", nats.InProcessServer(srv))
		require.NoError(t, err)
		t.Cleanup(own.Close)
		guard := &Guard{
			Conn: own, Log: slog.New(slog.DiscardHandler), Refused: func(string, string) {},
			Bucket: func(string) *kvstore.Bucket { return bucket },
			Check: func(_ context.Context, r Request) error {
				checks.Add(1)
				assert.Len(t, r.Writes, 3)
				return nil
			},
		}
		running.Go(func() { _ = guard.Run(ctx) })
		testkit.Eventually(t, time.Minute, func() (bool, string) { return own.NumSubscriptions() == 2, "subscribed" })
		require.NoError(t, own.Flush())
	}
	send := func(id string, expect uint64, keys ...string) string {
		var response *nats.Msg
		for i, key := range keys {
			msg := nats.NewMsg(Subject("n1", name, key))
			msg.Data = []byte(id)
			msg.Header.Set(batchIDHeader, id)
			msg.Header.Set(batchSeqHeader, fmt.Sprint(i+1))
			if i < len(keys)-1 {
				require.NoError(t, conn.PublishMsg(msg))
				continue
			}
			msg.Header.Set("Nats-Expected-Last-Subject-Sequence", fmt.Sprint(expect))
			response, err = conn.RequestMsg(msg, time.Minute)
			require.NoError(t, err)
		}
		return string(response.Data)
	}

	for i := range batches {
		require.NotContains(t, send(fmt.Sprint(i), rev, "a", "b", "mark"), "error")
		entry, err := bucket.Get(ctx, "a")
		require.NoError(t, err)
		require.Equal(t, fmt.Sprint(i), string(entry.Value))
		rev += 3
	}
	assert.Contains(t, send("stale", rev-3, "a", "b", "mark"), "wrong last sequence")
	assert.Contains(t, send("future", rev+100, "a", "b", "absent"), "wrong last sequence")
	assert.EqualValues(t, batches, checks.Load())
}
