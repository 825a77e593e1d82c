package controlplane

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
)

const (
	logAPI, logAudit, logAuthenticator = "api", "audit", "authenticator"
	logControllers, logScheduler       = "controllerManager", "scheduler"

	// Even with every byte escaped, a batch fits in a message.
	maxLine, maxBatch = 64 << 10, 256 << 10
	// maxBacklog is how many bytes of a log type wait for delivery before further lines are dropped.
	maxBacklog   = 8 << 20
	lineOverhead = 40
	shipEvery    = 5 * time.Second
)

var streamNames = map[string]string{
	logAPI: "kube-apiserver", logAudit: "kube-apiserver-audit", logAuthenticator: "authenticator",
	logControllers: "kube-controller-manager", logScheduler: "kube-scheduler",
}

// Stream is the name of the batch's log stream.
func (b LogBatch) Stream(machine string) string { return streamNames[b.Type] + "-" + machine }

// lineWriter splits output into lines, and cuts them at maxLine.
type lineWriter struct {
	take func(string)
	line []byte
}

func (w *lineWriter) Write(p []byte) (int, error) {
	for part := range bytes.Lines(p) {
		part, whole := bytes.CutSuffix(part, []byte("\n"))
		w.line = append(w.line, part[:min(len(part), maxLine-len(w.line))]...)
		if whole {
			w.take(string(w.line))
			w.line = w.line[:0]
		}
	}
	return len(p), nil
}

// backlog has the lines of one log type that are not yet delivered. It never blocks a program.
type backlog struct {
	mu             sync.Mutex
	enabled        bool
	events         []logsapi.Event
	bytes, dropped int
}

func (b *backlog) enable(enabled bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.enabled = enabled
}

func (b *backlog) add(line string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case !b.enabled:
	case b.bytes > maxBacklog:
		b.dropped++
	default:
		b.events = append(b.events, logsapi.Event{Time: time.Now().UnixMilli(), Message: line})
		b.bytes += len(line) + lineOverhead
	}
}

func (b *backlog) take() []logsapi.Event {
	b.mu.Lock()
	defer b.mu.Unlock()
	n, size := 0, 0
	for ; n < len(b.events) && size < maxBatch; n++ {
		size += len(b.events[n].Message) + lineOverhead
	}
	events := slices.Clone(b.events[:n])
	if b.dropped > 0 {
		events = append(events, logsapi.Event{Time: time.Now().UnixMilli(), Message: fmt.Sprintf("%d lines were dropped", b.dropped)})
	}
	b.events, b.bytes, b.dropped = b.events[n:], b.bytes-size, 0
	return events
}

// ship delivers the lines until ctx ends.
func (b *backlog) ship(ctx context.Context, logType string, daemons http.RoundTripper) {
	for ; ctx.Err() == nil; _ = retry.Sleep(ctx, shipEvery) {
		for events := b.take(); len(events) > 0 && ctx.Err() == nil; events = b.take() {
			batch := LogBatch{Type: logType, ID: rand.Text(), Events: events}
			for post(ctx, daemons, "/logs", batch, new(struct{})) != nil && ctx.Err() == nil {
				_ = retry.Sleep(ctx, shipEvery)
			}
			if !b.behind() {
				break
			}
		}
	}
}

func (b *backlog) behind() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.bytes >= maxBatch
}
