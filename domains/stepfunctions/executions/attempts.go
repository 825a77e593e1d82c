package executions

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	"github.com/mulgadc/spinifex/domains/stepfunctions/asl"
	"github.com/mulgadc/spinifex/domains/stepfunctions/catalog"
	"github.com/mulgadc/spinifex/domains/stepfunctions/interpreter"
	"github.com/mulgadc/spinifex/domains/stepfunctions/reporting"
	"github.com/mulgadc/spinifex/domains/stepfunctions/tasks"
)

// phase is how far an attempt has come.
type phase string

const (
	phaseQueued  phase = "queued"  // for a call or an activity's worker
	phaseCalling phase = "calling" // a daemon has claimed it
	phaseWaiting phase = "waiting" // for its token or its job
)

// taskID identifies an attempt in the cloud.
type taskID struct {
	Ref     ref    `json:"ref"`
	Attempt string `json:"attempt"`
}

// attempt is an open attempt of a Task state. It has no payloads.
type attempt struct {
	ID       string       `json:"id"`
	Resource asl.Resource `json:"resource"`
	Phase    phase        `json:"phase"`
	// TokenHash is the SHA-256 hash of the task token, if there is one.
	TokenHash []byte `json:"token_hash,omitzero"`
	// WorkerHash is the same for the token that GetActivityTask returns, which names the activity.
	WorkerHash []byte `json:"worker_hash,omitzero"`
	// Claim identifies the running call. Repeats counts the earlier calls whose results were lost.
	Claim   string     `json:"claim,omitzero"`
	Repeats int        `json:"repeats,omitzero"`
	Job     *tasks.Job `json:"job,omitzero"`
	// Postponements counts the calls that an outage kept from starting.
	Postponements int `json:"postponements,omitzero"`
	// PollAwaited is set while a timeout waits for the job's current state.
	PollAwaited bool `json:"poll_awaited,omitzero"`
	// Encryption is an activity's own key, which replaces the state machine's for the task's input.
	Encryption *catalog.Encryption `json:"encryption,omitzero"`

	// These are for the metrics.
	Scheduled        time.Time `json:"scheduled"`
	Started          time.Time `json:"started,omitzero"`
	LastHeartbeat    time.Time `json:"last_heartbeat,omitzero"`
	TimeoutSeconds   int64     `json:"timeout,omitzero"`
	HeartbeatSeconds int64     `json:"heartbeat,omitzero"`
}

// indexLink names an attempt's row in the queue of its activity, among the polls, or among the jobs.
func indexLink(attemptID string) string { return "index " + attemptID }

// attempt returns nil if the attempt has ended.
func (c *change) attempt(id string) *attempt {
	a := new(attempt)
	if !c.load(c.e.Ref.dataKey(sectionAttempt, id), a) {
		return nil
	}
	return a
}

func (c *change) saveAttempt(a *attempt) { c.store(c.e.Ref.dataKey(sectionAttempt, a.ID), a) }

func (c *change) task(ctx context.Context, cipher *catalog.Cipher, id string) (task interpreter.Task) {
	c.decode(c.open(ctx, cipher, c.get(c.e.Ref.dataKey(sectionTask, id))), &task)
	return task
}

// prepareTask implements interpreter.Env.PrepareTask.
func (c *change) prepareTask(ctx context.Context, task *interpreter.Task) (reason string, err error) {
	if task.Resource.Kind == asl.ResourceActivity {
		return c.findActivity(ctx, task.Resource.ARN)
	}
	return tasks.PrepareTask(task)
}

func (c *change) openAttempt(ctx context.Context, task interpreter.Task) {
	a := &attempt{
		ID:               task.Attempt,
		Resource:         task.Resource,
		Phase:            phaseQueued,
		Scheduled:        c.now,
		TimeoutSeconds:   task.TimeoutSeconds,
		HeartbeatSeconds: task.HeartbeatSeconds,
	}
	if task.Token != "" {
		a.TokenHash = hashToken(task.Token)
	}
	if task.Resource.Kind == asl.ResourceActivity {
		c.queueActivity(ctx, a, task)
	} else {
		c.set(c.e.Ref.dataKey(sectionTask, a.ID), c.seal(ctx, c.cipher(), c.encode(task)))
		c.schedule(work{Action: actionCall, ID: a.ID}, c.now)
	}
	c.saveAttempt(a)
	c.reportTask(a, reporting.Scheduled)
}

