package ceph

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ceph"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const patience = 2 * time.Minute

var binary string

func TestMain(m *testing.M) {
	cloud.Main(m, &binary, cloud.Setup(func(ctx context.Context, _ string) error {
		if !testkit.Full() {
			return nil
		}
		return buildRoots(ctx)
	}))
}

// await repeats a command until it succeeds, and returns its output.
func await(t *testing.T, n *cloud.Node, args ...string) string {
	t.Helper()
	var result cloud.Result
	testkit.Eventually(t, patience, func() (bool, string) {
		result = n.Spinifex(args...)
		return result.Status == 0, result.Stderr + result.Stdout
	})
	return result.Stdout
}

func succeeds(t *testing.T, n *cloud.Node, args ...string) string {
	t.Helper()
	result := n.Spinifex(args...)
	require.Zero(t, result.Status, result.Stderr+result.Stdout)
	return result.Stdout
}

func fails(t *testing.T, n *cloud.Node, message string, args ...string) {
	t.Helper()
	result := n.Spinifex(args...)
	require.NotZero(t, result.Status, result.Stdout)
	require.Contains(t, result.Stderr, message)
}

// interrupt starts a command that cannot finish, and kills it once the daemons have reached a state.
func (l *lab) interrupt(t *testing.T, reached func(ceph.Status) bool, args ...string) {
	t.Helper()
	n := l.nodes[0]
	line := slices.Concat(l.hosts[0].Command(), []string{binary, "--config", n.ConfigFile()}, args)
	cmd := exec.CommandContext(t.Context(), line[0], line[1:]...)
	cmd.Stderr = os.Stderr
	require.NoError(t, cmd.Start())
	awaitStatus(t, n, reached)
	require.NoError(t, cmd.Process.Kill())
	require.ErrorContains(t, cmd.Wait(), "killed")
}

func awaitStatus(t *testing.T, n *cloud.Node, reached func(ceph.Status) bool) ceph.Status {
	t.Helper()
	// Each poll starts a process, which would take the CPU from Ceph.
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	var status ceph.Status
	testkit.Eventually(t, patience, func() (bool, string) {
		<-ticker.C
		result := n.Spinifex("ceph", "status", "--output", "json")
		status = ceph.Status{}
		return json.Unmarshal([]byte(result.Stdout), &status) == nil && reached(status), result.Stderr + result.Stdout
	})
	return status
}

// awaitHealthy waits for a healthy status that was observed after the call.
func awaitHealthy(t *testing.T, n *cloud.Node) ceph.Status {
	t.Helper()
	began := time.Now()
	return awaitStatus(t, n, func(s ceph.Status) bool { return s.Healthy && s.Checked.After(began) })
}

func cephConfig(n *cloud.Node) string { return filepath.Join(n.Dir, "ceph", "ceph.conf") }

// tool runs one of Ceph's tools with a node's files, as an operator would.
func tool(t *testing.T, n *cloud.Node, input []byte, program string, args ...string) []byte {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, program, append([]string{"-c", cephConfig(n)}, args...)...)
	cmd.Stdin = bytes.NewReader(input)
	cmd.Stderr = &stderr
	output, err := cmd.Output()
	require.NoError(t, err, "%s %v: %s", program, args, &stderr)
	return output
}

// startWriter writes to the pool until the returned function is called, which returns the longest write.
func startWriter(t *testing.T, n *cloud.Node) func() time.Duration {
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, "/usr/bin/python3", "testdata/writer.py", cephConfig(n))
	cmd.Stderr = os.Stderr
	stdin, err := cmd.StdinPipe()
	require.NoError(t, err)
	stdout, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	lines := bufio.NewReader(stdout)
	_, err = lines.ReadString('\n')
	require.NoError(t, err)
	return func() time.Duration {
		require.NoError(t, stdin.Close())
		var seconds float64
		_, err := fmt.Fscan(lines, &seconds)
		require.NoError(t, err)
		require.NoError(t, cmd.Wait())
		return time.Duration(seconds * float64(time.Second))
	}
}
