package executions

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/stepfunctions/asl"
	"github.com/mulgadc/spinifex/domains/stepfunctions/interpreter"
	"github.com/mulgadc/spinifex/domains/stepfunctions/tasks"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/state/tablestore"
)

// maxRepeats bounds the repetitions of an idempotent call, which may be what ends its daemons.
const maxRepeats = 5

// claim is a daemon's right to call an attempt once.
type claim struct {
	ID   string `json:"id"`
	Task taskID `json:"task"`
}

// callReport ends a claim.
type callReport struct {
	Claim claim `json:"claim"`
	// Called is false if the daemon has not started the call, and never will.
	Called bool `json:"called,omitzero"`
	// Result is nil if the call was interrupted.
	Result *tasks.Result `json:"result,omitzero"`
}

// claim starts a queued attempt. It returns nil if there is nothing to call.
func (c *change) claim(ctx context.Context, held claim) *tasks.Call {
	a := c.attempt(held.Task.Attempt)
	if a == nil || a.Phase != phaseQueued {
		return nil
	}
	a.Phase = phaseCalling
	a.Claim = held.ID
	c.extendClaim(a)
	if !c.startAttempt(ctx, a, nil) {
		return nil
	}
	return new(c.callOf(ctx, a))
}

func (c *change) extendClaim(a *attempt) {
	c.schedule(work{Action: actionClaim, ID: a.ID}, c.s.now().Add(claimTime))
}

func (c *change) callOf(ctx context.Context, a *attempt) tasks.Call {
	task := c.task(ctx, c.cipher(), a.ID)
	revision := c.revision()
	return tasks.Call{
		Caller: tasks.Caller{
			StateMachineARN: revision.MachineARN,
			ExecutionARN:    c.e.arn(c.s.host.Region).String(),
			Role:            revision.RoleARN,
			TaskRole:        task.RoleARN,
			TraceHeader:     c.e.CallTrace,
		},
		Resource:   a.Resource.ARN,
		Parameters: task.Input,
		AttemptID:  string(c.e.Ref) + "-" + a.ID,
		Repeated:   a.Repeats > 0,
	}
}

// renewClaim reports whether the claim has ended, so that its call is no longer wanted.
func (s *Service) renewClaim(ctx context.Context, db tablestore.DB, _ *aws.Call, held claim) (bool, error) {
	err := s.change(ctx, db, held.Task.Ref, func(c *change) error {
		a := c.attempt(held.Task.Attempt)
		if a == nil || a.Claim != held.ID {
			return errStale
		}
		c.extendClaim(a)
		return nil
	})
	if errors.Is(err, errStale) {
		return true, nil
	}
	return false, err
}

// expireClaim gives up on a silent daemon. Time in which that daemon had no owner to report to does not count.
func (t *term) expireClaim(ctx context.Context, c *change, w work) {
	a := c.attempt(w.ID)
	if a == nil {
		return
	}
	if _, runsHere := t.s.calls.cancels.Load(a.Claim); runsHere {
		c.extendClaim(a)
	} else if remaining := claimTime - time.Since(t.began); remaining > 0 {
		c.schedule(w, c.now.Add(remaining))
	} else {
		c.loseCall(ctx, a)
	}
}

// expectsReport reports whether a daemon may hold a result for the execution that it could not store: either the store
// has just refused one, or a call is older than this new term.
func (t *term) expectsReport(c *change) bool {
	if _, refused := t.s.refusedReports.Get(c.e.Ref, time.Now()); refused {
		return true
	}
	age := time.Since(t.began)
	if age >= redeliveryTime {
		return false
	}
	return slices.ContainsFunc(c.names(sectionAttempt), func(id string) bool {
		a := c.attempt(id)
		return a != nil && a.Phase == phaseCalling && c.now.Sub(a.Started) > age
	})
}

// loseCall handles a call that may or may not have had its effect.
func (c *change) loseCall(ctx context.Context, a *attempt) {
	if c.applyDeferred(ctx, a.ID) {
		return
	}
	if a.Repeats < maxRepeats && c.s.deps.Tasks.Idempotent(c.callOf(ctx, a)) {
		a.Repeats++
		c.requeue(a, 0)
		return
	}
	failure := &tasks.Failure{
		Name:  "States.TaskFailed",
		Cause: "The node that was running the task stopped before it had a result. The task may have been carried out.",
	}
	if a.Resource.Kind == asl.ResourceLambda || a.Resource.Service == "lambda" {
		failure.Name = "Lambda.ServiceException" // which the CDK retries by default
	}
	c.step(ctx, resultEvent(a.ID, tasks.Result{Failure: failure}))
}

func (c *change) requeue(a *attempt, delay time.Duration) {
	a.Phase = phaseQueued
	a.Claim = ""
	c.saveAttempt(a)
	c.unschedule(actionClaim, a.ID)
	c.schedule(work{Action: actionCall, ID: a.ID}, c.now.Add(delay))
}

func (s *Service) finishCall(ctx context.Context, db tablestore.DB, _ *aws.Call, report callReport) (none, error) {
	id := report.Claim.Task
	err := s.advance(ctx, db, id.Ref, func(c *change) error {
		c.background = true
		switch a := c.attempt(id.Attempt); {
		case a == nil:
			return errStale
		case a.Claim != report.Claim.ID: // a repeated report, or the call is being repeated
		case !report.Called:
			c.requeue(a, 0)
		case report.Result == nil:
			c.loseCall(ctx, a)
		default:
			c.applyResult(ctx, a, *report.Result)
		}
		return nil
	})
	if errors.Is(err, tablestore.ErrFull) || errors.Is(err, tablestore.ErrUnavailable) ||
		errors.Is(err, tablestore.ErrUnknownOutcome) {
		s.refusedReports.Put(id.Ref, none{}, time.Now().Add(redeliveryTime))
	}
	if !errors.Is(err, errStale) {
		return none{}, err
	}
	if report.Result == nil || report.Result.Job == nil {
		return none{}, nil
	}
	return none{}, update(ctx, db, func(r *rows, _ tablestore.Tx) error {
		cancelJob(r, id, report.Result.Job, s.now()) // nothing waits for it any more
		return nil
	})
}

func (c *change) applyResult(ctx context.Context, a *attempt, result tasks.Result) {
	if delay, postponed := result.Postponement(a.Postponements); postponed {
		if !c.applyDeferred(ctx, a.ID) {
			a.Postponements++
			c.requeue(a, delay)
		}
		return
	}
	final := &result
	if result.Failure == nil && a.Resource.Pattern != asl.RequestResponse {
		final = result.Final
		a.Phase = phaseWaiting
		a.Claim = ""
		a.Job = result.Job
		c.saveAttempt(a)
		c.unschedule(actionClaim, a.ID)
		c.remove(c.e.Ref.dataKey(sectionTask, a.ID))
		if a.Job != nil {
			c.link(indexLink(a.ID), key(kindJob, a.Job.Key, string(c.e.Ref), a.ID), nil)
			c.schedulePoll(a)
		}
		c.step(ctx, interpreter.Event{Kind: interpreter.TaskSubmitted, Attempt: a.ID, Payload: result.Output})
	}
	if !c.applyDeferred(ctx, a.ID) && final != nil {
		c.step(ctx, resultEvent(a.ID, *final))
	}
}
