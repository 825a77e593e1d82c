package tasks

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/domains/machines/lifecycle"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/providers/container"
	"github.com/mulgadc/spinifex/providers/container/runc"
	"github.com/mulgadc/spinifex/providers/machine/sandbox"
)

const (
	// startMargin is how far off the deadline must be for a container to start.
	startMargin = time.Second
	retryPause  = time.Second
)

// supervisor is what one process holds of a task while it drives it.
type supervisor struct {
	*task
	runtime      *runc.Driver
	secrets      []machinesapi.ContainerSecrets
	users        *sandbox.Users // nil for the host's
	network, ipc *sandbox.Namespace
	nic          sandbox.Interface
	link         *sandbox.Link
	background   sync.WaitGroup
	stats        statsCache
	tags         tagsCache
}

// drive supervises the task, or waits for whoever does, until the task or ctx has ended.
func (t *task) drive(ctx context.Context) error {
	select {
	case t.turn <- struct{}{}:
		defer func() { <-t.turn }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if !t.snapshot().Stopped.IsZero() {
		return nil
	}
	if err := (&supervisor{task: t, runtime: t.driver.runtime}).run(ctx); err != nil {
		return err
	}
	_ = t.flushLogs(ctx, flushTimeout) // Delete tries again
	t.update(func(p *progress) { p.TaskStatus = *lifecycle.EndTask(t.spec, &p.TaskStatus, now()) })
	close(t.ended)
	return nil
}

// run returns nil once the task is stopping and none of its containers runs.
func (s *supervisor) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		cancel()
		s.background.Wait()
		s.link.Close()
		s.network.Close()
		s.ipc.Close()
		s.users.Close()
	}()
	if err := s.adopt(ctx); err != nil {
		return err
	}
	s.setUp(ctx)
	for ctx.Err() == nil {
		p := s.snapshot()
		plan := lifecycle.PlanTask(s.spec, &p.TaskStatus, p.Signalled[:], p.Force, now())
		if plan.Done {
			return nil
		}
		s.carryOut(ctx, plan)
		var due <-chan time.Time
		if !plan.Due.IsZero() {
			due = time.After(time.Until(plan.Due))
		}
		select {
		case <-ctx.Done():
		case <-s.woken:
		case <-due:
		}
	}
	return context.Cause(ctx)
}

func (s *supervisor) carryOut(ctx context.Context, plan lifecycle.TaskPlan) {
	if plan.Reason != "" {
		s.stop(plan.Reason, plan.Message, false)
	}
	for _, i := range plan.Start {
		s.start(ctx, i)
	}
	for _, i := range plan.Signal {
		s.signal(ctx, i, s.stopSignal(i))
		s.update(func(p *progress) { p.Signalled[i] = now() })
	}
	for _, i := range plan.Kill {
		s.signal(ctx, i, syscall.SIGKILL)
	}
}

// adopt catches up with the containers that an earlier process has started.
func (s *supervisor) adopt(ctx context.Context) error {
	for i, known := range s.snapshot().Containers {
		var seen container.Status
		err := s.runtime.Locked(s.id(i), func(status container.Status) error { // waits for a start under way
			seen = status
			return nil
		})
		if err != nil && !errors.Is(err, container.ErrNotFound) {
			return err
		}
		switch {
		case known.State == machinesapi.Stopped:
		case seen.State == container.Running:
			s.rejoin(ctx, i, seen.PID)
			s.started(ctx, i)
		case seen.State == container.Exited && (known.Exit == nil || !known.Exit.At.Equal(seen.Exit.At)):
			s.edit(func(p *progress) { lifecycle.ContainerStarted(s.spec, &p.TaskStatus, i, s.id(i), seen.Exit.At) })
			s.exited(i, seen.Exit)
		case known.State == machinesapi.Running:
			s.exited(i, container.Exit{Code: 255, Lost: "the container's files are gone", At: now()})
		}
	}
	return nil
}

