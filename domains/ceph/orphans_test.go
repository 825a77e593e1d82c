package ceph

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// respawnScript re-executes itself from a second thread, as ceph-mgr does, and then writes its PID to a file.
const respawnScript = `
import os, sys, threading
args = ["sh", "-c", 'exec >"$0"; echo $$; exec sleep 60', sys.argv[1]]
threading.Thread(target=os.execv, args=("/bin/sh", args)).start()
`

func TestRunProgram_RespawnedChildDiesWithParent(t *testing.T) {
	const variable = "SPINIFEX_TEST_RESPAWN_FIFO"
	if fifo := os.Getenv(variable); fifo != "" {
		require.NoError(t, runProgram(t.Context(), python, "-c", respawnScript, fifo))
		return
	}
	require.FileExists(t, python)
	fifo := t.TempDir() + "/fifo"
	require.NoError(t, syscall.Mkfifo(fifo, 0o600))
	parent := exec.CommandContext(t.Context(), os.Args[0], "-test.run", t.Name())
	parent.Env = append(os.Environ(), variable+"="+fifo)
	require.NoError(t, parent.Start())
	output, err := os.Open(fifo)
	require.NoError(t, err)
	defer output.Close()
	require.NoError(t, output.SetReadDeadline(time.Now().Add(10*time.Second)))
	lines := bufio.NewScanner(output)
	require.True(t, lines.Scan())

	require.NoError(t, parent.Process.Kill())
	require.Error(t, parent.Wait())
	lines.Scan()
	assert.NoError(t, lines.Err(), "the child still has the file open")
}

func TestKillOrphanedManagers(t *testing.T) {
	start := func(dir directory) *exec.Cmd {
		require.NoError(t, os.WriteFile(dir.config(), nil, 0o600))
		cmd := exec.CommandContext(t.Context(), "sh", "-c", "echo ready; read line", dir.config())
		cmd.Args[0] = managerProgram
		_, err := cmd.StdinPipe()
		require.NoError(t, err)
		output, err := cmd.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, cmd.Start())
		_, err = fmt.Fscan(output, new(string))
		require.NoError(t, err)
		return cmd
	}
	dir := directory(t.TempDir())
	own := start(dir)
	other := start(directory(t.TempDir()))
	dir.killOrphanedManagers()
	for cmd, want := range map[*exec.Cmd]string{own: "killed", other: "terminated"} {
		require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
		assert.ErrorContains(t, cmd.Wait(), want)
	}
}
