package supervisor

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	firstPause, longestPause = 250 * time.Millisecond, 15 * time.Second
	// stableAfter is how long a service must run before its last failure is forgotten.
	stableAfter = 20 * time.Second
	stopTimeout = 5 * time.Second
	socketPause = 50 * time.Millisecond
)

// service is something that runs for as long as it is wanted in the same version.
type service struct {
	name, version string
	run           func(context.Context) error
	stop          func()
}

// services restarts what fails, and remembers why it did.
type services struct {
	log     *slog.Logger
	running map[string]service // belongs to the caller of set

	mu     sync.Mutex
	failed map[string]string
}

func newServices(log *slog.Logger) *services {
	return &services{log: log, running: map[string]service{}, failed: map[string]string{}}
}

// set stops all but the wanted services, waits for that, and starts those that do not run.
func (s *services) set(ctx context.Context, wanted ...service) {
	for name, old := range s.running {
		if !slices.ContainsFunc(wanted, func(w service) bool { return w.name == name && w.version == old.version }) {
			old.stop()
			delete(s.running, name)
		}
	}
	for _, w := range wanted {
		if _, runs := s.running[w.name]; runs {
			continue
		}
		ctx, cancel := context.WithCancel(ctx)
		var done sync.WaitGroup
		w.stop = func() { cancel(); done.Wait() }
		s.running[w.name] = w
		done.Go(func() { s.keep(ctx, w) })
	}
}

func (s *services) keep(ctx context.Context, w service) {
	defer s.report(w.name, nil)
	for pause := firstPause; ctx.Err() == nil; pause = min(2*pause, longestPause) {
		stable := time.AfterFunc(stableAfter, func() { s.report(w.name, nil) })
		err := w.run(ctx)
		if !stable.Stop() {
			pause = firstPause
		}
		if ctx.Err() == nil {
			s.report(w.name, err)
		}
		wait(ctx, pause)
	}
}

func wait(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

func (s *services) report(name string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if delete(s.failed, name); err != nil {
		s.failed[name] = name + ": " + err.Error()
		s.log.Error("node component failed; will retry", "part", name, "error", err)
	}
}

func (s *services) faults() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Join(slices.Sorted(maps.Values(s.failed)), "; ")
}

// program is a command with the files that it reads at its start.
type program struct {
	args, env []string
	files     map[string]string
	// needs is a unix socket that must accept connections first, if any.
	needs string
}

func (p program) service(console io.Writer) service {
	return service{name: filepath.Base(p.args[0]), version: fmt.Sprint(p), run: func(ctx context.Context) error {
		if err := writeFiles(p.files, 0o600); err != nil {
			return err
		}
		for ; p.needs != "" && ctx.Err() == nil; wait(ctx, socketPause) {
			if conn, err := net.Dial("unix", p.needs); err == nil {
				_ = conn.Close()
				break
			}
		}
		var last lastLine
		output := io.MultiWriter(&last, console)
		cmd := exec.CommandContext(ctx, p.args[0], p.args[1:]...)
		// By default a client takes 45 s to notice a lost API server, by which time the node counts as lost too.
		cmd.Env = append(os.Environ(), "HTTP2_READ_IDLE_TIMEOUT_SECONDS=5", "HTTP2_PING_TIMEOUT_SECONDS=10")
		cmd.Env = append(cmd.Env, p.env...)
		cmd.Stdout, cmd.Stderr, cmd.WaitDelay = output, output, stopTimeout
		cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
		err := cmp.Or(cmd.Run(), errors.New("exit status 0"))
		return fmt.Errorf("%w: %.400s", err, last)
	}}
}

// lastLine keeps the end of a program's output, where it says why it gives up.
type lastLine string

func (l *lastLine) Write(p []byte) (int, error) {
	if text := bytes.TrimSpace(p); len(text) > 0 {
		*l = lastLine(text[bytes.LastIndexByte(text, '\n')+1:])
	}
	return len(p), nil
}