// rejoin gets the task's namespaces back from a running container.
func (s *supervisor) rejoin(ctx context.Context, i, pid int) {
	if s.HostID != 0 && s.users == nil { // first, because it owns the others
		users, err := sandbox.UsersOf(pid)
		if err != nil || s.runtime.Kill(ctx, s.id(i), 0) != nil {
			users.Close()
			return
		}
		s.users = users
	}
	open := func(kind sandbox.Kind) *sandbox.Namespace {
		n, err := sandbox.Of(pid, kind)
		if err != nil || s.runtime.Kill(ctx, s.id(i), 0) != nil { // it has just ended
			n.Close()
			return nil
		}
		return n
	}
	if s.network == nil && s.spec.Network != machinesapi.NetworkHost {
		s.network = open(sandbox.Network)
	}
	if s.ipc == nil && s.spec.ShareIPC {
		s.ipc = open(sandbox.IPC)
	}
}

// start starts a container, unless its deadline is about to pass: then the next Extend wakes the supervisor.
func (s *supervisor) start(ctx context.Context, i int) {
	if s.driver.starts.Acquire(ctx, 1) != nil {
		return
	}
	defer s.driver.starts.Release(1)
	m := runc.Membership{
		Network: s.network.Path(), IPC: s.ipc.Path(), HostNetwork: s.spec.Network == machinesapi.NetworkHost,
		Deadline: s.deadline(),
	}
	if time.Until(m.Deadline) < startMargin || !s.snapshot().Stopping.IsZero() {
		return
	}
	code, err := "CannotCreateContainerError", s.create(ctx, i)
	if err == nil {
		code, err = "CannotStartContainerError", s.startMember(ctx, i, m)
	}
	switch {
	case err == nil:
		s.renew(i) // an Extend may have come in between
		s.started(ctx, i)
	case time.Now().Before(m.Deadline):
		f := s.failure(machinesapi.ReasonStartFailed, code, err)
		s.update(func(p *progress) { lifecycle.ContainerFailed(s.spec, &p.TaskStatus, i, f.message, now()) })
	}
}

// started records that a container runs, and watches it until it ends.
func (s *supervisor) started(ctx context.Context, i int) {
	notice := s.trustNotice(i)
	s.update(func(p *progress) {
		lifecycle.ContainerStarted(s.spec, &p.TaskStatus, i, s.id(i), now())
		p.Containers[i].Reason = cmp.Or(p.Containers[i].Reason, notice)
	})
	s.background.Go(func() {
		var checking sync.WaitGroup
		running, cancel := context.WithCancel(ctx)
		if check := s.spec.Containers[i].Health; check != nil {
			checking.Go(func() { s.checkHealth(running, i, check) })
		}
		exit, err := s.runtime.Wait(ctx, s.id(i))
		for err != nil && retry.Sleep(ctx, retryPause) == nil {
			s.log.Warn("cannot watch a container", "error", err)
			exit, err = s.runtime.Wait(ctx, s.id(i))
		}
		cancel()
		checking.Wait()
		if err == nil {
			s.exited(i, exit)
		}
	})
}

func (s *supervisor) exited(i int, exit container.Exit) {
	if exit.Expired {
		s.stop(machinesapi.ReasonNodeLost, machinesapi.NodeLostMessage, true)
	}
	s.update(func(p *progress) {
		c := &p.Containers[i]
		before := c.Reason
		lifecycle.ContainerExited(s.spec, &p.TaskStatus, i, exit)
		if c.Reason == "" && isCheckAdvice(before) { // it is most needed once the task has been replaced
			c.Reason = before
		}
	})
}

func (s *supervisor) signal(ctx context.Context, i int, signal syscall.Signal) {
	if err := s.runtime.Kill(ctx, s.id(i), signal); err != nil && !errors.Is(err, container.ErrNotRunning) {
		s.log.Warn("cannot signal a container", "signal", signal, "error", err)
	}
}

// stopSignal is the image's STOPSIGNAL, by name or number, or else SIGTERM.
func (s *supervisor) stopSignal(i int) syscall.Signal {
	name := ""
	if spec, err := s.runtime.Spec(s.id(i)); err == nil {
		if image, err := s.runtime.Images().Get(spec.Image); err == nil {
			name = strings.TrimPrefix(strings.ToUpper(image.Config.StopSignal), "SIG")
		}
	}
	number, _ := strconv.Atoi(name)
	return cmp.Or(syscall.Signal(number), unix.SignalNum("SIG"+name), syscall.SIGTERM)
}
