package checks

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

func TestHistory_States(t *testing.T) {
	bad := errors.New("runc run failed")
	busy := fmt.Errorf("runc: fork: %v", syscall.EAGAIN)
	for name, c := range map[string]struct {
		results []error
		want    api.CheckState
	}{
		"success":                 {[]error{nil}, api.CheckOK},
		"two failures":            {[]error{bad, bad}, api.CheckSuspect},
		"three failures":          {[]error{nil, bad, bad, bad}, api.CheckBroken},
		"failures not in a row":   {[]error{bad, bad, nil, bad}, api.CheckSuspect},
		"repaired":                {[]error{bad, bad, bad, nil}, api.CheckOK},
		"overloaded":              {[]error{busy, busy, busy, busy}, api.CheckSuspect},
		"another's fault":         {[]error{Suspect(bad), Suspect(bad), Suspect(bad)}, api.CheckSuspect},
		"inconclusive":            {[]error{bad, bad, Inconclusive(bad)}, api.CheckUnknown},
		"inconclusive but broken": {[]error{bad, bad, bad, Inconclusive(bad)}, api.CheckBroken},
		"broken but unneeded":     {[]error{bad, bad, bad, Unneeded(bad)}, api.CheckUnknown},
	} {
		var h history
		for _, err := range c.results {
			h = h.after(err)
		}
		assert.Equal(t, c.want, h.state, name)
		assert.Equal(t, c.want == api.CheckOK, h.pause == 0, name)
	}
}

// host is a Checker in virtual time whose probe of tasks fails on demand.
type host struct {
	*Checker
	broken, exhausted atomic.Bool
	attempts          atomic.Int32
}

func newHost(t *testing.T) *host {
	h := &host{}
	h.Checker = New(Options{
		Dir:       t.TempDir(),
		Exhausted: h.exhausted.Load,
		Changed:   func() {},
		Log:       slog.New(slog.DiscardHandler),
	})
	return h
}

func (h *host) taskProbe(programs ...string) Probe {
	try := func(_ context.Context, dir string) error {
		h.attempts.Add(1)
		if h.broken.Load() {
			return fmt.Errorf("cannot start\n%s/bundle", dir)
		}
		return nil
	}
	return Probe{Work: api.WorkTasks, Programs: programs, Remedy: "repair it", Try: try}
}

func (h *host) run(t *testing.T, probes ...Probe) {
	h.Add(probes...)
	var running sync.WaitGroup
	running.Go(func() { _ = h.Run(t.Context()) })
	t.Cleanup(running.Wait)
}

// stateAfter returns the state of tasks after some virtual time.
func (h *host) stateAfter(d time.Duration) api.CheckState {
	<-time.After(d)
	synctest.Wait()
	return h.Result(api.WorkTasks).State
}

func TestChecker_BreaksAfterFailedWorkAndRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.run(t, h.taskProbe(), Probe{Work: api.WorkEncrypted, NotSetUp: "no cryptsetup"})
		assert.Equal(t, api.CheckUnknown, h.stateAfter(0))
		assert.Equal(t, api.CheckOK, h.stateAfter(time.Hour))
		assert.EqualValues(t, 1, h.attempts.Load(), "a healthy host is left alone")

		h.broken.Store(true)
		for range 10 {
			h.Recheck(api.WorkTasks, api.WorkEncrypted)
			assert.Equal(t, api.CheckSuspect, h.stateAfter(0), "a burst of failures is one attempt")
		}
		h.stateAfter(10 * time.Second)
		assert.Equal(t, []api.Check{
			{Work: api.WorkTasks, State: api.CheckBroken, Cause: "cannot start tasks/bundle", Remedy: "repair it"},
			{Work: api.WorkEncrypted, State: api.CheckNotSetUp, Cause: "no cryptsetup"},
		}, h.Results())

		assert.Equal(t, api.CheckBroken, h.stateAfter(time.Hour))
		h.broken.Store(false)
		assert.Equal(t, api.CheckOK, h.stateAfter(maxPause))
	})
}

func TestChecker_ExhaustedHostIsNotBroken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.broken.Store(true)
		h.exhausted.Store(true)
		h.run(t, h.taskProbe())
		assert.Equal(t, api.CheckUnknown, h.stateAfter(time.Hour))
	})
}

func TestChecker_NoticesReplacedProgram(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		program := filepath.Join(t.TempDir(), "runc")
		require.NoError(t, os.WriteFile(program, []byte("old"), 0o700))
		h := newHost(t)
		h.run(t, h.taskProbe(program))
		assert.Equal(t, api.CheckOK, h.stateAfter(time.Minute))
		h.broken.Store(true)
		assert.Equal(t, api.CheckOK, h.stateAfter(time.Minute))
		require.NoError(t, os.WriteFile(program, []byte("newer"), 0o700))
		assert.Equal(t, api.CheckBroken, h.stateAfter(time.Minute))
	})
}

func TestChecker_HangingProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		release := make(chan struct{})
		h.run(t, h.taskProbe(), Probe{Work: api.WorkVolumes, Try: func(context.Context, string) error {
			<-release
			return nil
		}})
		assert.Equal(t, api.CheckOK, h.stateAfter(time.Hour), "other probes still run")
		assert.Equal(t, api.CheckSuspect, h.Result(api.WorkVolumes).State)
		close(release)
		synctest.Wait()
		assert.Equal(t, api.CheckOK, h.Result(api.WorkVolumes).State)
	})
}

func TestAttempt_CleansBeforeAndAfter(t *testing.T) {
	parent := t.TempDir()
	dir := filepath.Join(parent, string(api.WorkTasks))
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "leftover"), 0o700))
	var steps []string
	step := func(name string) func(context.Context, string) error {
		return func(_ context.Context, dir string) error {
			entries, err := os.ReadDir(dir)
			steps = append(steps, fmt.Sprint(name, " ", len(entries)))
			return err
		}
	}
	p := Probe{Work: api.WorkTasks, Try: step("try"), Clean: step("clean")}
	require.NoError(t, p.attempt(t.Context(), parent))
	assert.Equal(t, []string{"clean 1", "try 0", "clean 0"}, steps)
	assert.NoDirExists(t, dir)
}
