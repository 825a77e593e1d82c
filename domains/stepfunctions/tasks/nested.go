package tasks

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/mulgadc/spinifex/domains/stepfunctions/asl"
	"github.com/mulgadc/spinifex/domains/stepfunctions/jsonvalue"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/stepfunctions"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const executionsRule = "StepFunctionsGetEventsForStepFunctionsExecutionRule"

// startExecution starts another state machine. The execution's name makes the start of a Standard one idempotent.
func (a *attempt) startExecution(ctx context.Context) (none jsonvalue.Value, err error) {
	ownName := a.params.At("Name").IsNull()
	if ownName {
		a.params = a.params.With("Name", jsonvalue.String(a.token()))
	}
	if given, ok := a.params.At("Input").AsString(); ok && !json.Valid([]byte(given)) {
		a.params = a.params.With("Input", jsonvalue.String(a.params.At("Input").String()))
	}
	in, err := decodeInput(a.target.op, a.params)
	if err != nil {
		return none, err
	}
	child := parseChild(resource.Value(in.(*stepfunctions.StartExecutionInput).StateMachineArn))
	if a.call.Repeated || a.target.waitsForJob() {
		switch err := a.describeChild(ctx, &child); {
		case isTransient(err): // StartExecution reports any other fault, if the role may know it
			return none, err
		case a.call.Repeated && child.kind != "STANDARD":
			return none, failf(errTaskFailed, "The task was interrupted, and may have started an execution.")
		case child.kind == "EXPRESS":
			return a.runExpress(ctx, child)
		}
	}
	started, err := a.callOperation(ctx)
	if ownName && hasCode(err, "ExecutionAlreadyExists") { // this attempt has started it, and it has ended since
		arn := strings.Replace(child.arn, ":stateMachine:", ":execution:", 1) + ":" + a.token()
		started, err = a.callAction(ctx, a.asService(), "describeExecution",
			textField("ExecutionArn", arn), textField("IncludedData", "METADATA_ONLY"))
		started = startOf(started)
	}
	if err == nil {
		a.await(Job{Key: text(started.At("ExecutionArn")), Encrypted: child.encrypted})
	}
	return started, err
}

// childMachine is the state machine that a task starts. describeChild sets kind and encrypted.
type childMachine struct {
	arn, qualifier string
	kind           string
	encrypted      bool
}

func parseChild(arn string) childMachine {
	const fields = 7
	parts := strings.SplitN(arn, ":", fields+1)
	if len(parts) <= fields {
		return childMachine{arn: arn}
	}
	return childMachine{arn: strings.Join(parts[:fields], ":"), qualifier: parts[fields]}
}

func (a *attempt) describeChild(ctx context.Context, child *childMachine) error {
	in := &stepfunctions.DescribeStateMachineInput{StateMachineArn: &child.arn, IncludedData: new("METADATA_ONLY")}
	out, err := a.invokeReadOnly(ctx, a.asService(), stepfunctions.Service, stepfunctions.OpDescribeStateMachine, in)
	if err != nil {
		return err
	}
	described := out.(*stepfunctions.DescribeStateMachineOutput)
	child.kind = resource.Value(described.Type)
	child.encrypted = resource.Value(described.EncryptionConfiguration).KmsKeyId != nil
	return nil
}

// runExpress waits for an Express execution, which cannot be polled. The role needs only states:StartExecution, unless
// it has to decrypt the result.
func (a *attempt) runExpress(ctx context.Context, child childMachine) (none jsonvalue.Value, err error) {
	keys := aws.Keys{}
	keys.Add("states:StateMachineQualifier", child.qualifier)
	need := aws.Permission{Action: "states:StartExecution", Resource: child.arn, Conditions: keys}
	if err := a.require(ctx, need); err != nil {
		return none, err
	}
	as := a.asService()
	if child.encrypted {
		as = a.as
	}
	execution, err := a.callAction(ctx, as, "startSyncExecution", a.params.Members()...)
	if err != nil {
		return none, err
	}
	output, err := a.executionOutcome(execution.Without("BillingDetails"))
	a.result.Final = new(a.finish(ctx, output, err))
	return startOf(execution), nil
}

// startOf returns StartExecution's result for a described execution.
func startOf(execution jsonvalue.Value) jsonvalue.Value {
	return jsonvalue.Object(
		jsonvalue.Field("ExecutionArn", execution.At("ExecutionArn")),
		jsonvalue.Field("StartDate", execution.At("StartDate")),
	)
}

func (a *attempt) pollExecution(ctx context.Context, job Job) (none jsonvalue.Value, err error) {
	execution, err := a.describeJob(ctx, job, executionsRule, "describeExecution", textField("ExecutionArn", job.Key))
	if err != nil || text(execution.At("Status")) == "RUNNING" {
		return none, err
	}
	return a.executionOutcome(execution)
}

func (a *attempt) executionOutcome(execution jsonvalue.Value) (jsonvalue.Value, error) {
	execution = execution.Without("TraceHeader")
	if text(execution.At("Status")) != "SUCCEEDED" {
		if execution.Size() > maxCauseBytes { // catchers parse the cause, so avoid truncating it
			omitted := jsonvalue.Object(jsonvalue.Field("Included", jsonvalue.Bool(false)))
			execution = execution.Without("Input").With("InputDetails", omitted)
		}
		return execution, jobFailed(execution)
	}
	if a.target.resource.Pattern == asl.Sync2 {
		for _, key := range []string{"Input", "Output"} {
			execution = execution.With(key, jsonOrText(text(execution.At(key))))
		}
	}
	return execution, nil
}

func (a *attempt) stopExecution(ctx context.Context, job Job) error {
	cause := textField("Cause", a.cancelReason())
	_, err := a.callAction(ctx, a.as, "stopExecution", textField("ExecutionArn", job.Key), cause)
	return err
}
