package express

import (
	"context"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/stepfunctions/interpreter"
	"github.com/mulgadc/spinifex/domains/stepfunctions/reporting"
	"github.com/mulgadc/spinifex/domains/stepfunctions/tasks"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/lifecycle/supervise"
)

// attempt is a task that waits for a slot or is running.
type attempt struct {
	task               interpreter.Task
	scheduled, started time.Time
	stop               context.CancelFunc
	cancelled          bool
	// outcome belongs to the attempt's goroutine until that has sent the attempt to taskSet.finished.
	outcome interpreter.Event
}

// taskSet has the open attempts of an execution. It can always run one, so nested executions cannot deadlock. Each
// further one needs a slot of Capacity.extraTasks.
type taskSet struct {
	service  *Service
	request  *request
	waiting  []*attempt
	running  map[string]*attempt
	finished chan *attempt
	// bytes is the size of the attempts' inputs.
	bytes int
}

func newTaskSet(s *Service, req *request) *taskSet {
	return &taskSet{service: s, request: req, running: map[string]*attempt{}, finished: make(chan *attempt)}
}

func (t *taskSet) add(task interpreter.Task, now time.Time) {
	a := &attempt{task: task, scheduled: now}
	t.waiting = append(t.waiting, a)
	t.bytes += len(task.Input)
	t.report(a, reporting.Scheduled)
}

// poll returns the outcome of an attempt or starts one, without blocking. It returns false if it can do neither.
func (t *taskSet) poll(ctx context.Context) (interpreter.Event, bool) {
	select {
	case done := <-t.finished:
		if event, ok := t.collect(done); ok {
			return event, true
		}
	default:
	}
	if len(t.waiting) == 0 || len(t.running) > 0 && !t.service.capacity.extraTasks.TryEnter(t.request.Account) {
		return interpreter.Event{}, false
	}
	a := t.waiting[0]
	t.waiting = slices.Delete(t.waiting, 0, 1)
	t.running[a.task.Attempt] = a
	a.started = t.service.host.Clock.Now()
	t.report(a, reporting.Started)
	ctx, a.stop = context.WithCancel(ctx)
	go func() {
		a.outcome = t.call(ctx, a.task)
		t.finished <- a
	}()
	return interpreter.Event{Kind: interpreter.TaskStarted, Attempt: a.task.Attempt}, true
}

// call returns the zero Event if ctx has ended.
func (t *taskSet) call(ctx context.Context, task interpreter.Task) interpreter.Event {
	var result tasks.Result
	err := supervise.Call(ctx, func(ctx context.Context) error {
		result = t.runWithPostponements(ctx, tasks.Call{
			Caller: tasks.Caller{
				StateMachineARN: t.request.Revision.MachineARN,
				ExecutionARN:    t.request.ARN,
				Role:            t.request.Revision.RoleARN,
				TaskRole:        task.RoleARN,
				TraceHeader:     t.request.TraceHeader,
			},
			Resource:   task.Resource.ARN,
			Parameters: task.Input,
			// A repeated execution may number its attempts differently, so it must not reuse their client tokens.
			AttemptID: resource.NewUUID(),
		})
		return nil
	})
	if err != nil {
		t.service.host.Log.Error("task of an Express execution panicked", "execution", t.request.ARN, "error", err)
		result.Failure = &tasks.Failure{Name: errRuntime, Cause: internalCause}
	}
	if ctx.Err() != nil {
		return interpreter.Event{}
	}
	return TaskOutcome(task, result)
}

// runWithPostponements runs a call, and repeats it while an outage keeps it from starting.
func (t *taskSet) runWithPostponements(ctx context.Context, call tasks.Call) tasks.Result {
	for postponements := 0; ; postponements++ {
		result := t.service.deps.Tasks.Run(ctx, call)
		delay, postponed := result.Postponement(postponements)
		if !postponed || retry.Sleep(ctx, delay) != nil {
			return result
		}
	}
}

// TaskOutcome converts the result of a request-response task to the interpreter's event.
func TaskOutcome(task interpreter.Task, result tasks.Result) interpreter.Event {
	if f := result.Failure; f != nil {
		return interpreter.Event{Kind: interpreter.TaskFailed, Attempt: task.Attempt, Error: &f.Name, Cause: &f.Cause}
	}
	return interpreter.Event{Kind: interpreter.TaskSucceeded, Attempt: task.Attempt, Payload: result.Output}
}

// collect removes a finished attempt. It returns false if the attempt was cancelled.
func (t *taskSet) collect(a *attempt) (interpreter.Event, bool) {
	a.stop()
	delete(t.running, a.task.Attempt)
	t.bytes -= len(a.task.Input)
	if len(t.running) > 0 {
		t.service.capacity.extraTasks.Leave(t.request.Account)
	}
	switch {
	case a.cancelled || a.outcome.Kind == "":
		return interpreter.Event{}, false
	case a.outcome.Kind == interpreter.TaskFailed:
		t.report(a, reporting.Failed)
	default:
		t.report(a, reporting.Succeeded)
	}
	return a.outcome, true
}

// cancel stops an attempt that has timed out or was aborted.
func (t *taskSet) cancel(id string) {
	a := t.running[id]
	if a != nil {
		a.cancelled = true
		a.stop()
	} else {
		i := slices.IndexFunc(t.waiting, func(a *attempt) bool { return a.task.Attempt == id })
		if i < 0 {
			return
		}
		a = t.waiting[i]
		t.waiting = slices.Delete(t.waiting, i, i+1)
		t.bytes -= len(a.task.Input)
	}
	age := t.service.host.Clock.Now().Sub(a.scheduled).Round(time.Second)
	if a.task.TimeoutSeconds > 0 && int64(age.Seconds()) >= a.task.TimeoutSeconds {
		t.report(a, reporting.TimedOut)
	}
}

// drain waits for the running attempts, whose context must have ended.
func (t *taskSet) drain() {
	for len(t.running) > 0 {
		t.collect(<-t.finished)
	}
}

func (t *taskSet) report(a *attempt, stage reporting.Stage) {
	now := t.service.host.Clock.Now()
	t.service.deps.Reporter.Task(t.request.Account, a.task.Resource.ARN, stage, a.scheduled, a.started, now)
}
