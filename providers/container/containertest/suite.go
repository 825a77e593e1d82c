package containertest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/container"
)

// Site is where a driver runs.
type Site struct {
	// New makes the driver of a directory, as another process would, too.
	New func(t *testing.T, dir string) container.Runtime
	// Image is what its containers are made of: it has a shell. "" is the host.
	Image string
	// Shim returns the process that looks after a container.
	Shim func(t *testing.T, dir, id string) int
}

// suite is one directory with a driver.
type suite struct {
	Site
	dir string
	container.Runtime
}

// Run runs the suite.
func Run(t *testing.T, site Site) {
	for name, test := range map[string]func(*testing.T, *suite){
		"a life": life, "what cannot be": refusals, "a command that is not there": missing, "signals": signals,
		"another process goes on": restart, "a killed shim": killedShim, "output": output, "further commands": further,
		"two starts at once": twoStarts, "what it leaves": leavings, "what it uses": usage,
	} {
		t.Run(name, func(t *testing.T) {
			s := &suite{Site: site, dir: t.TempDir()}
			s.Runtime = site.New(t, s.dir)
			t.Cleanup(func() { s.clean(t) })
			test(t, s)
		})
	}
}

// clean ends and removes what a test has left.
func (s *suite) clean(t *testing.T) {
	ctx := context.WithoutCancel(t.Context())
	all, err := s.List(ctx)
	assert.NoError(t, err)
	for _, c := range all {
		if c.State == container.Running {
			_ = s.Kill(ctx, c.ID, syscall.SIGKILL)
			_, err := s.Wait(ctx, c.ID)
			assert.NoError(t, err)
		}
		assert.NoError(t, s.Delete(ctx, c.ID))
	}
}

// run makes and starts a container that runs a script.
func (s *suite) run(t *testing.T, id, script string) {
	t.Helper()
	require.NoError(t, s.Create(t.Context(), container.Spec{ID: id, Image: s.Image, Command: []string{"sh", "-c", script}}))
	require.NoError(t, s.Start(t.Context(), id))
}

// ends wants a container to end with a code.
func (s *suite) ends(t *testing.T, id string, code int) container.Exit {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	exit, err := s.Wait(ctx, id)
	require.NoError(t, err)
	assert.Equal(t, code, exit.Code, "%+v", exit)
	return exit
}

// text is what a container has written so far, with the error stream in brackets.
func (s *suite) text(t *testing.T, id string) string {
	t.Helper()
	var out strings.Builder
	for line, err := range s.Logs(t.Context(), id, container.LogOptions{}) {
		require.NoError(t, err)
		if line.Stderr {
			line.Text = "[" + line.Text + "]"
		}
		out.WriteString(line.Text)
		if !line.Partial {
			out.WriteByte('\n')
		}
	}
	return out.String()
}

// says waits until a container has written a text.
func (s *suite) says(t *testing.T, id, want string) {
	t.Helper()
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		text := s.text(t, id)
		return strings.Contains(text, want), text
	})
}

func life(t *testing.T, s *suite) {
	spec := container.Spec{ID: "c1", Image: s.Image, Env: []string{"WHO=world"}, Dir: "/tmp", Command: []string{"sh", "-c", `echo "hello $WHO"; pwd; echo oops >&2; exit 7`}}
	require.NoError(t, s.Create(t.Context(), spec))
	require.ErrorIs(t, s.Create(t.Context(), spec), container.ErrExists)
	_, err := s.Wait(t.Context(), "c1")
	require.ErrorIs(t, err, container.ErrNotRunning)
	for range 2 { // it can be started again
		require.NoError(t, s.Start(t.Context(), "c1"))
		exit := s.ends(t, "c1", 7)
		assert.WithinDuration(t, time.Now(), exit.At, time.Minute)
		assert.Empty(t, exit.Lost)
	}
	text := s.text(t, "c1") // two pipes have no common order
	assert.Equal(t, "hello world\n/tmp\nhello world\n/tmp\n", strings.ReplaceAll(text, "[oops]\n", ""))
	assert.Equal(t, 2, strings.Count(text, "[oops]\n"))
	all, err := s.List(t.Context())
	require.NoError(t, err)
	require.Len(t, all, 1)
	assert.Equal(t, container.Exited, all[0].State)
	require.NoError(t, s.Delete(t.Context(), "c1"))
	require.NoError(t, s.Delete(t.Context(), "c1"), "what is gone is no error")
	left, err := filepath.Glob(filepath.Join(s.dir, "containers", "*"))
	require.NoError(t, err)
	assert.Empty(t, left)
}

