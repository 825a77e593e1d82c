package backlog

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/domains/sqs/queuelog"
	"github.com/mulgadc/spinifex/domains/sqs/queuelog/queuelogtest"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const (
	payloadBytes = 256
	batch        = 10
	senders      = 64
	samples      = 500
)

// scenario is a backlog. The messages of a FIFO queue have a deduplication ID each.
type scenario struct {
	name                     string
	messages, queues, groups int
}

func (s scenario) queue(i int) queuelog.Queue {
	id := fmt.Sprintf("%032d", i%s.queues)
	return queuelog.Queue{Account: "111122223333", ID: id, FIFO: s.groups > 0, Retention: time.Hour}
}

func BenchmarkBacklog(b *testing.B) {
	for _, s := range []scenario{
		{name: "million", messages: 1_000_000, queues: 1},
		{name: "queues", messages: 100_000, queues: 10_000},
		{name: "million-fifo", messages: 1_000_000, queues: 1, groups: 1000},
	} {
		b.Run(s.name, func(b *testing.B) { measure(b, s) })
	}
}

func measure(b *testing.B, s scenario) {
	debug.FreeOSMemory()
	require.NoError(b, os.WriteFile("/proc/self/clear_refs", []byte("5"), 0), "reset the peak memory")
	nats := testkit.StartTestServer(b, &server.Options{
		DontListen: true, JetStream: true, StoreDir: b.TempDir(), SyncAlways: true, MaxPayload: 8 << 20,
	})
	small := scenario{messages: samples * batch, queues: 1, groups: min(s.groups, samples)}
	reference, _ := start(b, nats, "reference")
	fill(b, reference, small)
	engine, stop := start(b, nats, "backlog")
	fill(b, engine, s)

	var loaded, unloaded []time.Duration
	for i := range samples {
		loaded = append(loaded, timeReceive(b, engine, s.queue(i*7919))) // a prime, to visit the queues out of order
		unloaded = append(unloaded, timeReceive(b, reference, small.queue(i)))
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(median(loaded), "receive-us")
	b.ReportMetric(median(loaded)/median(unloaded), "slowdown")
	b.ReportMetric(timeWake(b, engine), "wake-us")
	b.ReportMetric(peakMiB(b), "rss-MiB")
	runtime.GC()
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	b.ReportMetric(float64(memory.HeapAlloc>>20), "heap-MiB")

	stop()
	began := time.Now()
	engine, _ = start(b, nats, "backlog")
	testkit.Eventually(b, 5*time.Minute, func() (bool, string) {
		waiting := 0
		for _, stats := range engine.LocalStats() {
			waiting += stats.Visible
		}
		return waiting == s.messages-samples*batch, fmt.Sprint(waiting, " messages are loaded")
	})
	b.ReportMetric(time.Since(began).Seconds(), "takeover-s")
}

func start(b *testing.B, nats *server.Server, name string) (*queuelog.Engine, func()) {
	size, err := clustersize.Declare(1)
	require.NoError(b, err)
	logs := kvstore.NewLogs(testkit.NewJetStream(b, testkit.Connect(b, nats)), size, name, -1)
	return queuelogtest.Start(b, func(id string) queuelog.Log {
		require.NoError(b, logs.Create(context.Background(), id))
		log, err := logs.Open(context.Background(), id, name)
		require.NoError(b, err)
		return log
	})
}

func fill(b *testing.B, engine *queuelog.Engine, s scenario) {
	payload := bytes.Repeat([]byte("x"), payloadBytes)
	var sends errgroup.Group
	sends.SetLimit(senders)
	for i := range s.messages / batch {
		messages := make([]queuelog.Outgoing, batch)
		for n := range messages {
			messages[n].Payload = payload
			if s.groups > 0 {
				messages[n].Group = fmt.Sprint(i % s.groups)
				messages[n].DedupID = fmt.Sprint(i*batch + n)
			}
		}
		sends.Go(func() error {
			_, err := engine.Send(b.Context(), s.queue(i), messages)
			return err
		})
	}
	require.NoError(b, sends.Wait())
}

// timeReceive times a receive, and then deletes its messages.
func timeReceive(b *testing.B, engine *queuelog.Engine, q queuelog.Queue) time.Duration {
	began := time.Now()
	messages, err := engine.Receive(b.Context(), q, queuelog.ReceiveOptions{Max: batch, Visibility: time.Minute})
	took := time.Since(began)
	require.NoError(b, err)
	require.Len(b, messages, batch)
	var receipts []string
	for _, m := range messages {
		receipts = append(receipts, m.Receipt)
	}
	_, err = engine.Delete(b.Context(), q, receipts)
	require.NoError(b, err)
	return took
}

func timeWake(b *testing.B, engine *queuelog.Engine) float64 {
	q := queuelog.Queue{Account: "111122223333", ID: "wake", Retention: time.Hour}
	var times []time.Duration
	for range 100 {
		sent := make(chan time.Time, 1)
		time.AfterFunc(2*time.Millisecond, func() {
			sent <- time.Now()
			_, _ = engine.Send(b.Context(), q, []queuelog.Outgoing{{}}) // the receive below notices a failure
		})
		opts := queuelog.ReceiveOptions{Visibility: time.Hour, Wait: time.Minute}
		messages, err := engine.Receive(b.Context(), q, opts)
		times = append(times, time.Since(<-sent))
		require.NoError(b, err)
		require.Len(b, messages, 1)
	}
	return median(times)
}

// median returns microseconds.
func median(times []time.Duration) float64 {
	slices.Sort(times)
	return float64(times[len(times)/2].Microseconds())
}

func peakMiB(b *testing.B) float64 {
	status, err := os.ReadFile("/proc/self/status")
	require.NoError(b, err)
	_, line, _ := strings.Cut(string(status), "VmHWM:")
	var kib float64
	_, err = fmt.Sscan(line, &kib)
	require.NoError(b, err)
	return kib / 1024
}
