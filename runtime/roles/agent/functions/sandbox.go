package functions

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
)

const (
	// initTimeout is AWS's limit for initialization. AWS then initializes again within the function's timeout; here the
	// first attempt gets both periods.
	initTimeout = 10 * time.Second
	// shutdownTimeout is how long extensions have after their SHUTDOWN event.
	shutdownTimeout = 2 * time.Second
)

var (
	errRetired = errors.New("the sandbox was retired")
	// errNotDelivered means that an idle sandbox had ended before it took the event.
	errNotDelivered = errors.New("the sandbox ended before the invocation")
)

// sandbox is one execution environment. Whoever has taken it from the Pool may initialize and invoke it.
type sandbox struct {
	membership
	launch   *lambdaapi.Launch
	initType string
	logs     *sandboxLog
	// container and api are nil if the start has failed.
	container Container
	api       *runtimeAPI
	started   time.Time
	// ended is closed when no process is left. cause does not change afterwards.
	ended chan struct{}
	// inUse is held while the sandbox initializes or runs an invocation, so that its log stays open.
	inUse sync.Mutex

	mu          sync.Mutex
	cause       error
	idle        bool
	freezeTimer *time.Timer
}

func newSandbox(launch *lambdaapi.Launch, provisioned bool, cloud lambdaapi.Cloud, log *slog.Logger) *sandbox {
	s := &sandbox{launch: launch, initType: "on-demand", ended: make(chan struct{})}
	if provisioned {
		s.initType = "provisioned-concurrency"
	}
	shipper := newLogShipper(cloud, launch.LogTicket, logStreamName(&launch.Version, time.Now()), log)
	s.logs = &sandboxLog{version: &launch.Version, shipper: shipper}
	return s
}

// start starts the container. After an error, the sandbox has ended.
func (s *sandbox) start(ctx context.Context, driver Driver) error {
	container, err := s.startContainer(ctx, driver)
	s.started = time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.cause = err
		close(s.ended)
		return err
	}
	s.container = container
	if s.cause != nil {
		container.Kill()
	}
	s.api = serveRuntimeAPI(container, &s.launch.Version, s.kill)
	go func() {
		exit := container.Wait()
		if failure := s.api.reported.Load(); failure != nil {
			s.kill(failure)
		}
		s.kill(exit.asError())
		s.api.close()
		close(s.ended)
	}()
	return nil
}

func (s *sandbox) startContainer(ctx context.Context, driver Driver) (Container, error) {
	s.logs.initStart(s.initType)
	output, err := s.logs.open()
	if err != nil {
		return nil, fmt.Errorf("create the sandbox's output: %w", err)
	}
	defer func() { _ = output.Close() }()
	return driver.Start(ctx, s.launch, environment(s.launch, s.initType, s.logs.shipper.stream), output)
}

// kill ends the sandbox without waiting. The first cause counts.
func (s *sandbox) kill(cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cause != nil {
		return
	}
	s.cause = cause
	if s.container != nil {
		s.container.Kill()
	}
}

func (s *sandbox) hasEnded() bool { return s.endCause() != nil }

// endCause returns nil while the sandbox is running.
func (s *sandbox) endCause() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cause
}

// awaitEnd returns why the sandbox has ended.
func (s *sandbox) awaitEnd() error {
	<-s.ended
	return s.cause
}

// limit kills the sandbox when ctx ends or the timeout passes, until the returned function is called. That function
// reports whether the sandbox is still running, and otherwise waits for its processes to end.
func (s *sandbox) limit(ctx context.Context, timeout time.Duration) (lift func() bool) {
	timer := time.AfterFunc(timeout, func() { s.kill(timedOut(timeout)) })
	stop := context.AfterFunc(ctx, func() { s.kill(context.Cause(ctx)) })
	return func() bool {
		inTime := timer.Stop()
		if stop() && inTime && !s.hasEnded() {
			return true
		}
		<-s.ended
		return false
	}
}

func (s *sandbox) retiresAt() time.Time { return lastInvocation(s.launch) }

func (s *sandbox) freezeSoon() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cause != nil {
		return
	}
	s.idle = true
	if s.freezeTimer == nil {
		s.freezeTimer = time.AfterFunc(freezeDelay, s.freeze)
	} else {
		s.freezeTimer.Reset(freezeDelay)
	}
}

func (s *sandbox) freeze() {
	s.mu.Lock()
	var err error
	if s.idle && s.cause == nil {
		err = s.container.Freeze(true)
	}
	s.mu.Unlock()
	if err != nil { // it must not run outside an invocation
		s.kill(fmt.Errorf("freeze the sandbox: %w", err))
	}
}

func (s *sandbox) thaw() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cause != nil {
		return s.cause
	}
	s.idle = false
	s.freezeTimer.Stop()
	return s.container.Freeze(false)
}

// shutDown ends an idle sandbox, after extensions have had their time.
func (s *sandbox) shutDown() {
	if len(s.container.Extensions()) > 0 && s.thaw() == nil {
		lift := s.limit(context.Background(), shutdownTimeout)
		s.api.shutDownExtensions(time.Now().Add(shutdownTimeout))
		lift()
	}
	s.kill(errRetired)
}

// remove releases everything of a sandbox that has ended.
func (s *sandbox) remove() {
	if s.container != nil {
		s.container.Remove()
	}
	s.inUse.Lock()
	defer s.inUse.Unlock()
	s.logs.close()
}

func (s *sandbox) peakMemory() int64 {
	if s.container == nil {
		return 0
	}
	return s.container.PeakMemory()
}