func refusals(t *testing.T, s *suite) {
	command := []string{"true"}
	for name, spec := range map[string]container.Spec{
		"an id that leads elsewhere": {ID: "../x", Command: command},
		"no id":                      {Command: command},
		"a variable without a value": {ID: "c", Command: command, Env: []string{"X"}},
		"a zero byte":                {ID: "c", Command: []string{"a\x00b"}},
		"a mount over everything":    {ID: "c", Command: command, Mounts: []container.Mount{{Source: "/tmp", Target: "/x/.."}}},
		"too little memory":          {ID: "c", Command: command, Limits: container.Limits{Memory: 1000}},
		"an image that is not here":  {ID: "c", Command: command, Image: "sha256:" + strings.Repeat("0", 64)},
	} {
		if spec.Image == "" {
			spec.Image = s.Image
		}
		assert.Error(t, s.Create(t.Context(), spec), name)
	}
	for name, err := range map[string]error{
		"start": s.Start(t.Context(), "c"), "kill": s.Kill(t.Context(), "c", syscall.SIGTERM), "start elsewhere": s.Start(t.Context(), "../x"),
	} {
		assert.Error(t, err, name)
	}
	require.ErrorIs(t, s.Start(t.Context(), "c"), container.ErrNotFound)
	all, err := s.List(t.Context())
	require.NoError(t, err)
	assert.Empty(t, all)
}

func missing(t *testing.T, s *suite) {
	require.NoError(t, s.Create(t.Context(), container.Spec{ID: "c", Image: s.Image, Command: []string{"no-such-program"}}))
	require.ErrorContains(t, s.Start(t.Context(), "c"), "no-such-program")
	all, err := s.List(t.Context())
	require.NoError(t, err)
	assert.Equal(t, container.Created, all[0].State)
}

func signals(t *testing.T, s *suite) {
	s.run(t, "polite", `trap 'echo bye; exit 3' TERM; echo ready; while :; do sleep 0.1; done`)
	s.says(t, "polite", "ready")
	require.ErrorIs(t, s.Delete(t.Context(), "polite"), container.ErrRunning)
	require.ErrorIs(t, s.Start(t.Context(), "polite"), container.ErrRunning)
	require.NoError(t, s.Kill(t.Context(), "polite", syscall.SIGTERM))
	s.ends(t, "polite", 3)
	assert.Contains(t, s.text(t, "polite"), "bye")
	require.ErrorIs(t, s.Kill(t.Context(), "polite", syscall.SIGTERM), container.ErrNotRunning)

	s.run(t, "deaf", `trap '' TERM; echo ready; while :; do sleep 0.1; done`)
	s.says(t, "deaf", "ready")
	require.NoError(t, s.Kill(t.Context(), "deaf", syscall.SIGTERM))
	require.NoError(t, s.Kill(t.Context(), "deaf", syscall.SIGKILL))
	s.ends(t, "deaf", 137)
}

// restart looks at containers with another driver, as a process does that is started anew.
func restart(t *testing.T, s *suite) {
	s.run(t, "c", `read x </dev/null; echo one; while [ ! -e /tmp/`+filepath.Base(s.dir)+` ]; do sleep 0.1; done; echo two; exit 5`)
	s.says(t, "c", "one")
	s.Runtime = s.New(t, s.dir)
	all, err := s.List(t.Context())
	require.NoError(t, err)
	require.Equal(t, container.Running, all[0].State)
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(errors.New("no time"))
	_, err = s.Wait(ctx, "c")
	require.ErrorContains(t, err, "no time")
	code, err := s.Exec(t.Context(), "c", container.Exec{Command: []string{"touch", "/tmp/" + filepath.Base(s.dir)}})
	require.NoError(t, err)
	require.Zero(t, code)
	s.ends(t, "c", 5)
	assert.Equal(t, "one\ntwo\n", s.text(t, "c"))
	_ = os.Remove("/tmp/" + filepath.Base(s.dir))
}

func killedShim(t *testing.T, s *suite) {
	s.run(t, "c", `i=0; while [ $i -lt 30 ]; do echo "line $i"; i=$((i+1)); sleep 0.1; done; exit 9`)
	s.says(t, "c", "line 2")
	process, err := os.FindProcess(s.Shim(t, s.dir, "c"))
	require.NoError(t, err)
	require.NoError(t, process.Kill())
	all, err := s.List(t.Context())
	require.NoError(t, err)
	require.Equal(t, container.Running, all[0].State)
	exits := make([]container.Exit, 4)
	var waits errgroup.Group
	for i := range exits { // each sees that there is no shim
		waits.Go(func() (err error) { exits[i], err = s.Wait(t.Context(), "c"); return err })
	}
	require.NoError(t, waits.Wait())
	exit := exits[0]
	for _, other := range exits {
		assert.Equal(t, exit, other)
	}
	if exit.Lost == "" {
		assert.Equal(t, 9, exit.Code)
	} else { // a kernel before 6.15
		assert.Equal(t, 255, exit.Code)
	}
	text := s.text(t, "c")
	for i := range 30 {
		assert.Equal(t, 1, strings.Count(text, fmt.Sprintf("line %d\n", i)), "line %d in %s", i, text)
	}
}

