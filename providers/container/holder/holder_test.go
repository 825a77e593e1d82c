package holder

import (
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// startShell returns the ID of a process that awaitResume may reap.
func startShell(t *testing.T, script string, input *os.File) int {
	cmd := exec.Command("sh", "-c", script)
	cmd.Stdin = input
	require.NoError(t, cmd.Start())
	return cmd.Process.Pid
}

func TestAwaitResume_WatchedProcessEnds(t *testing.T) {
	input, writer, err := os.Pipe()
	require.NoError(t, err)
	defer input.Close()
	startShell(t, "exit 1", input)
	watched := startShell(t, "read line; exit 3", input)
	resume := make(chan struct{})
	giveUp := time.AfterFunc(30*time.Second, func() { close(resume) })
	defer giveUp.Stop()
	go writer.Close()

	event, ended := awaitResume(resume, map[int]int{watched: 2})
	require.True(t, ended)
	assert.Equal(t, 2, event.Command)
	assert.Equal(t, 3, event.Status.ExitStatus())
}

func TestAwaitResume_Resumed(t *testing.T) {
	resume := make(chan struct{})
	close(resume)
	_, ended := awaitResume(resume, map[int]int{0: 1})
	assert.False(t, ended)
}

func TestRunProgram(t *testing.T) {
	output, err := os.Create(t.TempDir() + "/output")
	require.NoError(t, err)
	defer output.Close()
	t.Setenv("INHERITED", "out")

	require.NoError(t, runProgram([]string{"/bin/sh", "-c", "cat && echo $INHERITED && echo err >&2"}, output))
	text, err := os.ReadFile(output.Name())
	require.NoError(t, err)
	assert.Equal(t, "out\nerr\n", string(text))

	assert.EqualError(t, runProgram([]string{"/bin/sh", "-c", "exit 3"}, output), "exit status 3")
	assert.EqualError(t, runProgram([]string{"/bin/sh", "-c", "kill -9 $$"}, output), "signal: killed")
	assert.ErrorIs(t, runProgram([]string{t.TempDir() + "/missing"}, output), os.ErrNotExist)
}
