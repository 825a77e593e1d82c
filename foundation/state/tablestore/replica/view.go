package replica

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/state/tablestore"
)

const (
	viewName  = "view"
	rowPrefix = 'r'
	// positionKey follows all rows. A view without it was not loaded completely.
	positionKey = "s"
	// rowOverhead is roughly what a row needs in memory beyond its bytes.
	rowOverhead = 48
)

var (
	// errDiscard matches the errors that only a rebuild of the view repairs.
	errDiscard     = errors.New("the view must be rebuilt")
	errDamagedView = fmt.Errorf("%w: it is damaged", errDiscard)
	errForeignView = fmt.Errorf("%w: it belongs to another history of the log", errDiscard)
	errOutrunView  = fmt.Errorf("%w: the records that it lacks were replaced by a checkpoint", errDiscard)

	errReopen = errors.New("the view is being reopened after a failed write")
)

// view is an open Pebble database. One goroutine writes to it.
type view struct {
	db      *pebble.DB
	dir     string
	options *pebble.Options
	sealed  *sealedFS
	guard   *guardFS
	cache   *Cache
	tuning  tuning
	// stopped is closed when the view fails or closes, after reason is set.
	stopped chan struct{}
	reason  atomic.Pointer[error]

	// applied is the end of the last whole batch. It is valid if complete is set.
	applied  position
	complete bool

	flushing       <-chan struct{}
	flushes        int
	flushedAt      uint64
	unflushedBytes int
	flushDeadline  time.Time
}

func (r *Replica) viewDir() string { return r.fs.PathJoin(r.config.Dir, viewName) }

// openView opens the view, or creates an incomplete one.
func (r *Replica) openView() (*view, error) {
	v := &view{dir: r.viewDir(), cache: r.config.Cache, tuning: r.tuning}
	v.stopped = make(chan struct{})
	v.sealed = &sealedFS{FS: r.fs, sealer: r.config.Sealer}
	v.guard = &guardFS{FS: v.sealed, closing: make(chan struct{})}
	v.options = v.pebbleOptions(v.cache.acquire())
	if err := v.open(); err != nil {
		v.fail(err)
		v.close()
		return nil, v.err()
	}
	return v, nil
}

func (v *view) open() (err error) {
	defer func() {
		if recover() != nil {
			err = errDamagedView
		}
	}()
	if v.db, err = pebble.Open(v.dir, v.options); err != nil {
		return err
	}
	if err := checkSequence(v.db); err != nil {
		return err
	}
	value, closer, err := v.db.Get([]byte(positionKey))
	if errors.Is(err, pebble.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	d := decoder{rest: value}
	v.applied = d.position()
	v.complete = !d.failed
	v.flushedAt = v.applied.Number
	return closer.Close()
}

// fail stops the view. An error counts as damage unless the machine lacks a resource, which a rebuild would lack too.
func (v *view) fail(err error) {
	for _, shortage := range []error{
		syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.ENOSPC, syscall.EDQUOT, syscall.EROFS, fs.ErrPermission,
	} {
		if errors.Is(err, shortage) {
			v.stop(fmt.Errorf("use the view in %s: %w", v.dir, shortage))
			return
		}
	}
	// Pebble's own messages may quote users' keys.
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		v.stop(fmt.Errorf("%w: %w", errDamagedView, pathErr))
		return
	}
	v.stop(fmt.Errorf("%w: a file in %s is unreadable", errDamagedView, v.dir))
}

// stop keeps only the first reason.
func (v *view) stop(reason error) {
	if v.reason.CompareAndSwap(nil, &reason) {
		close(v.stopped)
	}
}

func (v *view) err() error {
	if reason := v.reason.Load(); reason != nil {
		return *reason
	}
	return nil
}

// check stops the view after an error of Pebble, and returns the reason.
func (v *view) check(err error) error {
	if err == nil {
		return nil
	}
	v.fail(err)
	return v.err()
}

// close flushes the view if it can, which only shortens the next replay.
func (v *view) close() {
	if v.err() == nil && v.guard.failing() == nil && !v.flushDeadline.IsZero() && v.flush() == nil {
		select {
		case <-v.flushing:
		case <-v.stopped:
		case <-time.After(drainTimeout):
		}
	}
	v.abandon()
}

