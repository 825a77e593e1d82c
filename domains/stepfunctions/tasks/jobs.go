package tasks

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/domains/stepfunctions/jsonvalue"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/events"
)

// PollDelay returns how long to wait after a job has been polled a number of times.
func PollDelay(polls int) time.Duration {
	return min(time.Second<<min(max(polls, 0), 6), time.Minute)
}

// WakeKey returns the Key of the jobs that may have ended with an event. The event is only a reason to Poll.
func WakeKey(event events.Envelope) (key string, ok bool) {
	if event.Source != "aws.ecs" && event.Source != "aws.states" {
		return "", false
	}
	var detail struct{ TaskARN, LastStatus, ExecutionARN, Status string }
	switch {
	case json.Unmarshal(event.Detail, &detail) != nil:
	case detail.LastStatus == "STOPPED":
		key = detail.TaskARN
	case detail.Status != "RUNNING":
		key = detail.ExecutionARN
	}
	return key, key != ""
}

// Poll returns a job's outcome once it has one. An error is transient, and leaves the job's state unknown.
func (r *Runner) Poll(ctx context.Context, job Job) (result Result, done bool, err error) {
	a := &attempt{runner: r, call: Call{Caller: job.Caller, Resource: job.Resource}}
	var output jsonvalue.Value
	err = a.begin(ctx)
	if err == nil {
		output, err = a.target.poll(a, ctx, job)
	}
	switch {
	case ctx.Err() != nil:
		return Result{}, false, ctx.Err()
	case isTransient(err):
		return Result{}, false, err
	case err == nil && output.IsZero():
		return Result{}, false, nil
	}
	return a.finish(ctx, output, err), true, nil
}

// Cancel stops a job. It is idempotent, and returns only transient errors: as on AWS, a job continues if the role may
// not stop it.
func (r *Runner) Cancel(ctx context.Context, job Job) error {
	a := &attempt{runner: r, call: Call{Caller: job.Caller, Resource: job.Resource}}
	err := a.begin(ctx)
	if err == nil && a.target.cancel != nil {
		err = a.target.cancel(a, ctx, job)
	}
	if isTransient(err) {
		return fmt.Errorf("stop %s: %w", job.Key, err)
	}
	return nil
}

// await makes a .sync task wait for a job.
func (a *attempt) await(job Job) {
	if a.target.waitsForJob() {
		job.Caller = a.call.Caller
		job.Resource = a.call.Resource
		a.result.Job = &job
	}
}

// describeJob reads a job's state. AWS also learns it from a managed rule, so many roles may create that rule but not
// describe the job. The rule's permission therefore suffices here too.
func (a *attempt) describeJob(
	ctx context.Context, job Job, rule, action string, params ...jsonvalue.Member,
) (jsonvalue.Value, error) {
	state, denial := a.callAction(ctx, a.as, action, params...)
	if !hasCode(denial, "AccessDenied") || job.Encrypted || job.Caller.TaskRole != "" {
		return state, denial
	}
	arn := aws.ARN{Service: "events", Region: a.runner.deps.Region, Account: a.as.Account, Resource: "rule/" + rule}
	switch err := a.require(ctx, aws.Permission{Action: "events:PutRule", Resource: arn.String()}); {
	case isTransient(err):
		return state, err
	case err != nil:
		return state, denial
	}
	return a.callAction(ctx, a.asService(), action, params...)
}

func (a *attempt) cancelReason() string {
	return "The Task state in AWS Step Functions execution [" + a.call.Caller.ExecutionARN +
		"] which was managing this resource was aborted"
}

// jobFailed returns the failure of a job, whose cause is its description.
func jobFailed(description jsonvalue.Value) *Failure {
	return &Failure{Name: errTaskFailed, Cause: description.String()}
}
