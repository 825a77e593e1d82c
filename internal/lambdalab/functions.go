package lambdalab

import (
	"crypto/rand"
	"encoding/json"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/lambda"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/lambdalab/behavior"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/providers/runtimes"
)

// timeoutSeconds is generous, because tests run on busy machines.
const timeoutSeconds = 30

// Do returns an event that selects the test function's Behavior for one invocation.
func Do(b Behavior) behavior.Event { return behavior.Event{Behavior: &b} }

// Input returns the request that creates the test function with a default Behavior.
func (l *Lab) Input(name string, b Behavior) *lambda.CreateFunctionInput {
	l.T.Helper()
	variables := map[string]*string{behavior.Variable: new(string(encode(l.T, b)))}
	return &lambda.CreateFunctionInput{
		FunctionName: &name,
		Role:         &l.Role,
		Runtime:      new(runtimes.Provided),
		Handler:      new("bootstrap"),
		Code:         &lambda.FunctionCode{ZipFile: l.Code},
		Timeout:      aws.Int64(timeoutSeconds),
		Environment:  &lambda.Environment{Variables: variables},
	}
}

// Deploy creates the test function, after the changes to its Input, and returns its ARN once it is active.
func (l *Lab) Deploy(name string, b Behavior, changes ...func(*lambda.CreateFunctionInput)) string {
	l.T.Helper()
	in := l.Input(name, b)
	for _, change := range changes {
		change(in)
	}
	out, err := l.Lambda.CreateFunction(in)
	require.NoError(l.T, err)
	machinelab.Await(l.T, func() (bool, string) {
		current, err := l.Lambda.GetFunctionConfiguration(&lambda.GetFunctionConfigurationInput{FunctionName: &name})
		require.NoError(l.T, err)
		require.NotEqual(l.T, lambda.StateFailed, aws.StringValue(current.State), current.String())
		return aws.StringValue(current.State) == lambda.StateActive, current.String()
	})
	return *out.FunctionArn
}

// OnInit is a change for Deploy that sets what the test function does before its first event.
func (l *Lab) OnInit(b Behavior) func(*lambda.CreateFunctionInput) {
	return func(in *lambda.CreateFunctionInput) {
		in.Environment.Variables[behavior.InitVariable] = new(string(encode(l.T, b)))
	}
}

// Source is a change for Deploy that replaces the test function with files for another runtime.
func (l *Lab) Source(runtime, handler string, files map[string]string) func(*lambda.CreateFunctionInput) {
	return func(in *lambda.CreateFunctionInput) {
		in.Runtime = &runtime
		in.Handler = &handler
		in.Code = &lambda.FunctionCode{ZipFile: Zip(l.T, files)}
		in.Environment = nil
	}
}

// Invoke invokes a function and waits for it. The request must succeed, but the function may fail. An event that is
// neither a string nor bytes is encoded as JSON.
func (l *Lab) Invoke(function string, event any) *lambda.InvokeOutput {
	l.T.Helper()
	out, err := l.Lambda.Invoke(&lambda.InvokeInput{FunctionName: &function, Payload: encode(l.T, event)})
	require.NoError(l.T, err)
	return out
}

// Call invokes a function, which must succeed, and decodes its response.
func (l *Lab) Call(function string, event, response any) {
	l.T.Helper()
	out := l.Invoke(function, event)
	require.Nil(l.T, out.FunctionError, "%s", out.Payload)
	require.NoError(l.T, json.Unmarshal(out.Payload, response), "%s", out.Payload)
}

// Echo is Call for the test function's default response.
func (l *Lab) Echo(function string, event any) (echo Echo) {
	l.T.Helper()
	l.Call(function, event, &echo)
	return echo
}

// Permit lets a service principal, such as s3.amazonaws.com, invoke a function.
func (l *Lab) Permit(function, principal string) {
	l.T.Helper()
	_, err := l.Lambda.AddPermission(&lambda.AddPermissionInput{
		FunctionName: &function,
		StatementId:  new(rand.Text()),
		Action:       new("lambda:InvokeFunction"),
		Principal:    &principal,
	})
	require.NoError(l.T, err)
}
