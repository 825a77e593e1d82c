package executions

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/domains/stepfunctions/tasks"
	"github.com/mulgadc/spinifex/foundation/cloudtime"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/state/streamlog"
	"github.com/mulgadc/spinifex/foundation/state/tablestore"
)

const (
	jobCallTimeout    = 30 * time.Second
	maxCancelFailures = 15
	// followPeriod is how long a term reads the events before it checks whether it still has jobs.
	followPeriod = time.Minute
	// A timeout waits for the last poll of a job with a growing delay, for about a minute in all.
	firstPollWait = 100 * time.Millisecond
	maxPollWaits  = 17
)

func (c *change) schedulePoll(a *attempt) {
	c.schedule(work{Action: actionPoll, ID: a.ID, Job: a.Job}, c.now)
}

// awaitPolls reports whether a timeout must wait for the state of a job, which may have ended unnoticed during an
// outage. With request, it first has the execution's jobs polled.
func (c *change) awaitPolls(request bool) (waiting bool) {
	for _, id := range c.names(sectionAttempt) {
		a := c.attempt(id)
		if a == nil || a.Job == nil {
			continue
		}
		if request && !a.PollAwaited {
			a.PollAwaited = true
			c.saveAttempt(a)
			c.schedulePoll(a)
		}
		waiting = waiting || a.PollAwaited
	}
	return waiting
}

func cancelJob(r *rows, id taskID, job *tasks.Job, now time.Time) {
	w := work{Action: actionCancel, ID: id.Attempt, Job: job}
	r.store(w.at(id.Ref, now).key(), w)
}

// runJob polls or cancels the job of a .sync task, without holding the execution's lock.
func (t *term) runJob(ctx context.Context, i item) error {
	var w work
	err := view(ctx, t.db, func(r *rows) error {
		if !r.load(i.key(), &w) {
			return errStale
		}
		return nil
	})
	if errors.Is(err, errCorrupt) {
		return t.s.advance(ctx, t.db, i.ref, func(*change) error { return err })
	}
	if err != nil {
		return err
	}
	calling, cancel := context.WithTimeout(ctx, jobCallTimeout)
	defer cancel()
	if w.Action == actionCancel {
		return t.runCancel(calling, i, w)
	}
	wake(t.hasJobs)
	result, done, pollErr := t.s.deps.Tasks.Poll(calling, *w.Job)
	return t.consume(ctx, i, func(c *change, w work) {
		if c.applyDeferred(ctx, w.ID) {
			return
		}
		if done {
			c.step(ctx, resultEvent(w.ID, result))
			return
		}
		w.Polls++
		w.Failures = 0
		delay := tasks.PollDelay(w.Polls)
		if a := c.attempt(w.ID); a != nil && a.PollAwaited {
			a.PollAwaited = pollErr != nil
			c.saveAttempt(a)
			delay = min(delay, renewInterval)
		}
		c.schedule(w, c.now.Add(delay))
	})
}

func (t *term) runCancel(ctx context.Context, i item, w work) error {
	if err := t.s.deps.Tasks.Cancel(ctx, *w.Job); err != nil {
		if w.Failures < maxCancelFailures {
			return err
		}
		t.s.host.Log.Warn("cannot cancel the job of an aborted task; giving up", "job", w.Job.Key, "error", err)
	}
	return update(ctx, t.db, func(r *rows, _ tablestore.Tx) error {
		r.remove(i.key())
		return nil
	})
}

// followJobs polls a job as soon as an event announces its end. It reads events only while the log has jobs. The
// regular polls make up for any event that it misses.
func (t *term) followJobs(ctx context.Context) error {
	for ctx.Err() == nil {
		var jobs []string
		err := view(ctx, t.db, func(r *rows) error {
			jobs = r.keys(below(key(kindJob)), 1)
			return nil
		})
		if len(jobs) > 0 {
			err = t.readEvents(ctx)
		}
		if err != nil {
			t.warn("read events", err)
			_ = retry.Sleep(ctx, failurePause)
		} else if len(jobs) == 0 {
			select {
			case <-t.hasJobs:
			case <-ctx.Done():
			}
		}
	}
	return nil
}

func (t *term) readEvents(ctx context.Context) error {
	reading, cancel := context.WithTimeout(ctx, followPeriod)
	defer cancel()
	var wakers errgroup.Group
	wakers.SetLimit(16)
	var failed error
	query := streamlog.Query{Since: t.s.now().Add(-cloudtime.Tolerance), Follow: true}
	for message, err := range t.s.host.Events.Read(reading, query) {
		if err != nil && reading.Err() == nil {
			failed = err
		}
		if job, ok := tasks.WakeKey(message.Value); ok {
			wakers.Go(func() error { return t.wakeJob(ctx, job) })
		}
	}
	return errors.Join(failed, wakers.Wait())
}

func (t *term) wakeJob(ctx context.Context, job string) error {
	const maxWaiters = 100
	var waiters []string
	err := view(ctx, t.db, func(r *rows) error {
		waiters = r.keys(below(key(kindJob, job)), maxWaiters)
		return nil
	})
	for _, k := range waiters {
		id := taskOfKey(k)
		err := t.s.change(ctx, t.db, id.Ref, func(c *change) error {
			if a := c.attempt(id.Attempt); a != nil {
				c.schedulePoll(a)
			}
			return nil
		})
		if err != nil && !errors.Is(err, errStale) {
			return err
		}
	}
	return err
}

// taskOfKey returns the attempt that ends a key of kindActivity, kindPoll or kindJob.
func taskOfKey(k string) taskID {
	parts := splitKey(k)
	return taskID{Ref: ref(parts[len(parts)-2]), Attempt: parts[len(parts)-1]}
}
