package main

import (
	"context"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/process"
)

func TestRun_NamesFailuresThatTheExitStatusHides(t *testing.T) {
	s := newSandbox(t, map[string]string{
		"tests/e2e/a/suite.toml": variant("status", "run = 'Good|Bad'") + variant("exits", "run = 'Good|Exits'") +
			variant("crashes", "run = 'Flaky|Crashes'") +
			strings.Replace(variant("hangs", "run = 'Hangs'")+shell("command", "exec sleep 600"), "1m", "1s", 2),
		"tests/e2e/a/a_test.go": `package a
import ("os"; "syscall"; "testing")
func TestMain(m *testing.M) { m.Run(); os.Exit(0) }
func TestGood(t *testing.T) {}
func TestBad(t *testing.T) { t.Error("seed 42") }
func TestExits(t *testing.T) { syscall.Exit(0) }
func TestFlaky(t *testing.T) { if os.Mkdir("../../../.tools/tried", 0o755) == nil { t.Fail() } }
func TestCrashes(t *testing.T) { os.Exit(1) }
func TestHangs(t *testing.T) { select {} }`,
		"tests/e2e/b/suite.toml": variant("broken"),
		"tests/e2e/b/b_test.go":  "package b\nvar _ = undefined",
	})
	out := s.run(exitFailed, "-tier", "e2e")
	assert.Regexp(t, `(?m)^FAIL +a:status .*: TestBad$`, out)
	assert.Contains(t, out, "seed 42")
	assert.Regexp(t, `(?m)^FAIL +a:exits .*: TestExits$`, out)
	assert.Regexp(t, `(?m)^FAIL +a:crashes .*: TestCrashes, TestFlaky$`, out)
	assert.Regexp(t, `(?m)^FAIL +a:hangs .*: TestHangs \(timed out after 1s\)$`, out)
	assert.Regexp(t, `(?m)^FAIL +a:command .*: timed out after 1s$`, out)
	assert.Regexp(t, `(?m)^FAIL +b:broken .*: cannot build tests/e2e/b$`, out)
}

// The child of a process group can be gone before the runner has handled the same signal.
func TestRun_InterruptionThatArrivesAfterTheChildsEndIsNoFailure(t *testing.T) {
	const script = "(tail -f --pid $$ /dev/null; kill -USR1 $PPID) >/dev/null 2>&1 & exit 1"
	s := newSandbox(t, map[string]string{"tests/e2e/a/suite.toml": shell("one", script)})
	signalDelay = time.Minute
	ctx, stop := signal.NotifyContext(t.Context(), syscall.SIGUSR1)
	defer stop()
	var out strings.Builder
	_, err := run(ctx, s.root, []string{"-tier", "e2e"}, &out)
	require.ErrorContains(t, err, "interrupted")
	assert.Contains(t, out.String(), "interrupted: a:one\n")
	assert.NoFileExists(t, filepath.Join(s.root, historyFile))
}

func TestRun_NewResultReplacesOneFromTheFuture(t *testing.T) {
	s := newSandbox(t, map[string]string{
		"tests/e2e/a/suite.toml": shell("one", "false"),
		tableFile:                "| a:one   | pass   | c | 2999-01-01 00:00:00  | 1s   | 0.0 | i |\n",
	})
	assert.Contains(t, s.run(0, "-list"), "pass on c in 1s, with other inputs")
	s.run(exitFailed, "-tier", "e2e")
	assert.Contains(t, s.read(tableFile), "| a:one | fail |")
}

func TestRun_DoesNotResumeWithOverrides(t *testing.T) {
	s := newSandbox(t, map[string]string{"tests/e2e/a/suite.toml": shell("one", `test -z "$CURRENT_BINARY"`)})
	s.run(0, "-tier", "e2e")
	assert.Contains(t, s.run(0, "-tier", "e2e", "-resume"), "0 passed, 0 failed, 1 cached")
	t.Setenv("CURRENT_BINARY", "other")
	assert.Contains(t, s.run(exitFailed, "-tier", "e2e", "-resume"), "do not count: CURRENT_BINARY is set")
	t.Setenv("CURRENT_BINARY", "")
	t.Setenv("GOFLAGS", "--test.skip=TestOne")
	assert.ErrorContains(t, checkEnvironment(), "GOFLAGS has -skip")
}

func TestRun_DoesNotRecordAfterAnEditThatIsUndone(t *testing.T) {
	s := newSandbox(t, map[string]string{
		"tests/e2e/a/suite.toml": shell("stash", "echo good >../b/input"),
		"tests/e2e/b/suite.toml": shell("pop", "grep good input && echo bad >input"),
		"tests/e2e/b/input":      "bad\n",
	})
	assert.Contains(t, s.run(0, "-tier", "e2e", "-jobs", "1"), "b:pop is not recorded")
}

func TestRun_WaitsForAnotherRunnerOfTheSameUnit(t *testing.T) {
	s := newSandbox(t, map[string]string{"tests/e2e/a/suite.toml": shell("one", "true")})
	other := &runner{repo: &repository{root: s.root}}
	lock, err := other.lockUnit(t.Context(), &unit{name: "a:one"})
	require.NoError(t, err)
	const log = ".tools/artifacts/a-one/output.log"
	s.write(log, "the other runner's")
	var seen []byte
	status, err := run(t.Context(), s.root, []string{"-tier", "e2e"}, onOutput{"wait   a:one", func() {
		seen, _ = os.ReadFile(filepath.Join(s.root, log))
		assert.NoError(t, lock.Close())
	}})
	require.NoError(t, err)
	assert.Zero(t, status)
	assert.Equal(t, "the other runner's", string(seen))
}

func TestKillLeftovers(t *testing.T) {
	id := strconv.Itoa(os.Getpid()) + "-leftovers"
	cmd := command(t.Context(), "sleep", "600")
	cmd.Env = []string{process.RunVariable + "=" + id}
	require.NoError(t, cmd.Start())
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	assert.Empty(t, killLeftovers(interrupted, id, exitDelay))
	assert.Empty(t, killLeftovers(t.Context(), id+"-other", 0))
	assert.Equal(t, []string{"sleep (" + strconv.Itoa(cmd.Process.Pid) + ")"}, killLeftovers(t.Context(), id, 0))
	assert.ErrorContains(t, cmd.Wait(), "killed")
}
