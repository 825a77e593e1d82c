package functions

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
)

const (
	// The pause after a failed build doubles from minBuildPause up to maxBuildPause.
	minBuildPause = 10 * time.Second
	maxBuildPause = 5 * time.Minute
)

// RuntimeSource builds or pulls runtimes.
type RuntimeSource interface {
	// PresentRuntimes returns the names of the runtimes that need no build.
	PresentRuntimes() []string
	// FetchRuntime is cheap for a runtime that is present, and keeps the garbage collector from removing it.
	FetchRuntime(ctx context.Context, name string) error
}

// Runtimes builds runtimes before their first invocation. It implements lambdaapi.Runtimes.
type Runtimes struct {
	source RuntimeSource
	log    *slog.Logger

	mu     sync.Mutex
	builds map[string]*runtimeBuild
}

// runtimeBuild has the outcome of the last attempt to fetch a runtime.
type runtimeBuild struct {
	running bool
	demand  time.Time
	failure string
	pause   time.Duration
	next    time.Time
}

// NewRuntimes creates a Runtimes that has built nothing.
func NewRuntimes(source RuntimeSource, log *slog.Logger) *Runtimes {
	return &Runtimes{source: source, log: log, builds: map[string]*runtimeBuild{}}
}

// Prepare implements lambdaapi.Runtimes.
func (r *Runtimes) Prepare(ctx context.Context, wanted lambdaapi.RuntimeDemand) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, demand := range wanted {
		build := r.builds[name]
		if build == nil {
			build = &runtimeBuild{}
			r.builds[name] = build
		}
		due := demand.After(build.demand) || !time.Now().Before(build.next)
		if due && !build.running {
			build.running = true
			go r.fetch(ctx, name, build, demand)
		}
	}
}

func (r *Runtimes) fetch(ctx context.Context, name string, build *runtimeBuild, demand time.Time) {
	err := r.source.FetchRuntime(ctx, name)
	r.mu.Lock()
	defer r.mu.Unlock()
	build.running = false
	if ctx.Err() != nil {
		return
	}
	if err == nil {
		*build = runtimeBuild{demand: demand, next: time.Now().Add(maxBuildPause)}
		return
	}
	build.demand = demand
	build.failure = runtimeError(err).Reason
	build.pause = retry.Backoff{Min: minBuildPause, Max: maxBuildPause}.Next(build.pause)
	build.next = time.Now().Add(build.pause)
	r.log.Warn("cannot build a Lambda runtime", "runtime", name, "retry_in", build.pause, "error", err)
}

// States implements lambdaapi.Runtimes.
func (r *Runtimes) States() map[string]lambdaapi.RuntimeState {
	states := map[string]lambdaapi.RuntimeState{}
	for _, name := range r.source.PresentRuntimes() {
		states[name] = lambdaapi.RuntimeState{Ready: true}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, build := range r.builds {
		if build.failure != "" && !states[name].Ready {
			states[name] = lambdaapi.RuntimeState{Failure: build.failure, Demand: build.demand}
		}
	}
	return states
}

// runtimeError shortens the error of a build to one line.
func runtimeError(err error) *lambdaapi.RuntimeError {
	line := strings.Join(strings.Fields(err.Error()), " ")
	return &lambdaapi.RuntimeError{Reason: fmt.Sprintf("%.600s", line)}
}
