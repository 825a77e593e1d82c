package audit

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/auditlog"
)

const (
	// maxBacklog bounds the events that wait for the audit log.
	maxBacklog = 4096
	// attemptTimeout bounds one attempt, retryInterval is the time between two, and retryLimit is how long an
	// event may hold up the others.
	attemptTimeout = 5 * time.Second
	retryInterval  = time.Second
	retryLimit     = 10 * time.Minute
)

var errBehind = errors.New("earlier events are still waiting for the audit log")

// Backlog writes events to the audit log, and retries those that the log does not take in time, as happens while
// the store elects leaders or a node is replaced. The backlog is in memory, so callers still log a failed event.
type Backlog struct {
	write   func(context.Context, auditlog.Event) error
	log     *slog.Logger
	waiting chan auditlog.Event
}

// NewBacklog returns a backlog that writes events with write.
func NewBacklog(write func(context.Context, auditlog.Event) error, log *slog.Logger) *Backlog {
	return &Backlog{write: write, log: log, waiting: make(chan auditlog.Event, maxBacklog)}
}

// Append writes an event. If that fails, the error says whether the event will be retried.
func (b *Backlog) Append(ctx context.Context, e auditlog.Event) error {
	err := b.write(ctx, e)
	if err == nil {
		return nil
	}
	return b.enqueue(e, err)
}

// AppendUnlessBehind is Append for reconcile loops. While earlier events are waiting it queues the event without
// trying, so that an unavailable audit log does not delay each of a loop's calls by a timeout.
func (b *Backlog) AppendUnlessBehind(ctx context.Context, e auditlog.Event) error {
	if len(b.waiting) > 0 {
		return b.enqueue(e, errBehind)
	}
	return b.Append(ctx, e)
}

func (b *Backlog) enqueue(e auditlog.Event, err error) error {
	select {
	case b.waiting <- e:
		return fmt.Errorf("%w; it will be retried", err)
	default:
		return fmt.Errorf("%w; it will not be retried, because %d events are waiting", err, maxBacklog)
	}
}

// Run retries the waiting events in order until ctx ends. The stream drops a repeat of an event that did arrive,
// but only within its duplicate window of two minutes.
func (b *Backlog) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case e := <-b.waiting:
			if err := b.retry(ctx, e); err != nil {
				b.log.Error("gave up writing an event to the audit log", "request_id", e.ID, "error", err)
			} else {
				b.log.Info("delayed event written to the audit log", "request_id", e.ID)
			}
		}
	}
}

func (b *Backlog) retry(ctx context.Context, e auditlog.Event) error {
	ctx, cancel := context.WithTimeout(ctx, retryLimit)
	defer cancel()
	for {
		attempt, done := context.WithTimeout(ctx, attemptTimeout)
		err := b.write(attempt, e)
		done()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(retryInterval):
		}
	}
}
