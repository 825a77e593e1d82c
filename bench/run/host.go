package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/bench/quiet"
	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/testkit/suite"
)

// host builds and runs benchmarks on this machine.
type host struct {
	options
	root    string
	machine quiet.Machine
	// waited is the part of options.wait that is used up.
	waited time.Duration
	// steps has the result of each build step, because benchmarks share them.
	steps        map[string]error
	binaries     map[version]string
	peerVersions map[string]string
}

func newHost(root string, o options) *host {
	return &host{
		options:      o,
		root:         root,
		machine:      quiet.Machine{Proc: os.DirFS("/proc"), Self: os.Getpid()},
		steps:        map[string]error{},
		binaries:     map[version]string{},
		peerVersions: map[string]string{},
	}
}

func (h *host) measure(ctx context.Context, b benchmark, v version) (m measurement, _ error) {
	waited, err := h.machine.Await(ctx, h.wait-h.waited)
	h.waited += waited
	if errors.Is(err, quiet.ErrBusy) && h.outDir == "" && !h.compare {
		fmt.Printf("%v; running anyway\n", err)
	} else if err != nil {
		return m, err
	}
	dir, err := os.MkdirTemp("", "bench-report")
	if err != nil {
		return m, err
	}
	defer os.RemoveAll(dir)

	// -test.timeout does not apply to benchmarks. A first run may also build images.
	ctx, cancel := context.WithTimeout(ctx, 4*b.estimate()+5*time.Minute)
	defer cancel()
	var runErr error
	done := make(chan struct{})
	go func() {
		defer close(done)
		runErr = runAdopting(ctx, h.command(b, v, dir))
	}()
	m.load, err = h.machine.Watch(done)
	<-done
	if err := errors.Join(runErr, err); err != nil {
		return m, err
	}
	m.report, err = report.Read(dir, b.section)
	return m, err
}

func (h *host) command(b benchmark, v version, out string) *exec.Cmd {
	args := append([]string{"-out=" + out}, b.args...)
	if b.function() != "" {
		args = append(args, "-test.run=^$", "-test.bench=^Benchmark"+b.function()+"$", "-test.benchtime=1x")
	}
	if b.needsMirror {
		args = append(args, "-mirror="+h.mirror)
	}
	if v == lastRelease {
		args = append(args, b.releaseArgs...)
	}
	tree := h.tree(b, v)
	cmd := exec.Command(program(tree, b), args...)
	cmd.Dir = filepath.Join(tree, "bench", b.suite())
	cmd.Env = append(cmd.Environ(), suite.StrictVariable+"=1", "CURRENT_BINARY="+h.binaries[v])
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	return cmd
}

// runAdopting runs a command, and adopts and reaps its orphans. Otherwise init would adopt detached containers, and
// they would count as other work. Nothing else in this process may wait for a child meanwhile.
func runAdopting(ctx context.Context, cmd *exec.Cmd) error {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("become a subreaper: %w", err)
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = cmd.Process.Kill() }) // it may have exited
	defer stop()
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, 0, nil)
		switch {
		case err != nil && !errors.Is(err, syscall.EINTR):
			return fmt.Errorf("wait for the benchmark: %w", err)
		case pid != cmd.Process.Pid:
			continue
		case status.Signaled():
			return errors.Join(fmt.Errorf("signal: %s", status.Signal()), ctx.Err())
		case status.ExitStatus() != 0:
			return fmt.Errorf("exit status %d", status.ExitStatus())
		default:
			return nil
		}
	}
}
