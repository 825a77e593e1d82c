package faults

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/lambdalab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// TestBacklog_ThrottledFunction gives a function far more events than its reservation lets it run, beside a function
// with 100 mappings.
func TestBacklog_ThrottledFunction(t *testing.T) {
	testkit.RequireFull(t)
	const (
		events   = 10_000
		senders  = 20
		mappings = 100
		// maxGrowth is several times what the node needs.
		maxGrowth = 512 << 20
	)
	lab := lambdalab.Start(t, machinelab.Options{Binary: binary})
	h := startHistory(t, map[string]time.Duration{"throttled": 10 * time.Millisecond})
	l := newLoad(t, lab, h)
	deploy(lab, h, "healthy")
	deploy(lab, h, "throttled")
	reserve(lab, "throttled", 2)
	var queues []string
	for i := range mappings {
		queues = append(queues, mapQueue(lab, fmt.Sprint("queue-", i), "healthy"))
	}
	before := lab.Node.Usage()

	began := time.Now()
	var sending sync.WaitGroup
	for range senders {
		sending.Go(func() {
			for range events / senders {
				l.send(0, stream{function: "throttled", kind: kindEvent})
			}
		})
	}
	sending.Wait()
	require.Empty(t, h.find(func(op operation) bool { return !op.accepted }))
	waiting := func() int {
		return len(h.find(func(op operation) bool { return op.function == "throttled" && op.ended == 0 }))
	}
	t.Logf("sent %d events in %s; %d wait", events, time.Since(began).Round(time.Second), waiting())

	sent := time.Now()
	for range 10 {
		l.send(0, stream{function: "healthy", kind: kindEvent})
	}
	h.awaitEnded(t, "healthy", kindEvent, sent, 10)
	t.Logf("the other function's events ran within %s", time.Since(sent).Round(time.Millisecond))
	assert.Greater(t, waiting(), events/10, "the other function has waited for the backlog")
	for _, queue := range queues {
		l.send(0, stream{function: "healthy", kind: kindMessage, queue: queue})
	}
	h.awaitEnded(t, "healthy", kindMessage, sent, mappings)
	t.Logf("a message of each mapping ran within %s", time.Since(sent).Round(time.Millisecond))

	h.check(t)
	after := lab.Node.Usage()
	t.Logf("the backlog was gone after %s and %s of CPU; memory grew from %d to at most %d MiB",
		time.Since(began).Round(time.Second), after.CPU-before.CPU, before.Memory>>20, after.PeakMemory>>20)
	assert.Less(t, after.PeakMemory-before.PeakMemory, int64(maxGrowth))
	assert.LessOrEqual(t, h.takePeak("throttled"), 2)
}