// abandon closes the view without a flush.
func (v *view) abandon() {
	v.stop(errors.New("the view is closed"))
	close(v.guard.closing)
	if v.db != nil {
		_ = v.db.Close() // the log has everything
	}
	v.cache.release()
}

func rowKey[T string | []byte](buffer []byte, key T) []byte {
	return append(append(buffer[:0], rowPrefix), key...)
}

// rowLimit is rowKey for the end of a range, which is open if it is empty.
func rowLimit[T string | []byte](end T) []byte {
	if len(end) == 0 {
		return []byte(positionKey)
	}
	return rowKey(nil, end)
}

// apply writes a whole batch with its position. The position of a barrier is written with the next batch or flush.
func (v *view) apply(ops []byte, at position) error {
	if len(ops) > 0 {
		if err := v.write(ops, at); err != nil {
			return err
		}
	}
	v.applied = at
	v.flushWithin(v.tuning.flushAge)
	return v.flushIfDue()
}

func (v *view) write(ops []byte, at position) error {
	batch := v.db.NewBatchWithSize(len(ops) + len(ops)/16 + recordOverhead)
	defer batch.Close()
	var buffer []byte
	err := eachOp(ops, func(op uint64, key, value []byte) error {
		buffer = rowKey(buffer, key)
		switch op {
		case opSet:
			return batch.Set(buffer, value, nil)
		case opDelete:
			return batch.Delete(buffer, nil)
		}
		v.flushWithin(2 * tick) // only a flush frees the disk space
		return batch.DeleteRange(buffer, rowLimit(value), nil)
	})
	if err == nil && v.complete {
		err = batch.Set([]byte(positionKey), appendPosition(buffer[:0], at), nil)
	}
	if err != nil {
		return err
	}
	v.unflushedBytes += batch.Len() + rowOverhead*int(batch.Count())
	return v.check(batch.Commit(pebble.NoSync))
}

func (v *view) flushWithin(delay time.Duration) {
	if deadline := time.Now().Add(delay); v.flushDeadline.IsZero() || deadline.Before(v.flushDeadline) {
		v.flushDeadline = deadline
	}
}

func (v *view) flushIfDue() error {
	due := v.unflushedBytes >= v.tuning.flushBytes || v.applied.Number >= v.flushedAt+v.tuning.flushRecords ||
		!v.flushDeadline.IsZero() && !time.Now().Before(v.flushDeadline)
	if !due || v.flushing != nil && !isClosed(v.flushing) {
		return nil
	}
	if v.flushes >= replayFlushes && v.db.Metrics().Levels[0].Sublevels >= maxSublevels && v.guard.failing() == nil {
		return nil
	}
	return v.flush()
}

func (v *view) flush() (err error) {
	if err := v.write(nil, v.applied); err != nil {
		return err
	}
	v.flushedAt = v.applied.Number
	v.flushes++
	v.unflushedBytes = 0
	v.flushDeadline = time.Time{}
	v.flushing, err = v.db.AsyncFlush()
	return v.check(err)
}

// admit waits until the view has memory for another batch. While it cannot flush, it accepts a limited amount.
func (v *view) admit(ctx context.Context) error {
	for v.unflushedBytes >= v.tuning.flushBytes && v.err() == nil {
		if err := v.flushIfDue(); err != nil || v.unflushedBytes == 0 {
			return err
		}
		if err := v.guard.failing(); err != nil {
			if v.unflushedBytes < 3*v.tuning.flushBytes {
				return nil
			}
			return fmt.Errorf("%w: %w", tablestore.ErrFull, err)
		}
		if err := retry.Sleep(ctx, 2*time.Millisecond); err != nil {
			return err
		}
	}
	return v.err()
}

// maintain does the writer's periodic work.
func (v *view) maintain() error {
	if v.guard.failing() != nil {
		if _, err := v.guard.Stat(v.dir); err != nil {
			v.fail(err)
		} else if v.guard.recovered(v.dir) {
			v.stop(errReopen)
		}
	}
	if err := v.err(); err != nil {
		return err
	}
	return v.flushIfDue()
}

// size returns the bytes of the tables in use.
func (v *view) size() int64 { return int64(v.db.Metrics().Table.Local.LiveSize) }

func isClosed(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}

func notify(signal chan<- struct{}) {
	select {
	case signal <- struct{}{}:
	default:
	}
}

func ignoreNotExist(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
