package tasks

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"time"

	"golang.org/x/time/rate"

	"github.com/mulgadc/spinifex/domains/apigateway/apigatewayapi"
	"github.com/mulgadc/spinifex/domains/eventbridge/connectionapi"
	"github.com/mulgadc/spinifex/domains/stepfunctions/asl"
	"github.com/mulgadc/spinifex/domains/stepfunctions/jsonvalue"
	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/sdkcall"
)

const servicePrincipal = "states.amazonaws.com"

// Cloud makes calls through the gateway's authorization, quotas and audit log.
type Cloud interface {
	InvokeAsClient(
		ctx context.Context, as aws.Identity, service, operation string, in any,
	) (out any, requestID string, err error)
	ChainRole(ctx context.Context, as aws.Identity, role, externalID string) (aws.Identity, error)
	Permit(ctx context.Context, as aws.Identity) (aws.Permit, error)
}

// Deps are a Runner's dependencies. One that only validates needs only Region and Operations.
type Deps struct {
	Region string
	// Operations describe what the cloud serves.
	Operations  []aws.Operation
	Cloud       Cloud
	InvokeAPI   apigatewayapi.Invoke
	Connections connectionapi.Connections
	// Transport sends HTTP tasks. It must apply the outbound guard.
	Transport http.RoundTripper
	Log       *slog.Logger
}

// Runner runs tasks. It is safe for concurrent use, and its callers bound the concurrency.
type Runner struct {
	deps           Deps
	catalog        *sdkcall.Catalog
	outageWarnings rate.Sometimes
}

// New returns a Runner.
func New(deps Deps) *Runner {
	return &Runner{
		deps: deps, catalog: sdkcall.NewCatalog(deps.Operations), outageWarnings: rate.Sometimes{Interval: time.Minute},
	}
}

// attempt is the state of one Run, Poll or Cancel.
type attempt struct {
	runner *Runner
	target target
	call   Call
	params jsonvalue.Value
	as     aws.Identity
	// requestID identifies the latest API call.
	requestID string
	// acted is true once the task may have had an effect.
	acted bool
	// result collects everything but the output and the failure.
	result Result
}

// Run makes a task's call once, and waits for its response. The end of ctx does not interrupt a change, so the Result
// may have a Job even then.
func (r *Runner) Run(ctx context.Context, call Call) Result {
	params, err := jsonvalue.Parse(cmp.Or(call.Parameters, "{}"))
	if err != nil {
		return Result{Failure: invalidParameters("They are not valid JSON")}
	}
	a := &attempt{runner: r, call: call, params: params}
	var output jsonvalue.Value
	if err = a.begin(ctx); err == nil {
		output, err = a.run(ctx)
	}
	result := a.finish(ctx, output, err)
	result.NotStarted = err != nil && !a.acted && (isOutage(err) || ctx.Err() != nil)
	if result.NotStarted && ctx.Err() == nil {
		r.outageWarnings.Do(func() {
			r.deps.Log.Warn("cannot start a task during an outage", "execution", call.Caller.ExecutionARN, "error", err)
		})
	}
	return result
}

// Idempotent reports whether a call whose outcome is unknown may be run again, with Repeated set.
func (r *Runner) Idempotent(call Call) bool {
	t, err := r.resolve(call.Resource)
	op := t.op.Served
	if err != nil || op == nil {
		return false
	}
	switch op.Service + ":" + op.Name {
	case "ecs:RunTask", "ec2:RunInstances", "eks:CreateCluster", "eks:CreateNodegroup", "eks:CreateFargateProfile":
		return true // they remember a client token for as long as its resource
	case "states:StartExecution":
		return t.resource.Kind == asl.ResourceOptimized
	case "s3:GetObject":
		return true
	}
	// A long poll takes a message or a task, and the other transfers run a model or a workflow.
	return !op.Mutating && !op.LongPoll && !op.Transfers
}

// begin resolves the resource and the identity.
func (a *attempt) begin(ctx context.Context) (err error) {
	if a.target, err = a.runner.resolve(a.call.Resource); err != nil {
		return err
	}
	caller := a.call.Caller
	role, err := aws.ParseARN(caller.Role)
	if err != nil { // without a role, the call would have the rights of the service itself
		return stsapi.ErrNotTrusted
	}
	a.as = aws.Identity{
		Service:     servicePrincipal,
		Account:     role.Account,
		SourceARN:   caller.StateMachineARN,
		Role:        caller.Role,
		SessionName: sdkcall.Token(caller.StateMachineARN), // executions share a cached session
		TraceHeader: caller.TraceHeader,
	}
	if caller.TaskRole == "" {
		return nil
	}
	a.as, err = a.runner.deps.Cloud.ChainRole(ctx, a.as, caller.TaskRole, caller.StateMachineARN)
	if err != nil && !isTransient(err) {
		return failf(errTaskFailed, "The role %s is not authorized to assume the task state's role, %s.",
			caller.Role, caller.TaskRole)
	}
	return err
}

func (a *attempt) run(ctx context.Context) (jsonvalue.Value, error) {
	if a.target.fields != nil {
		if problems := a.target.checkFields(a.params, false); len(problems) > 0 {
			return jsonvalue.Value{}, invalidParameters("%s", problems[0])
		}
	}
	if a.target.run != nil {
		return a.target.run(a, ctx)
	}
	return a.callOperation(ctx)
}

// finish applies the size limits, and converts an error.
func (a *attempt) finish(ctx context.Context, output jsonvalue.Value, err error) Result {
	result := a.result
	if err == nil && (output.Size() > MaxResultBytes || output.Check() != nil) {
		err = errTooLarge
	}
	if err == nil {
		result.Output = output.String()
		return result
	}
	failure := a.failureOf(ctx, err)
	failure = &Failure{Name: clip(failure.Name, maxErrorBytes), Cause: clip(failure.Cause, maxCauseBytes)}
	return Result{Failure: failure, HTTP: result.HTTP}
}

// asService is the identity for what AWS's service knows without a permission of the role.
func (a *attempt) asService() aws.Identity {
	return aws.Identity{
		Service: servicePrincipal, Account: a.as.Account, SourceARN: a.as.SourceARN, TraceHeader: a.as.TraceHeader,
	}
}

// require checks one permission of the role.
func (a *attempt) require(ctx context.Context, need aws.Permission) error {
	may, err := a.runner.deps.Cloud.Permit(ctx, a.as)
	if err != nil {
		return err
	}
	return may(ctx, need, aws.ResourcePolicy{})
}

// text returns a string, or the JSON of another value. It is empty for null.
func text(v jsonvalue.Value) string {
	if s, ok := v.AsString(); ok {
		return s
	}
	if v.IsNull() {
		return ""
	}
	return v.String()
}

// jsonOrText returns the JSON value in a body, or else the body as a string.
func jsonOrText(body string) jsonvalue.Value {
	if parsed, err := jsonvalue.Parse(body); err == nil {
		return parsed
	}
	return jsonvalue.String(body)
}

func textField(key, value string) jsonvalue.Member {
	return jsonvalue.Field(key, jsonvalue.String(value))
}
