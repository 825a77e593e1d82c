package faults

import (
	"fmt"
	"math"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// drainPatience outlasts the longest pause between two attempts at an event.
const drainPatience = 7 * time.Minute

// kind is the way in which an ID is sent to a function.
type kind string

const (
	kindCall    kind = "call"
	kindEvent   kind = "event"
	kindMessage kind = "message"
)

// operation is what the clients and the witness know of one ID.
type operation struct {
	function string
	kind     kind
	sent     time.Time
	// accepted is true once the cloud has responded with success, and failure is its error.
	accepted bool
	failure  error
	// response is set for a synchronous call.
	response string
	// begun and ended count the function's reports. An invocation that is killed does not end.
	begun, ended int
}

// history records what clients send, and is the witness that functions report to. It does not depend on the cloud's
// logs or metrics.
type history struct {
	address string

	mu         sync.Mutex
	operations map[string]*operation
	// running counts each function's open requests to the witness, and peak is the most since takePeak.
	running, peak map[string]int
}

// startHistory starts a witness that keeps each function waiting for its time in holds.
func startHistory(t testing.TB, holds map[string]time.Duration) *history {
	listener, err := net.Listen("tcp", machinelab.Router+":0")
	require.NoError(t, err)
	h := &history{
		address:    listener.Addr().String(),
		operations: map[string]*operation{},
		running:    map[string]int{},
		peak:       map[string]int{},
	}
	routes := http.NewServeMux()
	routes.HandleFunc("/begin/{function}/{id}", func(_ http.ResponseWriter, r *http.Request) {
		function := r.PathValue("function")
		h.update(r.PathValue("id"), func(op *operation) {
			op.begun++
			h.running[function]++
			h.peak[function] = max(h.peak[function], h.running[function])
		})
		select {
		case <-time.After(holds[function]):
		case <-r.Context().Done():
		}
		h.update(r.PathValue("id"), func(*operation) { h.running[function]-- })
	})
	routes.HandleFunc("/end/{function}/{id}", func(_ http.ResponseWriter, r *http.Request) {
		h.update(r.PathValue("id"), func(op *operation) { op.ended++ })
	})
	server := &http.Server{Handler: routes}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	return h
}

// add returns the ID of a new operation.
func (h *history) add(function string, k kind) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	id := fmt.Sprint("sent-", len(h.operations))
	h.operations[id] = &operation{function: function, kind: k, sent: time.Now()}
	return id
}

func (h *history) update(id string, change func(*operation)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	change(h.operations[id])
}

// find returns copies of the operations that match.
func (h *history) find(match func(operation) bool) (found []operation) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, op := range h.operations {
		if match(*op) {
			found = append(found, *op)
		}
	}
	return found
}

// takePeak returns the most invocations of a function that ran at once since the last call.
func (h *history) takePeak(function string) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	peak := h.peak[function]
	h.peak[function] = 0
	return peak
}

// awaitEnded waits until a function has finished some operations of a kind that were sent after a time.
func (h *history) awaitEnded(t testing.TB, function string, k kind, since time.Time, count int) {
	t.Helper()
	awaitValue(t, fmt.Sprintf("%ss that %s has finished", k, function), count, func() int {
		return len(h.find(func(op operation) bool {
			return op.function == function && op.kind == k && op.ended > 0 && op.sent.After(since)
		}))
	})
}

// check verifies that everything that was accepted runs to its end, and that no call has run twice or despite a
// throttle. The clients must have stopped.
func (h *history) check(t testing.TB) {
	t.Helper()
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	// The patience starts again with each operation that ends, because the machine decides how long a backlog lasts.
	for waiting := math.MaxInt; waiting > 0; {
		before := waiting
		testkit.Eventually(t, drainPatience, func() (bool, string) {
			<-ticker.C
			lost := h.find(func(op operation) bool { return op.accepted && op.ended == 0 })
			waiting = len(lost)
			return waiting < before, fmt.Sprintf("%d operations have not run: %+v", waiting, lost[:min(waiting, 5)])
		})
	}
	assert.Empty(t, h.find(func(op operation) bool { return op.kind == kindCall && op.begun > 1 }), "ran twice")
	assert.Empty(t, h.find(func(op operation) bool { return throttled(op.failure) && op.begun > 0 }), "throttled")
	for _, k := range []kind{kindCall, kindEvent, kindMessage} {
		accepted := h.find(func(op operation) bool { return op.kind == k && op.accepted })
		repeated := h.find(func(op operation) bool { return op.kind == k && op.begun > 1 })
		t.Logf("%d %ss were accepted and ran, %d of them more than once", len(accepted), k, len(repeated))
	}
}
