package machinelab

import (
	"os/exec"
	"slices"
	"syscall"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
)

// haltScript waits until its input is closed. It retries, because the node may take a moment to exit.
const haltScript = `trap '' INT
read -r _
for attempt in 1 2 3 4 5; do
	"$@" machines halt --force --delete && exec rm -rf "$SPINIFEX_NODE_DATA_DIR"
	sleep 1
done`

// haltIfAbandoned removes a node's machines if the test program is killed or times out. Machines are designed to
// outlive their node, so they would keep their memory and loop devices while later tests run.
func (l *Lab) haltIfAbandoned(node cloud.Options) {
	cmd := exec.Command("sh", slices.Concat([]string{"-c", haltScript, "sh"}, node.Command, []string{node.Binary})...)
	cmd.Env = slices.Concat(process.CleanEnv(), node.Env, []string{"SPINIFEX_NODE_DATA_DIR=" + node.Dir})
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	_, err := cmd.StdinPipe() // cmd keeps it open until Wait
	require.NoError(l.t, err)
	require.NoError(l.t, cmd.Start())
	l.t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
}
