package agent

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/domains/machines/lifecycle"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/fault"
	"github.com/mulgadc/spinifex/foundation/lifecycle/reconciler"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/machine"
)

const (
	// atOnce is the wait of a step that another follows.
	atOnce time.Duration = -1
	// maxMessage bounds Status.Message.
	maxMessage = 1024
)

// worker carries out the life cycle of one machine.
type worker struct {
	agent *Agent
	name  string
	log   *slog.Logger
	wake  func()
	woken <-chan struct{}

	mu        sync.Mutex
	record    *machinesapi.Record // nil if the machine does not belong here
	interrupt context.CancelFunc  // of the current step

	// leased is the driver of a machine that runs with a deadline, for the heartbeat to extend.
	leased atomic.Pointer[machine.Driver]
	// waiting is set while a goroutine of waiters is in Driver.Wait.
	waiting atomic.Bool
	// driving is set while one supervises a task.
	driving atomic.Bool
	waiters sync.WaitGroup
	// flooded is set after the machine was stopped for filling the disk.
	flooded atomic.Pointer[flood]
	// booting is set while the node, and not the guest, writes to the machine's disks.
	booting atomic.Bool

	// The rest belongs to run.
	driver    machine.Driver
	report    machinesapi.Report
	published []byte
	claim     kvsync.Token     // as this process took it
	claimRun  uint64           // the run for which it did
	sizes     map[string]int64 // of the volumes, as the guest has them
	probe     probeState
	remounts  remounts
	forgotten bool
	// imageFailure is why the last boot could not get its image. Without it, a retry would look like a first attempt.
	imageFailure string
}

func newWorker(a *Agent, name string, last *machinesapi.Report) *worker {
	w := &worker{
		agent: a, name: name, log: a.opts.Log.With("machine", name), interrupt: func() {}, sizes: map[string]int64{},
	}
	w.wake, w.woken = reconciler.NewWake()
	if last != nil {
		w.report = *last
	}
	return w
}

// assign gives the worker its record, and interrupts what it does for an outdated one.
func (w *worker) assign(r *machinesapi.Record) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if r == w.record {
		return
	}
	if r == nil || w.record == nil || !sameIntent(r, w.record) {
		w.interrupt()
	}
	w.record = r
	w.wake()
}

func sameIntent(a, b *machinesapi.Record) bool {
	return a.UID == b.UID && a.Run == b.Run && a.Wanted() == b.Wanted() && a.Spec.Force == b.Spec.Force &&
		a.Abandoned == b.Abandoned && a.MovingTo == b.MovingTo && slices.Equal(a.Spec.Volumes, b.Spec.Volumes)
}

// run takes steps until nothing of the machine is left here, or ctx ends.
func (w *worker) run(ctx context.Context) {
	defer w.waiters.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	backoff, logged := retryPause, ""
	for !w.forgotten {
		intent, interrupt := context.WithCancel(ctx)
		w.mu.Lock()
		r := w.record
		w.interrupt = interrupt
		w.mu.Unlock()
		wait, err := w.step(ctx, intent, r)
		switch {
		case intent.Err() != nil:
			wait = atOnce
		case err == nil:
			backoff, logged = retryPause, ""
		default:
			if err.Error() != logged && !kvstore.Away(err) {
				logged = err.Error()
				w.log.Warn("machine step failed and will be retried", "error", err)
			}
			wait, backoff = backoff, min(2*backoff, maxRetryPause)
		}
		interrupt()
		if !pause(ctx, wait, w.woken) {
			return
		}
	}
}

