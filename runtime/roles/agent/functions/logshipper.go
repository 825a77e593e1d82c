package functions

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
)

const (
	// shipDelay collects the lines of many short invocations into one write.
	shipDelay = 250 * time.Millisecond
	// maxPendingBytes bounds the lines of a sandbox that wait to be stored. Further lines are dropped.
	maxPendingBytes = 4 << 20
	maxBatchLines   = 10_000
	shipTimeout     = 10 * time.Second
	shipAttempts    = 6
	flushTimeout    = 2 * time.Second
)

// logShipper stores the lines of one log stream in batches. It has a goroutine only while lines are pending.
type logShipper struct {
	cloud          lambdaapi.Cloud
	ticket, stream string
	log            *slog.Logger
	// hurry ends the wait for more lines.
	hurry chan struct{}

	mu           sync.Mutex
	pending      []lambdaapi.LogLine
	pendingBytes int
	dropped      int
	// shipping is closed and set to nil when nothing is pending any more.
	shipping chan struct{}
}

func newLogShipper(cloud lambdaapi.Cloud, ticket, stream string, log *slog.Logger) *logShipper {
	return &logShipper{cloud: cloud, ticket: ticket, stream: stream, log: log, hurry: make(chan struct{}, 1)}
}

func lineSize(text string) int { return len(text) + lambdaapi.LogLineOverhead }

func (s *logShipper) add(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pendingBytes+lineSize(text) > maxPendingBytes {
		s.dropped++
		return
	}
	s.enqueue(text)
	if s.shipping == nil {
		s.shipping = make(chan struct{})
		go s.run()
	}
}

func (s *logShipper) enqueue(text string) {
	s.pending = append(s.pending, lambdaapi.LogLine{Time: time.Now(), Text: text})
	s.pendingBytes += lineSize(text)
}

// isBehind reports whether the sandbox should be slowed down, to avoid dropping lines.
func (s *logShipper) isBehind() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pendingBytes > maxPendingBytes/2
}

func (s *logShipper) run() {
	for wait := true; ; {
		if wait {
			select {
			case <-time.After(shipDelay):
			case <-s.hurry:
			}
		}
		batch, more := s.takeBatch()
		s.ship(batch)
		if s.finishIfEmpty() {
			return
		}
		wait = !more
	}
}

func (s *logShipper) takeBatch() (batch []lambdaapi.LogLine, more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	count, size := 0, 0
	for count < min(len(s.pending), maxBatchLines) && size+lineSize(s.pending[count].Text) <= lambdaapi.MaxLogBytes {
		size += lineSize(s.pending[count].Text)
		count++
	}
	batch = s.pending[:count:count]
	s.pending = s.pending[count:]
	s.pendingBytes -= size
	if s.dropped > 0 {
		s.enqueue(fmt.Sprintf("LOGS_DROPPED %d lines: the function logs faster than its log is stored\n", s.dropped))
		s.dropped = 0
	}
	return batch, len(s.pending) > 0
}

func (s *logShipper) finishIfEmpty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.pending) > 0 {
		return false
	}
	s.pending = nil
	close(s.shipping)
	s.shipping = nil
	return true
}

func (s *logShipper) ship(batch []lambdaapi.LogLine) {
	for attempt := 1; ; attempt++ {
		ctx, cancel := context.WithTimeout(context.Background(), shipTimeout)
		err := s.cloud.PutLogs(ctx, lambdaapi.Logs{Ticket: s.ticket, Stream: s.stream, Lines: batch})
		cancel()
		if err == nil {
			return
		}
		if attempt == shipAttempts {
			s.log.Warn("cannot store a function's log; dropping lines",
				"stream", s.stream, "lines", len(batch), "error", err)
			return
		}
		time.Sleep(shipDelay << attempt)
	}
}

// flush waits briefly until all lines are stored. Shipping continues afterwards.
func (s *logShipper) flush() {
	s.mu.Lock()
	shipping := s.shipping
	s.mu.Unlock()
	if shipping == nil {
		return
	}
	select {
	case s.hurry <- struct{}{}:
	default:
	}
	select {
	case <-shipping:
	case <-time.After(flushTimeout):
	}
}
