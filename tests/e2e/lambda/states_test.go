package lambda

import (
	"fmt"
	"net"
	"net/http"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/lambda"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/lambdalab"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

const mirrorAddress = machinelab.Router + ":3143"

// serveStalledMirror holds all requests until fail is called, and then responds with 404.
func serveStalledMirror(t *testing.T) (fail func()) {
	listener, err := net.Listen("tcp", mirrorAddress)
	require.NoError(t, err)
	failing := make(chan struct{})
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-failing:
			http.NotFound(w, r)
		case <-r.Context().Done():
		}
	})}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	return func() { close(failing) }
}

func statesOf(c *lambda.FunctionConfiguration) string {
	return fmt.Sprintf("%s/%s/%s", *c.State, aws.StringValue(c.StateReasonCode), *c.LastUpdateStatus)
}

func awaitStates(l *lambdalab.Lab, name, want string) (c *lambda.FunctionConfiguration) {
	machinelab.Await(l.T, func() (bool, string) {
		var err error
		c, err = l.Lambda.GetFunctionConfiguration(&lambda.GetFunctionConfigurationInput{FunctionName: &name})
		require.NoError(l.T, err)
		return statesOf(c) == want, c.String()
	})
	return c
}

func TestFunctionState_FollowsRuntimeBuild(t *testing.T) {
	const python = "python3.13"
	const mirror = "http://user:hunter2@" + mirrorAddress
	l := lambdalab.Start(t, machinelab.Options{Binary: binary, Apart: true, Env: []string{
		"SPINIFEX_LAMBDA_CONDA_MIRROR=" + mirror, "SPINIFEX_LAMBDA_PYPI_MIRROR=" + mirror,
		"no_proxy=" + machinelab.Router,
	}})
	l.AwaitFormats()
	failMirror := serveStalledMirror(t)
	lambdalab.WithdrawRuntime(t, l.Node, python)
	create := func(name, runtime string) string {
		in := l.Input(name, lambdalab.Behavior{})
		l.Source(runtime, "index.handler", map[string]string{"index.py": "handler = lambda event, context: 42"})(in)
		out, err := l.Lambda.CreateFunction(in)
		require.NoError(t, err)
		return statesOf(out)
	}

	assert.Equal(t, "Active//Successful", create("changed", "nodejs24.x"))
	assert.Equal(t, "Pending/Creating/InProgress", create("new", python))
	invoked := make(chan error, 1)
	go func() {
		_, err := l.Lambda.Invoke(&lambda.InvokeInput{FunctionName: new("new")})
		invoked <- err
	}()
	awaitStates(l, "new", "Pending/Creating/InProgress")
	_, err := l.Lambda.PublishVersion(&lambda.PublishVersionInput{FunctionName: new("new")})
	require.NoError(t, err)
	change := &lambda.UpdateFunctionConfigurationInput{FunctionName: new("changed"), Runtime: new(python)}
	changed, err := l.Lambda.UpdateFunctionConfiguration(change)
	require.NoError(t, err)
	assert.Equal(t, "Active//InProgress", statesOf(changed))

	require.Empty(t, invoked, "the invocation waits for the build")
	failMirror()
	for _, name := range []string{"new", "changed"} {
		failed := awaitStates(l, name, "Failed/InternalError/Failed")
		assert.Contains(t, *failed.StateReason, "status 404; check the setting lambda.")
		assert.NotContains(t, failed.String(), "hunter2")
	}
	assert.ErrorContains(t, <-invoked, "status 404; check the setting lambda.")

	lambdalab.ProvideRuntimes(t, l.Node)
	for _, name := range []string{"new:1", "changed"} {
		awaitStates(l, name, "Active//Successful")
		assert.Equal(t, "42", string(l.Invoke(name, "{}").Payload))
	}
}
