package controlplane

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	killAfter              = 5 * time.Second
	minRestart, maxRestart = 200 * time.Millisecond, 5 * time.Second
)

// complaint matches the errors of klog, slog and logrus, and a program's last words.
var complaint = regexp.MustCompile(`^([EF]\d{4} |Error|panic|fatal)|^.{0,40}( ERROR |level=(error|fatal))`)

// program is a process that is kept running. One goroutine at a time may call ensure and stop.
type program struct {
	name string
	// memory is its share of the machine's, at which it collects garbage harder.
	memory string
	// needs, unless nil, is awaited before each start, which is quicker than the program's own retries.
	needs func(context.Context) error
	// stdout and stderr take the lines of the output; either may be nil.
	stdout, stderr func(string)
	log            *slog.Logger

	args []string
	halt func()

	mu        sync.Mutex
	running   bool
	complaint string
}

// ensure starts the program, or restarts it if its arguments differ. It runs until stop, not until ctx ends.
func (p *program) ensure(ctx context.Context, args []string) {
	if p.halt != nil && slices.Equal(args, p.args) {
		return
	}
	p.stop()
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	done := make(chan struct{})
	p.args, p.halt = args, func() { cancel(); <-done }
	go func() {
		defer close(done)
		for wait := minRestart; ctx.Err() == nil; wait = min(2*wait, maxRestart) {
			for p.needs != nil && p.needs(ctx) != nil && ctx.Err() == nil {
				pause(ctx, minRestart)
			}
			began := time.Now()
			p.log.Info("process exited", "program", p.name, "error", p.run(ctx, args))
			if time.Since(began) > 2*maxRestart {
				wait = minRestart
			}
			pause(ctx, wait)
		}
	}()
}

func (p *program) stop() {
	if p.halt != nil {
		p.halt()
	}
}

func (p *program) run(ctx context.Context, args []string) error {
	cmd := exec.CommandContext(ctx, p.name, args...)
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(syscall.SIGTERM) }, killAfter
	cmd.Env = append(os.Environ(), "GOMEMLIMIT="+p.memory)
	cmd.Stderr = &lineWriter{take: p.hear}
	if p.stdout != nil {
		cmd.Stdout = &lineWriter{take: p.stdout}
	}
	if err := cmd.Start(); err != nil {
		p.hear("Error: " + err.Error())
		return err
	}
	p.setRunning(true)
	defer p.setRunning(false)
	return cmd.Wait()
}

func (p *program) setRunning(running bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running = running
}

// hear passes only errors on to the machine's console, which is short.
func (p *program) hear(line string) {
	if p.stderr != nil {
		p.stderr(line)
	}
	if complaint.MatchString(line) && !strings.Contains(line, "context canceled") { // as dozens are at each stop
		line = fmt.Sprintf("%.500s", line)
		_, _ = io.WriteString(os.Stderr, p.name+": "+line+"\n")
		p.mu.Lock()
		defer p.mu.Unlock()
		p.complaint = line
	}
}

// check fails if the program does not run, or if probe, which may be nil, fails. It adds the program's last complaint.
func (p *program) check(ctx context.Context, probe func(context.Context) error) (err error) {
	p.mu.Lock()
	running, last := p.running, p.complaint
	p.mu.Unlock()
	if !running {
		err = fmt.Errorf("%s is not running", p.name)
	} else if probe != nil {
		err = probe(ctx)
	}
	if err != nil && last != "" {
		return fmt.Errorf("%w; its last error: %s", err, last)
	}
	return err
}
