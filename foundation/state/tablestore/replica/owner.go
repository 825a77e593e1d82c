package replica

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/tablestore"
)

// batch is the transactions and barriers that share an append.
type batch struct {
	writes   layer
	time     int64
	manifest []byte
	// wanted says that a call waits for the batch.
	wanted bool
	// deletes says that one of its transactions counts as a deletion.
	deletes bool
	// mayBeStored says that a full leader refused its last record, which that leader's successor may have accepted.
	mayBeStored bool
	// sealed is closed when the batch accepts no more calls, and done when err is set.
	sealed, done chan struct{}
	err          error
}

func newBatch(time int64) *batch {
	return &batch{time: time, sealed: make(chan struct{}), done: make(chan struct{})}
}

func (b *batch) finish(err error) {
	b.err = err
	close(b.done)
}

// wait returns the batch's result for one call. Only a call that wrote can have an unknown outcome.
func (b *batch) wait(ctx context.Context, wrote bool) error {
	select {
	case <-b.done:
	case <-ctx.Done():
	}
	switch finished := isClosed(b.done); {
	case !finished && wrote:
		return fmt.Errorf("%w: %w", tablestore.ErrUnknownOutcome, ctx.Err())
	case !finished:
		return canceled(ctx)
	case !wrote && errors.Is(b.err, tablestore.ErrUnknownOutcome):
		return unavailable(errStopped)
	case wrote && b.err != nil && b.mayBeStored:
		return fmt.Errorf("%w: %v", tablestore.ErrUnknownOutcome, b.err)
	}
	return b.err
}

func canceled(ctx context.Context) error {
	return fmt.Errorf("%w: %w", tablestore.ErrUnavailable, ctx.Err())
}

// priority says how much of the log a call may fill, in sixteenths. The last is for the records that allow a trim.
type priority uint64

const (
	priorityGrowth   priority = 8
	priorityDeletion priority = 12
	priorityBarrier  priority = 14
	// Reads alone can fill the log, and must not keep a large deletion from making room for the archive.
	priorityRangeDeletion priority = 15
)

// owner implements tablestore.DB for one term of ownership.
//
// A transaction runs in its caller's goroutine. It reads the view through the open batch and the one in flight, which
// hide whatever is applied meanwhile. Only the holder of turn changes the open batch's writes.
type owner struct {
	replica *Replica
	view    *view
	session *session
	// head is the last record that this owner has appended. Only the committing goroutine uses it.
	head    position
	buffers bufferPool

	turn    chan struct{}
	waiting atomic.Int64
	// work wakes the committing goroutine, and archive the archiver.
	work, archive chan struct{}
	stopped       chan struct{}

	mu             sync.Mutex
	open, inFlight *batch
	changed        chan struct{}
	// refusals counts the batches that found no room. A transaction that may have read one fails with refusal too.
	refusals  int
	refusal   error
	refusedAt time.Time
	// settled is head as of the last finished batch. The log has the bytes from trimmedOffset to there, and a reserve.
	settled       position
	trimmedOffset uint64
	archiveErr    error
}

func newOwner(r *Replica, v *view, head position, m *manifest) *owner {
	return &owner{
		replica: r, view: v, session: newSession(v), head: head,
		turn: make(chan struct{}, 1), work: make(chan struct{}, 1), archive: make(chan struct{}, 1),
		stopped: make(chan struct{}), changed: make(chan struct{}),
		open: newBatch(v.applied.Time), settled: head, trimmedOffset: m.ArchivedOffset,
	}
}

// Update implements tablestore.DB. A panic in fn drops its writes and continues in the caller.
func (o *owner) Update(ctx context.Context, fn func(tablestore.Tx) error) error {
	defer o.waiting.Add(-1)
	if o.waiting.Add(1) > o.replica.tuning.maxWaiting {
		return tablestore.ErrOverloaded
	}
	d, err := o.decide(ctx, fn)
	if err != nil {
		return err
	}
	if err := d.batch.wait(ctx, d.wrote); err != nil {
		return err
	}
	return d.result
}

// decision is the result of a transaction, which is valid once its batch is committed.
type decision struct {
	batch  *batch
	wrote  bool
	result error
}

