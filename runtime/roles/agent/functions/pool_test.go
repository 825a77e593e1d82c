package functions

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
)

func TestPool_ReusesASandboxForItsRevisionOnly(t *testing.T) {
	r := newRig(t, serving(echo))
	for _, event := range []string{"1", "2", "3"} {
		assert.Equal(t, event, string(r.call("f", event).Payload))
	}
	assert.Len(t, r.started(), 1)
	updated := invocationOf("f", "")
	updated.Ref.Revision = "next"
	_, err := r.Invoke(t.Context(), updated)
	require.NoError(t, err)
	assert.Len(t, r.started(), 2)
}

func TestPool_FreezesAndRetiresIdleSandboxes(t *testing.T) {
	r := newRig(t, serving(func(c *fakeContainer, event string) {
		assert.False(t, c.frozen.Load())
		echo(c, event)
	}))
	r.call("f", "")
	r.await(r.started()[0].frozen.Load)
	r.call("f", "")
	assert.Len(t, r.started(), 1)

	brief := newRig(t, serving(echo), func(o *Options) { o.IdleTimeout = time.Millisecond })
	brief.call("f", "")
	brief.await(brief.started()[0].hasEnded)
}

func TestPool_RetiresBeforeCredentialsExpire(t *testing.T) {
	r := newRig(t, serving(echo))
	r.lifetime = r.version.Timeout + expiryMargin
	r.call("f", "")
	r.call("f", "")
	assert.Len(t, r.started(), 2)
}

func TestPool_EvictsTheLeastRecentlyUsed(t *testing.T) {
	r := newRig(t, serving(echo))
	for _, function := range []string{"a", "b", "a", "c"} {
		r.call(function, "")
	}
	assert.False(t, r.started()[0].hasEnded())
	assert.True(t, r.started()[1].hasEnded())
}

func TestPool_NoCapacityUntilACallIsCancelled(t *testing.T) {
	r := newRig(t, serving(echo), func(o *Options) { o.MemoryMiB = 128 })
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	failed := make(chan error, 1)
	go func() {
		_, err := r.Invoke(ctx, invocationOf("f", "hang"))
		failed <- err
	}()
	r.await(func() bool { return strings.Contains(r.stored(), "START RequestId") })
	_, err := r.Invoke(t.Context(), invocationOf("f", ""))
	require.ErrorIs(t, err, lambdaapi.ErrNoCapacity)

	cancel()
	require.ErrorIs(t, <-failed, context.Canceled)
	assert.True(t, r.started()[0].hasEnded())
	assert.Empty(t, r.call("f", "").FunctionError)
}

func TestPool_ReplacesASandboxThatDiedWhileIdle(t *testing.T) {
	r := newRig(t, serving(echo))
	r.call("f", "")
	r.started()[0].Kill()
	r.await(func() bool { return r.usedMemory() == 0 })
	assert.Equal(t, "again", string(r.call("f", "again").Payload))
}

func TestPool_StaleRevision(t *testing.T) {
	r := newRig(t, serving(echo))
	r.launchErr = lambdaapi.ErrStale
	_, err := r.Invoke(t.Context(), invocationOf("f", ""))
	assert.ErrorIs(t, err, lambdaapi.ErrStale)
}

func TestProvision_KeepsReplacesAndReleases(t *testing.T) {
	used := make(chan *fakeContainer, 1)
	r := newRig(t, serving(func(c *fakeContainer, event string) {
		used <- c
		echo(c, event)
	}), func(o *Options) {
		o.MemoryMiB = 512
		o.IdleTimeout = time.Millisecond
	})
	ready := func() bool { return r.Provisioned()[refOf("f")].Ready == 2 }
	r.Provision(map[lambdaapi.VersionRef]int{refOf("f"): 2})
	r.await(ready)
	r.await(func() bool { return r.started()[0].frozen.Load() && r.started()[1].frozen.Load() })
	assert.True(t, r.call("f", "").Provisioned)
	r.version.MemoryMiB = 384
	_, err := r.Invoke(t.Context(), invocationOf("other", ""))
	r.version.MemoryMiB = 128
	require.ErrorIs(t, err, lambdaapi.ErrNoCapacity, "provisioned sandboxes are not evicted")

	(<-used).Kill()
	r.await(func() bool { return len(r.started()) == 3 && ready() })
	r.Provision(nil)
	assert.Empty(t, r.Provisioned())
	r.await(func() bool { return r.usedMemory() == 0 })
}

func TestProvision_ReportsAFailure(t *testing.T) {
	r := newRig(t, func(c *fakeContainer) { c.exit(Exit{Status: 1 << 8}) })
	r.Provision(map[lambdaapi.VersionRef]int{refOf("f"): 1})
	r.await(func() bool { return r.Provisioned()[refOf("f")].Failure != "" })
	want := lambdaapi.Provisioned{Failure: "Runtime.ExitError: Runtime exited with error: exit status 1"}
	assert.Equal(t, want, r.Provisioned()[refOf("f")])
}

func TestProvision_LeavesHalfOfTheMemory(t *testing.T) {
	r := newRig(t, serving(echo), func(o *Options) { o.MemoryMiB = 512 })
	r.Provision(map[lambdaapi.VersionRef]int{refOf("f"): 900})
	r.await(func() bool {
		state := r.Provisioned()[refOf("f")]
		return state.Ready >= 2 && state.Failure != ""
	})
	assert.Contains(t, r.Provisioned()[refOf("f")].Failure, "provisioned concurrency may use 256 MiB")
	assert.Len(t, r.started(), 2)
	assert.Equal(t, "served", string(r.call("other", "served").Payload))
}

func TestProvision_BacksOffAfterAnEarlyExit(t *testing.T) {
	r := newRig(t, serving(echo))
	r.Provision(map[lambdaapi.VersionRef]int{refOf("f"): 1})
	r.await(func() bool { return r.Provisioned()[refOf("f")].Ready == 1 })
	r.Pool.mu.Lock()
	state := r.provisions[refOf("f")]
	for s := range state.ready {
		s.started = time.Now().Add(time.Hour) // the exit is early however slowly the test runs
	}
	r.Pool.mu.Unlock()

	killed := time.Now()
	r.started()[0].exit(Exit{Extension: "agent", Status: 1 << 8})
	r.await(func() bool { return r.Provisioned()[refOf("f")].Failure != "" })
	assert.Equal(t, "Extension.Crash: extension agent: exit status 1", r.Provisioned()[refOf("f")].Failure)
	r.Pool.mu.Lock()
	defer r.Pool.mu.Unlock()
	assert.GreaterOrEqual(t, state.retryAt.Sub(killed), provisionRetry)
}

func TestPool_StopInterruptsAStartAndItsBuild(t *testing.T) {
	r := newRig(t, serving(echo))
	building := make(chan struct{})
	buildEnded := make(chan error, 1)
	r.build = func(ctx context.Context) (bool, error) {
		close(building)
		<-ctx.Done()
		buildEnded <- context.Cause(ctx)
		return false, context.Cause(ctx)
	}
	failed := make(chan error, 1)
	go func() {
		_, err := r.Invoke(context.WithoutCancel(t.Context()), invocationOf("f", ""))
		failed <- err
	}()
	<-building
	r.stopPool()
	require.Len(t, buildEnded, 1, "the build ends before Run returns")
	assert.ErrorIs(t, <-buildEnded, errStopping)
	assert.ErrorIs(t, <-failed, errStopping)
}
