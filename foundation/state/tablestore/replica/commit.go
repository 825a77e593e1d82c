package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/state/replog"
	"github.com/mulgadc/spinifex/foundation/state/tablestore"
)

// run commits batches until ctx ends or the owner cannot continue, and returns the reason.
func (o *owner) run(ctx context.Context) error {
	// Appends outlast ctx for a moment, so that a handover leaves no outcome unknown.
	appends, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() {
		o.refuseCalls()
		_ = retry.Sleep(appends, drainTimeout) // or until run returns
		cancel()
	})()
	defer o.close()
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for {
		var err error
		select {
		case <-o.work:
			err = o.commitOpen(appends)
		case <-o.replica.config.Log.News():
			// The signal may be older than this term. An append finds out.
			o.mu.Lock()
			o.open.wanted = true
			o.mu.Unlock()
			notify(o.work)
		case <-ticker.C:
			err = o.replica.maintain(o.view)
			notify(o.archive)
		case <-o.view.stopped:
			err = o.view.err()
		case <-o.stopped:
			return errors.Join(context.Cause(ctx), o.commitOpen(appends))
		}
		if err != nil {
			return err
		}
	}
}

func (o *owner) refuseCalls() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !isClosed(o.stopped) {
		close(o.stopped)
	}
}

func (o *owner) close() {
	o.refuseCalls()
	o.session.close()
	o.mu.Lock()
	defer o.mu.Unlock()
	o.seal().finish(unavailable(errStopped))
	close(o.changed)
}

// seal replaces the open batch and returns it. The caller holds o.mu.
func (o *owner) seal() *batch {
	b := o.open
	o.open = newBatch(b.time)
	close(b.sealed)
	return b
}

// commitOpen appends and applies the open batch, and responds to its calls. An error ends the term.
func (o *owner) commitOpen(ctx context.Context) error {
	o.mu.Lock()
	if !o.open.wanted {
		o.mu.Unlock()
		return nil
	}
	b := o.seal()
	o.inFlight = b
	o.mu.Unlock()

	ops := b.writes.appendTo(o.buffers.get())
	defer o.buffers.put(ops)
	err := o.appendBatch(ctx, b, ops)
	if errors.Is(err, replog.ErrFull) && (b.deletes || len(b.manifest) > 0) {
		o.replica.releaseReserve(ctx)
		err = o.appendBatch(ctx, b, ops)
	}
	if errors.Is(err, tablestore.ErrFull) || errors.Is(err, tablestore.ErrTooLarge) {
		o.refuse(b, err)
		return nil
	}
	// Once the batch is in the log, its calls have succeeded even if the view fails.
	defer b.finish(err)
	if err == nil {
		err = o.view.apply(ops, o.head)
	}
	if err != nil {
		o.refuseCalls()
		o.session.close()
		return err
	}
	o.session.publish(len(ops) > 0)
	o.replica.advanced(o.head)

	o.mu.Lock()
	defer o.mu.Unlock()
	o.inFlight = nil
	o.settled = o.head
	if len(ops) > 0 {
		close(o.changed)
		o.changed = make(chan struct{})
	}
	if t := &o.replica.tuning; o.head.Offset >= o.trimmedOffset+t.tailBytes+t.blobBytes {
		notify(o.archive)
	}
	return nil
}

// refuse fails a batch that found no room, and the transactions that were decided on top of it.
func (o *owner) refuse(b *batch, err error) {
	o.replica.report(taskAppend, err)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.inFlight = nil
	o.settled = o.head
	o.refusals++
	o.refusal = err
	o.refusedAt = time.Now()
	b.finish(err)
	o.seal().finish(err)
}

// appendBatch writes the records of a batch. Its errors are tablestore's.
func (o *owner) appendBatch(ctx context.Context, b *batch, ops []byte) error {
	if len(ops) > 0 {
		if err := o.view.admit(ctx); errors.Is(err, tablestore.ErrFull) {
			return err
		} else if err != nil {
			return unavailable(err)
		}
	}
	o.head.Time = b.time
	for flags := uint64(beginsBatch); ; flags = 0 {
		payload := ops[:min(len(ops), o.replica.tuning.recordBytes)]
		ops = ops[len(payload):]
		// A manifest that does not fit beside the rows gets a record of its own.
		last := len(payload) == 0 || len(ops) == 0 && len(payload)+len(b.manifest) <= o.replica.tuning.recordBytes
		var manifest []byte
		if last {
			flags |= endsBatch
			manifest = b.manifest
		}
		head, err := o.replica.appendRecord(ctx, o.head, flags, manifest, payload)
		if err != nil {
			b.mayBeStored = b.mayBeStored || last && errors.Is(err, replog.ErrLeaderFull)
			return outcome(err, last)
		}
		o.head = head
		if last {
			return nil
		}
	}
}

// outcome translates an error of replog.Commit. Only the last record of a batch has an effect.
func outcome(err error, lastRecord bool) error {
	switch {
	case errors.Is(err, replog.ErrUnknownOutcome) && lastRecord:
		return fmt.Errorf("%w: %v", tablestore.ErrUnknownOutcome, err)
	case errors.Is(err, replog.ErrFull):
		return fmt.Errorf("%w: %w", tablestore.ErrFull, err)
	case errors.Is(err, replog.ErrTooLarge):
		return fmt.Errorf("%w: %w", tablestore.ErrTooLarge, err)
	}
	return fmt.Errorf("%w: %w", tablestore.ErrUnavailable, err)
}

func (r *Replica) appendRecord(
	ctx context.Context, after position, flags uint64, manifest, payload []byte,
) (position, error) {
	data, next, err := r.codec.encode(after, flags, manifest, payload)
	if err != nil {
		return position{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	return next, replog.Commit(ctx, r.config.Log, after.Number, data, requestTimeout)
}
