package shim

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/container"
)

func TestMain(m *testing.M) {
	Main()
	os.Exit(m.Run())
}

func shell(script string) Config { return Config{Command: []string{"/bin/sh", "-c", script}} }

// testContainer is a shell under a real shim.
type testContainer struct {
	t   *testing.T
	set *Set
	dir string
}

func newContainer(t *testing.T) testContainer {
	set := newTestSet(t, "c")
	c := testContainer{t: t, set: set, dir: set.Dir("c")}
	require.NoError(t, unix.Mkfifo(filepath.Join(c.dir, "gate"), 0o600))
	t.Cleanup(func() {
		_ = set.Kill("c", unix.SIGKILL) // most tests have stopped it
		_, _ = Wait(context.Background(), c.dir)
	})
	return c
}

// start starts the container. Its script can wait for openGate with "read x <gate".
func (c testContainer) start(config Config) error {
	config.Dir = c.dir
	return Start(c.t.Context(), c.dir, config)
}

func (c testContainer) openGate() {
	require.NoError(c.t, os.WriteFile(filepath.Join(c.dir, "gate"), []byte("\n"), 0o600))
}

func (c testContainer) wait() container.Exit {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	exit, err := c.set.Wait(ctx, "c")
	require.NoError(c.t, err)
	return exit
}

func (c testContainer) status() container.Status {
	status, err := c.set.Look("c")
	require.NoError(c.t, err)
	return status
}

func (c testContainer) killShim() {
	var st Status
	require.NoError(c.t, ReadJSON(c.dir, "status.json", &st))
	require.NoError(c.t, unix.Kill(st.Shim, unix.SIGKILL))
	require.NoError(c.t, ended(c.t.Context(), st.Shim, st.ShimStart))
}

func TestStart_RecordsExitCodeAndOutput(t *testing.T) {
	c := newContainer(t)
	t.Setenv("OUTER", "leaked")
	config := shell(`echo "$INNER$OUTER"; echo problem >&2; exit 3`)
	config.Env = []string{"INNER=given"}
	require.NoError(t, c.start(config))
	assert.Equal(t, 3, c.wait().Code)
	assert.ElementsMatch(t, []string{"given", "stderr: problem"}, logOf(t, c.dir))

	require.NoError(t, c.start(shell("read x <gate")))
	assert.Equal(t, container.Running, c.status().State, "the earlier exit is forgotten")
	assert.ErrorIs(t, c.set.Delete("c", nil), container.ErrRunning)
	require.NoError(t, c.set.Kill("c", unix.SIGTERM))
	exit := c.wait()
	assert.Equal(t, container.Exit{Code: 143, Signal: unix.SIGTERM, At: exit.At}, exit)
	assert.ErrorIs(t, c.set.Kill("c", unix.SIGTERM), container.ErrNotRunning)
}

func TestStart_Failures(t *testing.T) {
	runtime := func(script string) Config {
		config := shell(script)
		config.PIDFile = os.DevNull
		return config
	}
	unprepared := shell(": >ran")
	unprepared.Prepare = func() error { return errors.New("no bundle") }
	late := shell(": >ran")
	late.Deadline = time.Now().Add(-time.Second)
	for want, config := range map[string]Config{
		"no such file":                   {Command: []string{"/no/such/program"}},
		"exited with status 4: no mount": runtime(`echo '{"msg":"no mount"}' >&2; exit 4`),
		"invalid syntax":                 runtime("exit 0"),
		"no bundle":                      unprepared,
		"the deadline has passed":        late,
		"containerd.ShimMain":            {Task: &Task{ID: "c"}},
	} {
		c := newContainer(t)
		assert.ErrorContains(t, c.start(config), want)
		assert.Equal(t, container.Created, c.status().State, want)
		assert.NoFileExists(t, filepath.Join(c.dir, "ran"), want)
	}
}

func TestStart_FollowsThePIDFile(t *testing.T) {
	c := newContainer(t)
	config := shell(`(read x <gate; exit 7) & echo $! >pid; printf 'oom 0\noom_kill 2\n' >events`)
	config.PIDFile = filepath.Join(c.dir, "pid")
	config.OOMFiles = []string{filepath.Join(c.dir, "missing"), filepath.Join(c.dir, "events")}
	require.NoError(t, c.start(config))
	c.openGate()
	exit := c.wait()
	assert.Equal(t, container.Exit{Code: 7, OOM: true, At: exit.At}, exit)
}

