// Package concurrency tests how invocations are routed and limited. It needs root.
package concurrency

import (
	"errors"
	"fmt"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/lambda"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/lambdalab"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

var binary string

func TestMain(m *testing.M) { cloud.Main(m, &binary, lambdalab.Runtimes()) }

// client returns a client that does not retry, so that tests see every throttle.
func client(n *cloud.Node) *lambda.Lambda {
	return lambda.New(n.Session(), aws.NewConfig().WithMaxRetries(0))
}

func reserve(lab *lambdalab.Lab, function string, count int64) {
	lab.T.Helper()
	in := &lambda.PutFunctionConcurrencyInput{FunctionName: &function, ReservedConcurrentExecutions: &count}
	_, err := lab.Lambda.PutFunctionConcurrency(in)
	require.NoError(lab.T, err)
}

func requireReservedThrottle(t testing.TB, err error) {
	t.Helper()
	throttle, ok := errors.AsType[*lambda.TooManyRequestsException](err)
	require.True(t, ok, "%v", err)
	require.Equal(t, lambda.ThrottleReasonReservedFunctionConcurrentInvocationLimitExceeded, *throttle.Reason)
}

func awaitValue(t testing.TB, want int, value func() int) {
	t.Helper()
	machinelab.Await(t, func() (bool, string) {
		got := value()
		return got >= want, fmt.Sprintf("%d of %d", got, want)
	})
}
