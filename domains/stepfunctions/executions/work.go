package executions

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/mulgadc/spinifex/domains/stepfunctions/interpreter"
	"github.com/mulgadc/spinifex/domains/stepfunctions/tasks"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/state/tablestore"
)

// action says what a work item does.
type action string

const (
	actionContinue action = "continue"
	actionTimer    action = "timer"   // of the interpreter
	actionTimeout  action = "timeout" // of the execution
	actionDeferred action = "deferred"
	actionClaim    action = "claim" // expires unless the calling daemon renews it
	actionCall     action = "call"
	actionPoll     action = "poll"
	actionCancel   action = "cancel" // outlasts its execution, so it has no link
	actionExpire   action = "expire"
)

func (a action) lane() string {
	switch a {
	case actionCall:
		return laneCalls
	case actionPoll, actionCancel:
		return laneJobs
	case actionExpire:
		return laneExpiry
	default:
		return laneSteps
	}
}

// work is something that must happen to an execution. It is deleted in the commit that has its effect.
type work struct {
	Action action `json:"action"`
	// ID is the timer or the attempt.
	ID string `json:"id,omitzero"`
	// Since is the start of a timeout, which the pause of a restored cloud extends.
	Since time.Time  `json:"since,omitzero"`
	Job   *tasks.Job `json:"job,omitzero"`
	// Polls counts the polls of a job, or how often a timeout has waited for one.
	Polls int `json:"polls,omitzero"`
	// Failures counts the times that the item was postponed after an error.
	Failures int `json:"failures,omitzero"`
}

func (w work) name() string { return string(w.Action) + " " + w.ID }

// item is the position of a work item.
type item struct {
	lane string
	due  int64 // in microseconds
	ref  ref
	name string
}

func (w work) at(id ref, due time.Time) item {
	return item{w.Action.lane(), due.UnixMicro(), id, w.name()}
}

func (i item) key() string {
	return key(kindWork, i.lane, i.ref.account(), numberPart(i.due), string(i.ref), i.name)
}

func parseItem(k string) (item, bool) {
	parts := splitKey(k)
	if len(parts) != 6 || len(parts[4]) != refLength {
		return item{}, false
	}
	due, err := strconv.ParseInt(parts[3], 16, 64)
	return item{lane: parts[1], due: due, ref: ref(parts[4]), name: parts[5]}, err == nil
}

// schedule replaces the item with the same action and ID. A time in the past gives no precedence over other items.
func (c *change) schedule(w work, due time.Time) {
	position := w.at(c.e.Ref, due)
	position.due = max(position.due, c.now.UnixMicro())
	c.link(w.name(), position.key(), w)
}

func (c *change) unschedule(a action, id string) { c.unlink(work{Action: a, ID: id}.name()) }

// consume runs a change that deletes a work item. It returns errStale if the item is gone.
func (t *term) consume(ctx context.Context, i item, fn func(*change, work)) error {
	return t.s.advance(ctx, t.db, i.ref, func(c *change) error {
		var w work
		if !c.load(i.key(), &w) {
			return errStale
		}
		c.unlink(i.name)
		c.background = true
		fn(c, w)
		return nil
	})
}

func (t *term) runStep(ctx context.Context, i item) error {
	return t.consume(ctx, i, func(c *change, w work) {
		if !w.Since.IsZero() && t.delayTimeout(ctx, c, i, w) {
			return
		}
		switch w.Action {
		case actionContinue:
			c.step(ctx, interpreter.Event{Kind: interpreter.Continue})
		case actionTimer:
			c.step(ctx, interpreter.Event{Kind: interpreter.TimerFired, Timer: w.ID})
		case actionTimeout:
			c.step(ctx, interpreter.Event{Kind: interpreter.ExecutionTimeout})
		case actionDeferred:
			c.applyDeferred(ctx, w.ID)
		case actionClaim:
			t.expireClaim(ctx, c, w)
		default:
			c.fail(fmt.Errorf("unknown action %q", w.Action))
		}
	})
}

// delayTimeout schedules a timeout again if a pause has extended it, if a result may be waiting for the store, or if a
// job may have ended. Otherwise it applies the results that have been acknowledged but deferred, which the timeout must
// not overtake.
func (t *term) delayTimeout(ctx context.Context, c *change, i item, w work) bool {
	due := c.s.host.Clock.Deadline(w.Since, time.UnixMicro(i.due).Sub(w.Since))
	if !due.After(c.now) && t.expectsReport(c) {
		due = c.now.Add(renewInterval)
	}
	if !due.After(c.now) && w.Polls < maxPollWaits && c.awaitPolls(w.Polls == 0) {
		due = c.now.Add(min(firstPollWait<<w.Polls, renewInterval))
		w.Polls++
	}
	if due.After(c.now) {
		w.Since = c.now
		c.schedule(w, due)
		return true
	}
	for _, id := range c.names(sectionDeferred) {
		c.applyDeferred(ctx, id)
	}
	return false
}

// postpone moves an item that has failed behind the others. It needs none of the execution's other rows.
func (t *term) postpone(ctx context.Context, i item) error {
	unlock, err := t.s.locks.lock(ctx, string(i.ref))
	if err != nil {
		return err
	}
	defer unlock()
	later := i
	err = update(ctx, t.db, func(r *rows, _ tablestore.Tx) error {
		value := r.get(i.key())
		if value == nil {
			return nil
		}
		backoff := retry.Backoff{Min: time.Second, Max: time.Minute}
		delay := backoff.Max
		var w work
		if json.Unmarshal(value, &w) == nil {
			delay = backoff.Delay(w.Failures)
			w.Failures++
			value = r.encode(w)
		}
		later.due = t.s.now().Add(retry.Jitter(delay)).UnixMicro()
		r.remove(i.key())
		r.set(later.key(), value)
		if link := i.ref.dataKey(sectionLink, i.name); r.get(link) != nil {
			r.set(link, []byte(later.key()))
		}
		return nil
	})
	if err == nil {
		t.s.notify(later.key())
	}
	return err
}