// startAttempt saves an attempt that leaves its queue. It returns false if that has ended the execution.
func (c *change) startAttempt(ctx context.Context, a *attempt, worker *string) bool {
	first := a.Started.IsZero()
	if first {
		a.Started = c.now
	}
	c.saveAttempt(a)
	if first {
		c.reportTask(a, reporting.Started)
		c.step(ctx, interpreter.Event{Kind: interpreter.TaskStarted, Attempt: a.ID, WorkerName: worker})
	}
	return c.e.running()
}

// closeAttempt deletes an attempt's rows. It returns nil for an attempt that is missing or cannot be decoded.
func (c *change) closeAttempt(id string) *attempt {
	stored := c.get(c.e.Ref.dataKey(sectionAttempt, id))
	for _, section := range []string{sectionAttempt, sectionTask, sectionDeferred} {
		c.remove(c.e.Ref.dataKey(section, id))
	}
	for _, pending := range []action{actionCall, actionClaim, actionDeferred, actionPoll} {
		c.unschedule(pending, id)
	}
	c.unlink(indexLink(id))
	a := new(attempt)
	if json.Unmarshal(stored, a) != nil {
		return nil
	}
	return a
}

// cancelAttempt is closeAttempt for an attempt whose call or job must stop.
func (c *change) cancelAttempt(id string) *attempt {
	a := c.closeAttempt(id)
	switch {
	case a == nil:
	case a.Job != nil:
		cancelJob(c.rows, taskID{c.e.Ref, id}, a.Job, c.now)
	case a.Phase == phaseCalling:
		c.afterCommit(func() { c.s.calls.cancel(a.Claim) })
	}
	return a
}

// deferEvent stores the event that ends an attempt, until its call returns or a delay is over.
func (c *change) deferEvent(ctx context.Context, event interpreter.Event, delay time.Duration) {
	c.set(c.e.Ref.dataKey(sectionDeferred, event.Attempt), c.seal(ctx, c.cipher(), c.encode(event)))
	c.schedule(work{Action: actionDeferred, ID: event.Attempt}, c.now.Add(delay))
}

// applyDeferred applies an attempt's deferred event, and reports whether it had one.
func (c *change) applyDeferred(ctx context.Context, id string) bool {
	payload := c.get(c.e.Ref.dataKey(sectionDeferred, id))
	var event interpreter.Event
	return payload != nil && c.decode(c.open(ctx, c.cipher(), payload), &event) && c.step(ctx, event)
}

// resultEvent returns the event with which a result ends an attempt.
func resultEvent(id string, result tasks.Result) interpreter.Event {
	if failure := result.Failure; failure != nil {
		return interpreter.Event{Kind: interpreter.TaskFailed, Attempt: id, Error: &failure.Name, Cause: &failure.Cause}
	}
	return interpreter.Event{Kind: interpreter.TaskSucceeded, Attempt: id, Payload: result.Output}
}

func (c *change) reportTask(a *attempt, stage reporting.Stage) {
	if a == nil {
		return
	}
	c.afterCommit(func() {
		c.s.deps.Reporter.Task(c.e.Ref.account(), a.Resource.ARN, stage, a.Scheduled, a.Started, c.now)
	})
}

// reportTimeout reports an attempt that a timer has cancelled, unless that was the timer of another branch.
func (c *change) reportTimeout(a *attempt) {
	start := cmp.Or(a.Started, a.Scheduled)
	if a.Resource.Kind == asl.ResourceActivity {
		start = a.Started
	}
	expired := func(since time.Time, seconds int64) bool {
		return seconds > 0 && !since.IsZero() && c.now.Sub(since).Seconds() >= float64(seconds)
	}
	switch {
	case expired(start, a.TimeoutSeconds):
		c.reportTask(a, reporting.TimedOut)
	case expired(cmp.Or(a.LastHeartbeat, start), a.HeartbeatSeconds):
		c.reportTask(a, reporting.HeartbeatTimedOut)
	}
}