func (o *owner) decide(ctx context.Context, fn func(tablestore.Tx) error) (decision, error) {
	if err := o.takeTurn(ctx); err != nil {
		return decision{}, err
	}
	defer func() { <-o.turn }()

	tx := &transaction{reader: reader{session: o.session, base: o.view.db}}
	now := o.replica.config.Now().UnixMicro()
	o.mu.Lock()
	tx.time = max(now, o.open.time+1)
	tx.layers = append(make([]*layer, 0, 3), &tx.writes, &o.open.writes)
	if o.inFlight != nil {
		tx.layers = append(tx.layers, &o.inFlight.writes)
	}
	refusals := o.refusals
	o.mu.Unlock()

	d := decision{result: fn(tx)}
	if err := tx.finish(nil); err != nil {
		return decision{}, err
	}
	d.wrote = d.result == nil && tx.writes.bytes > 0
	need := priorityGrowth
	if !d.wrote {
		need = priorityBarrier
	} else if tx.deletes && tx.setBytes <= deletionAllowance {
		need = priorityDeletion
		if len(tx.writes.deleted) > 0 {
			need = priorityRangeDeletion
		}
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	if o.refusals != refusals {
		return decision{}, o.refusal
	}
	err := o.checkRoom(need, tx.writes.bytes)
	if err != nil {
		return decision{}, err
	}
	if d.batch, err = o.join(); err != nil {
		return decision{}, err
	}
	d.batch.time = tx.time
	d.batch.deletes = d.batch.deletes || d.wrote && need != priorityGrowth
	if d.wrote && d.batch.writes.bytes == 0 {
		d.batch.writes = tx.writes
	} else if d.wrote {
		d.batch.writes.merge(&tx.writes)
	}
	return d, nil
}

// takeTurn waits until no other transaction runs and the open batch has room.
func (o *owner) takeTurn(ctx context.Context) error {
	select {
	case o.turn <- struct{}{}:
	case <-o.stopped:
		return unavailable(errStopped)
	case <-ctx.Done():
		return canceled(ctx)
	}
	o.mu.Lock()
	open := o.open
	o.mu.Unlock()
	if open.writes.bytes >= o.replica.tuning.batchBytes {
		select {
		case <-open.sealed:
		case <-o.stopped:
		case <-ctx.Done():
		}
	}
	err := o.checkRunning(ctx)
	if err != nil {
		<-o.turn
	}
	return err
}

func (o *owner) checkRunning(ctx context.Context) error {
	if isClosed(o.stopped) {
		return unavailable(errStopped)
	}
	if ctx.Err() != nil {
		return canceled(ctx)
	}
	return nil
}

// checkRoom rejects a call for which the log or the view has no room. The caller holds o.mu.
func (o *owner) checkRoom(need priority, bytes int) error {
	if need == priorityGrowth {
		if err := o.view.guard.failing(); err != nil {
			return fmt.Errorf("%w: %w", tablestore.ErrFull, err)
		}
		// Deletions may still fit if they do not share a record with other writes.
		if o.refusal != nil && time.Since(o.refusedAt) < fullPause {
			return o.refusal
		}
	}
	switch {
	case o.settled.Offset+uint64(bytes) <= o.trimmedOffset+o.replica.tuning.logBytes/16*uint64(need):
		return nil
	case o.archiveErr != nil:
		return fmt.Errorf("%w: its log cannot be archived: %v", tablestore.ErrFull, o.archiveErr)
	}
	return fmt.Errorf("%w: its log grows faster than it is archived", tablestore.ErrOverloaded)
}

// join returns the open batch, whose append has not begun, and requests that append. The caller holds o.mu.
func (o *owner) join() (*batch, error) {
	if isClosed(o.stopped) {
		return nil, unavailable(errStopped)
	}
	if !o.open.wanted {
		o.open.wanted = true
		notify(o.work)
	}
	return o.open, nil
}

// barrier waits for an append that begins after the call, which proves that no other owner has committed anything.
func (o *owner) barrier(ctx context.Context) error {
	defer o.waiting.Add(-1)
	if o.waiting.Add(1) > o.replica.tuning.maxWaiting {
		return tablestore.ErrOverloaded
	}
	var b *batch
	o.mu.Lock()
	err := o.checkRoom(priorityBarrier, 0)
	if err == nil {
		b, err = o.join()
	}
	o.mu.Unlock()
	if err != nil {
		return err
	}
	return b.wait(ctx, false)
}

// View implements tablestore.DB.
func (o *owner) View(ctx context.Context, consistency tablestore.Consistency, fn func(tablestore.Reader) error) error {
	if err := o.checkRunning(ctx); err != nil {
		return err
	}
	if consistency != tablestore.Committed {
		err := o.barrier(ctx)
		if errors.Is(err, tablestore.ErrFull) {
			err = o.barrier(ctx) // the writes in its batch may have been what did not fit
		}
		if errors.Is(err, tablestore.ErrFull) {
			o.mu.Lock()
			settled := o.settled
			o.mu.Unlock()
			err = o.replica.confirmEnd(ctx, settled)
		}
		if err != nil {
			return err
		}
	}
	return o.session.read(func(r *reader, _ position) error { return fn(r) })
}

// Changed implements tablestore.DB.
func (o *owner) Changed() <-chan struct{} {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.changed
}
