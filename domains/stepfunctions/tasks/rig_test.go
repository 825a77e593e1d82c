package tasks

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/eventbridge/connectionapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/bedrockruntime"
	"github.com/mulgadc/spinifex/foundation/aws/api/dynamodb"
	"github.com/mulgadc/spinifex/foundation/aws/api/ecs"
	"github.com/mulgadc/spinifex/foundation/aws/api/eks"
	eventsapi "github.com/mulgadc/spinifex/foundation/aws/api/events"
	"github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	"github.com/mulgadc/spinifex/foundation/aws/api/s3"
	"github.com/mulgadc/spinifex/foundation/aws/api/sqs"
	"github.com/mulgadc/spinifex/foundation/aws/api/stepfunctions"
)

const (
	prefix      = "arn:aws:states:::"
	testRole    = "arn:aws:iam::111111111111:role/flow"
	testMachine = "arn:aws:states:us-east-1:111111111111:stateMachine:flow"
)

// rig is a Runner whose cloud returns prepared responses.
type rig struct {
	*Runner
	t *testing.T
	// responses has, by operation, an error, an output, or the JSON of an output.
	responses map[string]any
	// denied is an operation, an action or a role that the state machine's role may not use.
	denied string
	calls  []sentCall
	needs  []aws.Permission
}

type sentCall struct {
	as        aws.Identity
	operation string
	in        any
}

func describe[In, Out any](service, name string) aws.Operation {
	return aws.NewOperation[*In, *Out](service, name, !strings.HasPrefix(name, "Get"), nil, nil)
}

func newRig(t *testing.T, responses map[string]any) *rig {
	r := &rig{t: t, responses: responses}
	operations := []aws.Operation{
		describe[lambda.InvocationRequest, lambda.InvocationResponse]("lambda", "Invoke"),
		describe[sqs.SendMessageRequest, sqs.SendMessageResult]("sqs", "SendMessage"),
		describe[dynamodb.GetItemInput, dynamodb.GetItemOutput]("dynamodb", "GetItem"),
		describe[s3.GetObjectRequest, s3.GetObjectOutput]("s3", "GetObject"),
		describe[s3.PutObjectRequest, s3.PutObjectOutput]("s3", "PutObject"),
		describe[eventsapi.PutEventsRequest, eventsapi.PutEventsResponse]("events", "PutEvents"),
		describe[bedrockruntime.InvokeModelRequest, bedrockruntime.InvokeModelResponse]("bedrock", "InvokeModel"),
		describe[ecs.RunTaskRequest, ecs.RunTaskResponse]("ecs", "RunTask"),
		describe[ecs.StopTaskRequest, ecs.StopTaskResponse]("ecs", "StopTask"),
		describe[ecs.DescribeTasksRequest, ecs.DescribeTasksResponse]("ecs", "DescribeTasks"),
		describe[ecs.DescribeTaskDefinitionRequest, ecs.DescribeTaskDefinitionResponse](
			"ecs", "DescribeTaskDefinition"),
		describe[eks.CreateClusterRequest, eks.CreateClusterResponse]("eks", "CreateCluster"),
		describe[eks.DescribeClusterRequest, eks.DescribeClusterResponse]("eks", "DescribeCluster"),
		describe[eks.DeleteNodegroupRequest, eks.DeleteNodegroupResponse]("eks", "DeleteNodegroup"),
		describe[eks.DescribeNodegroupRequest, eks.DescribeNodegroupResponse]("eks", "DescribeNodegroup"),
		describe[stepfunctions.StartExecutionInput, stepfunctions.StartExecutionOutput]("states", "StartExecution"),
		describe[stepfunctions.StartSyncExecutionInput, stepfunctions.StartSyncExecutionOutput](
			"states", "StartSyncExecution"),
		describe[stepfunctions.DescribeExecutionInput, stepfunctions.DescribeExecutionOutput](
			"states", "DescribeExecution"),
		describe[stepfunctions.DescribeStateMachineInput, stepfunctions.DescribeStateMachineOutput](
			"states", "DescribeStateMachine"),
	}
	r.Runner = New(Deps{
		Region: "us-east-1", Operations: operations, Cloud: r, Connections: r, Log: slog.New(slog.DiscardHandler),
	})
	return r
}

func (r *rig) check(name string) error {
	if isOneOf(name, r.denied) {
		return aws.Errorf("AccessDeniedException", "not authorized")
	}
	return nil
}

func (r *rig) InvokeAsClient(_ context.Context, as aws.Identity, _, operation string, in any) (any, string, error) {
	if err := r.check(operation); err != nil && as.Role != "" {
		return nil, "id", err
	}
	r.calls = append(r.calls, sentCall{as, operation, in})
	switch response := r.responses[operation].(type) {
	case error:
		return nil, "id", response
	case string:
		at := slices.IndexFunc(r.deps.Operations, func(op aws.Operation) bool { return op.Name == operation })
		out := r.deps.Operations[at].NewOutput()
		require.NoError(r.t, json.Unmarshal([]byte(response), out))
		return out, "id", nil
	default:
		require.NotNil(r.t, response, "unexpected call of %s", operation)
		return response, "id", nil
	}
}

func (r *rig) ChainRole(_ context.Context, as aws.Identity, role, _ string) (aws.Identity, error) {
	as.Role = role
	return as, r.check(role)
}

func (r *rig) Permit(context.Context, aws.Identity) (aws.Permit, error) {
	return func(_ context.Context, need aws.Permission, _ aws.ResourcePolicy) error {
		r.needs = append(r.needs, need)
		return r.check(need.Action)
	}, nil
}

func (r *rig) OpenConnection(context.Context, string, string, aws.Permit) (*connectionapi.Connection, error) {
	return &connectionapi.Connection{
		Header:  http.Header{"Authorization": {"secret"}},
		Query:   url.Values{"key": {"secret"}},
		Body:    map[string]string{"key": "secret"},
		Observe: func(int) {},
	}, nil
}

func newCall(integration, parameters string) Call {
	caller := Caller{StateMachineARN: testMachine, ExecutionARN: "execution", Role: testRole, TraceHeader: "Root=1"}
	return Call{Caller: caller, Resource: prefix + integration, Parameters: parameters, AttemptID: "attempt"}
}

func (r *rig) run(integration, parameters string) Result {
	return r.Run(r.t.Context(), newCall(integration, parameters))
}

func (r *rig) last() sentCall { return r.calls[len(r.calls)-1] }

func (r *rig) lastInput() string {
	encoded, err := json.Marshal(r.last().in)
	require.NoError(r.t, err)
	return string(encoded)
}

// poll returns the job's outcome, or "running".
func (r *rig) poll(job *Job) string {
	require.NotNil(r.t, job)
	if result, done, _ := r.Poll(r.t.Context(), *job); done {
		return outcome(result)
	}
	return "running"
}

// outcome returns the output, or the name of the error.
func outcome(result Result) string {
	if result.Failure != nil {
		return result.Failure.Name
	}
	return result.Output
}
