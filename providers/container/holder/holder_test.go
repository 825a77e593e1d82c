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