// step takes one action and says how long to wait for the next; 0 is until something changes. intent ends early when
// the record no longer asks for the same. It cancels waiting, whereas the driver's changes run to their end under ctx.
func (w *worker) step(ctx, intent context.Context, r *machinesapi.Record) (wait time.Duration, err error) {
	defer func() { // one machine must not take down the node's process
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	seen, err := w.look(ctx, r)
	if err != nil {
		return 0, err
	}
	report, action := lifecycle.Step(r, w.report, seen, time.Now().UTC())
	w.update(ctx, report)
	if d, ok := w.driver.(taskDriver); ok {
		if wait, taken, err := w.stepTask(ctx, d, r, action); taken {
			return wait, err
		}
	}
	switch action {
	case lifecycle.Boot:
		return atOnce, w.boot(ctx, intent, r, seen)
	case lifecycle.Supervise:
		return w.supervise(ctx, intent, r, seen)
	case lifecycle.Shutdown, lifecycle.Kill:
		_, err := w.driver.Stop(intent, w.name, w.grace(r, action))
		return atOnce, err
	case lifecycle.Delete:
		return atOnce, w.deleteMachine(ctx, w.driver)
	case lifecycle.Release:
		return atOnce, w.release(ctx)
	case lifecycle.Forget:
		return atOnce, w.forget(ctx)
	}
	if !w.report.RetryAt.IsZero() {
		wait = cmp.Or(time.Until(w.report.RetryAt), atOnce)
	}
	return wait, w.publish(ctx)
}

// look asks the driver for the machine, and makes sure that the end of one that runs wakes the worker.
func (w *worker) look(ctx context.Context, r *machinesapi.Record) (machine.Status, error) {
	name := w.report.Driver
	if name == "" && r == nil {
		return machine.Status{}, nil
	} else if name == "" {
		name = r.Driver
	}
	driver, err := w.agent.driver(name)
	if err != nil {
		return machine.Status{}, err
	}
	w.driver = driver
	seen, err := status(ctx, driver, w.name)
	if err != nil {
		return seen, err
	}
	if seen.State != machine.Running {
		w.leased.Store(nil)
		return seen, nil
	}
	if r != nil && r.Spec.Placement.Relocate && w.leased.Swap(&driver) == nil {
		w.agent.Announce() // its deadline is of an earlier heartbeat
	}
	if !w.waiting.Swap(true) {
		w.waiters.Go(func() {
			stopRelays := w.startRelays(ctx, driver, r)
			if _, err := driver.Wait(ctx, w.name); err != nil {
				pause(ctx, time.Second, nil)
			}
			stopRelays()
			w.waiting.Store(false)
			w.wake()
		})
	}
	return seen, nil
}

// status is zero for a machine that the driver does not have.
func status(ctx context.Context, d machine.Driver, name string) (machine.Status, error) {
	seen, err := d.Status(ctx, name)
	if errors.Is(err, machine.ErrNotFound) {
		return machine.Status{}, nil
	}
	return seen, err
}

func (w *worker) grace(r *machinesapi.Record, action lifecycle.Action) time.Duration {
	if action == lifecycle.Kill {
		return 0
	}
	if r == nil { // it may have moved to another node
		r = records.Find[machinesapi.Record](w.agent.opts.Records.Snapshot(machinesapi.Cloud), w.name)
		if r != nil && r.Displaced && r.Node != w.agent.opts.Node {
			return 0 // a stale copy, which uses the addresses of the recovered one
		}
	}
	if r != nil && r.Spec.StopTimeout > 0 {
		return r.Spec.StopTimeout
	}
	return w.agent.opts.StopTimeout
}

// update replaces the report, and logs and counts what is new in it.
func (w *worker) update(ctx context.Context, report machinesapi.Report) {
	before, s := w.report.Status, report.Status
	w.report = report
	switch {
	case s.Restarts > before.Restarts:
		w.agent.metrics.restarts.Add(ctx, 1)
		w.log.Warn("machine exited and will restart", "restarts", s.Restarts, "message", s.Message)
	case s.State == before.State:
	case s.State == machinesapi.Failed:
		w.agent.metrics.failed(ctx, s.Reason)
		w.log.Warn("machine failed", "reason", s.Reason, "message", s.Message)
	default:
		w.log.Info("machine state changed", "state", s.State, "reason", s.Reason)
	}
}

func (w *worker) reportKey() string {
	return records.Key(w.agent.scope, machinesapi.KindReport, w.name)
}

// publish writes the report if it has changed.
func (w *worker) publish(ctx context.Context) error {
	s := &w.report.Status
	s.Message = s.Message[:min(len(s.Message), maxMessage)]
	value, err := machinesapi.Kinds().Encode(machinesapi.KindReport, nil, &w.report)
	if err != nil || bytes.Equal(value, w.published) {
		return err
	}
	ctx, cancel := context.WithTimeout(fault.Point(ctx, "agent.report"), storeTimeout)
	defer cancel()
	w.published = nil // a write without an answer may have landed
	if _, err := w.agent.opts.Bucket.Put(ctx, w.reportKey(), value); err != nil {
		return fmt.Errorf("write the report: %w", err)
	}
	w.published = value
	return nil
}

func (w *worker) release(ctx context.Context) error {
	if err := w.releaseVolumes(ctx, nil); err != nil {
		return err
	}
	w.agent.opts.Volumes.ForgetPassphrases(w.name, nil)
	if err := w.agent.opts.Volumes.CloseScratch(ctx, w.name, false); err != nil {
		return err
	}
	if err := w.releaseUnseenVolumes(ctx); err != nil {
		return err
	}
	if err := w.releaseClaim(ctx); err != nil {
		return err
	}
	w.report.Claimed = false
	return nil
}

// forget deletes the report, and waits until the copy of the records lacks it, so that no new worker starts from it.
func (w *worker) forget(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	w.published = nil
	if err := w.agent.opts.Bucket.Delete(ctx, w.reportKey()); err != nil {
		return fmt.Errorf("delete the report: %w", err)
	}
	_, err := w.agent.opts.Records.Read(ctx, w.agent.scope)
	w.forgotten = err == nil
	return err
}