func output(t *testing.T, s *suite) {
	s.run(t, "c", `i=0; while [ $i -lt 20000 ]; do echo "number $i"; i=$((i+1)); done; printf 'a%.0s' $(seq 50000); printf 'no end'`)
	next := 0
	long := 0
	var last container.Line
	for line, err := range s.Logs(t.Context(), "c", container.LogOptions{Follow: true}) { // while it runs
		require.NoError(t, err)
		switch {
		case strings.HasPrefix(line.Text, "a"):
			long += strings.Count(line.Text, "a")
		case next < 20000 && !line.Partial:
			next++
		}
		last = line
	}
	s.ends(t, "c", 0)
	assert.Equal(t, 50000, long)
	assert.True(t, last.Partial)
	text := s.text(t, "c")
	assert.Contains(t, text, "number 0\nnumber 1\n")
	assert.Contains(t, text, "number 19998\nnumber 19999\n")
	assert.True(t, strings.HasSuffix(text, "no end"))
	var since []string
	for line, err := range s.Logs(t.Context(), "c", container.LogOptions{Since: last.Time}) {
		require.NoError(t, err)
		since = append(since, line.Text)
	}
	assert.NotEmpty(t, since)
	assert.Less(t, len(since), 20000)
}

func further(t *testing.T, s *suite) {
	s.run(t, "c", `sleep 600`)
	var out, errs bytes.Buffer
	code, err := s.Exec(t.Context(), "c", container.Exec{
		Command: []string{"sh", "-c", "cat; echo $X >&2; exit 4"}, Env: []string{"X=y"}, Stdin: strings.NewReader("in"), Stdout: &out, Stderr: &errs,
	})
	require.NoError(t, err)
	assert.Equal(t, 4, code)
	assert.Equal(t, "in", out.String())
	assert.Equal(t, "y\n", errs.String())
	require.NoError(t, s.Kill(t.Context(), "c", syscall.SIGKILL))
	s.ends(t, "c", 137)
	_, err = s.Exec(t.Context(), "c", container.Exec{Command: []string{"true"}})
	require.ErrorIs(t, err, container.ErrNotRunning)
}

func twoStarts(t *testing.T, s *suite) {
	made := make([]error, 20)
	var makes sync.WaitGroup
	for i := range made {
		makes.Go(func() {
			made[i] = s.Create(t.Context(), container.Spec{ID: "c", Image: s.Image, Command: []string{"sleep", "600"}})
		})
	}
	makes.Wait()
	made = slices.DeleteFunc(made, func(err error) bool { return errors.Is(err, container.ErrExists) })
	require.Equal(t, []error{nil}, made, "one has made it")
	other := s.New(t, s.dir)
	var wg sync.WaitGroup
	errs := make([]error, 6)
	for i := range errs {
		wg.Go(func() {
			runtime := s.Runtime
			if i%2 == 0 {
				runtime = other
			}
			errs[i] = runtime.Start(t.Context(), "c")
		})
	}
	wg.Wait()
	started := 0
	for _, err := range errs {
		if err == nil {
			started++
		} else {
			require.ErrorIs(t, err, container.ErrRunning)
		}
	}
	assert.Equal(t, 1, started)
}

// leavings wants a container to end with its first process, whatever others go on writing.
func leavings(t *testing.T, s *suite) {
	s.run(t, "c", `yes & exit 3`)
	s.ends(t, "c", 3)
}

func usage(t *testing.T, s *suite) {
	s.run(t, "c", `i=0; while [ $i -lt 100000 ]; do i=$((i+1)); done; echo ready; sleep 600`)
	s.says(t, "c", "ready")
	stats, err := s.Stats(t.Context(), "c")
	require.NoError(t, err)
	assert.Positive(t, stats.Memory)
	assert.Positive(t, stats.CPU)
	assert.GreaterOrEqual(t, stats.PIDs, int64(1))
}

// ShimOf reads the process of a shim in a container's directory.
func ShimOf(t *testing.T, dir string) int {
	text, err := os.ReadFile(filepath.Join(dir, "status.json"))
	require.NoError(t, err)
	_, rest, _ := strings.Cut(string(text), `"shim":`)
	digits, _, _ := strings.Cut(rest, ",")
	pid, err := strconv.Atoi(digits)
	require.NoError(t, err)
	return pid
}
