package stacks

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/lambdalab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/stacklab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var binary string

func TestMain(m *testing.M) {
	var steps []cloud.Step
	if testkit.Full() {
		steps = append(steps, lambdalab.Runtimes("python3.11"))
	}
	cloud.Main(m, &binary, steps...)
}

// startCloud starts a node that serves every API but has no networks or machines. Such tests may run in parallel.
func startCloud(t *testing.T, env ...string) (*stacklab.Lab, *cloud.Node) {
	t.Helper()
	node := cloud.Start(t, cloud.Options{Binary: binary, Env: env})
	return stacklab.New(t, node.Session()), node
}

// startDataPlanes starts a cloud with real networks and machines, or skips the test without -full. Such tests must not
// call t.Parallel. For functions, pass the second result to lambdalab.Attach.
func startDataPlanes(t *testing.T, o machinelab.Options) (*stacklab.Lab, *machinelab.Lab) {
	t.Helper()
	testkit.RequireFull(t)
	o.Binary = binary
	machines := machinelab.Start(t, o)
	return stacklab.New(t, machines.Nodes[0].Session()), machines
}

// must returns the result of an SDK call that has to succeed: must(client.ListQueues(in))(t).
func must[T any](out T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		require.NoError(t, err)
		return out
	}
}

// errOf returns the error of an SDK call.
func errOf[T any](_ T, err error) error { return err }
