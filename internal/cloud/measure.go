package cloud

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/process"
)

// StartCurrent starts a one-node cloud with the binary of process.BuildSpinifex, for a benchmark. The node logs at the
// default level, as a user's does.
func StartCurrent(t testing.TB, opts Options) *Node {
	t.Helper()
	binary, err := process.BuildSpinifex(t.Context(), t.TempDir(), false, nil)
	require.NoError(t, err)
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
