package cloud

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/process"
)

// StartRelease starts a one-node cloud with the binary of the last release, for a benchmark. The node logs at the
// default level, as a user's does.
func StartRelease(t testing.TB, opts Options) *Node {
	t.Helper()
	binary, err := process.BaselineBinary(t.Context())
	require.NoError(t, err)
	return startMeasured(t, binary, opts)
}

// StartLastRelease is StartRelease with the binary of process.LastRelease.
func StartLastRelease(t testing.TB, opts Options) *Node {
	t.Helper()
	binary, err := process.ReleaseBinary(t.Context(), process.LastRelease)
	require.NoError(t, err)
	return startMeasured(t, binary, opts)
}

// StartCurrent is StartRelease with the binary of this tree.
func StartCurrent(t testing.TB, opts Options) *Node {
	t.Helper()
	binary, err := process.BuildSpinifex(t.Context(), t.TempDir(), false, nil)
	require.NoError(t, err)
	return startMeasured(t, binary, opts)
}

func startMeasured(t testing.TB, binary string, opts Options) *Node {
	t.Helper()
	opts.Binary = binary
	opts.Env = append([]string{"SPINIFEX_LOG_LEVEL=info"}, opts.Env...)
	return Start(t, opts)
}

// Usage returns the CPU time and memory of the node's process.
func (n *Node) Usage() process.Usage {
	n.t.Helper()
	usage, err := process.UsageOf(n.proc.PID())
	require.NoError(n.t, err)
	return usage
}