func TestWait_ReplacesAKilledShim(t *testing.T) {
	c := newContainer(t)
	require.NoError(t, unix.Mkfifo(filepath.Join(c.dir, "never"), 0o600))
	require.NoError(t, c.start(shell("read x <gate; echo later; read x <never")))
	c.killShim()
	c.openGate()
	killed := make(chan error, 1)
	go func() {
		for range c.set.Logs(t.Context(), "c", container.LogOptions{Follow: true}) {
			break
		}
		killed <- c.set.Kill("c", unix.SIGKILL)
	}()
	exit := c.wait()
	assert.NoError(t, <-killed)
	assert.Equal(t, []string{"later"}, logOf(t, c.dir))
	assert.True(t, exit.Signal == unix.SIGKILL || exit.Code == 255 && exit.Lost != "", "%+v", exit)
}

func TestGuard_KeepsExitCodeAndOutputOfAKilledShim(t *testing.T) {
	c := newContainer(t)
	config := shell("read x <gate; echo last; exit 9")
	config.Guard = true
	require.NoError(t, c.start(config))
	c.killShim()
	c.openGate()
	exit := c.wait()
	assert.Equal(t, container.Exit{Code: 9, At: exit.At}, exit)
	assert.Equal(t, []string{"last"}, logOf(t, c.dir))
}

func TestGuard_KeepsAnExitCodeThatTheKilledShimHadNotRecorded(t *testing.T) {
	c := newContainer(t)
	config := shell("mkdir exit.json.new; sleep 600 & echo $! >pid.new; mv pid.new pid; read x <gate; exit 9")
	config.Guard = true
	require.NoError(t, c.start(config))
	var child int
	require.Eventually(t, func() bool { return ReadJSON(c.dir, "pid", &child) == nil }, time.Minute, time.Millisecond)
	childStart := startOf(child)
	c.openGate()
	require.NoError(t, ended(t.Context(), child, childStart), "the shim kills it when it has seen the exit")
	c.killShim()
	require.NoError(t, os.Remove(filepath.Join(c.dir, "exit.json.new")))
	exit := c.wait()
	assert.Equal(t, container.Exit{Code: 9, At: exit.At}, exit)
}

func TestRenew_MovesTheDeadline(t *testing.T) {
	c := newContainer(t)
	config := shell("read x <gate")
	require.NoError(t, c.start(config))
	assert.ErrorContains(t, c.set.Renew("c", time.Now()), "without a deadline")
	c.openGate()
	assert.False(t, c.wait().Expired)

	config.Deadline = time.Now().Add(time.Hour)
	require.NoError(t, c.start(config))
	assert.ErrorContains(t, c.set.Renew("c", time.Time{}), "cannot be removed")
	require.NoError(t, c.set.Renew("c", time.Now()))
	exit := c.wait()
	assert.Equal(t, container.Exit{Code: 137, Signal: unix.SIGKILL, Expired: true, At: exit.At}, exit)
	assert.ErrorIs(t, c.set.Renew("c", time.Now().Add(time.Hour)), container.ErrNotRunning)
}

func TestSignal_SparesAProcessThatReusesThePID(t *testing.T) {
	c := newContainer(t)
	require.NoError(t, c.start(shell("read x <gate")))
	pid := c.status().PID
	stale := t.TempDir()
	require.NoError(t, WriteJSON(stale, "status.json", Status{PID: pid, Start: "1", Boot: bootID()}))
	require.ErrorIs(t, Signal(stale, pid, unix.SIGKILL), container.ErrNotRunning)
	c.openGate()
	assert.Zero(t, c.wait().Code)
}

func TestTimeLeft_DamagedDeadlineHasPassed(t *testing.T) {
	dir := t.TempDir()
	_, limited := timeLeft(dir)
	assert.False(t, limited)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "deadline"), []byte("short"), 0o600))
	left, limited := timeLeft(dir)
	assert.True(t, limited)
	assert.Zero(t, left)
}
