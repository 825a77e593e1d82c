package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"
)

// attempt is one run of a unit's tests.
type attempt struct {
	*tally
	err       error
	took, cpu time.Duration
}

// execute runs a unit, and its failed tests once more. It calls built when nothing is left to compile.
func (r *runner) execute(ctx context.Context, u *unit, built func()) (first attempt, outcome string) {
	artifacts := u.artifactDir(r.repo.root)
	lock, err := r.lockUnit(ctx, u)
	if err != nil {
		return attempt{tally: &tally{}, err: err}, outcomeFail
	}
	defer lock.Close()
	if err := os.RemoveAll(artifacts); err != nil {
		return attempt{tally: &tally{}, err: err}, outcomeFail
	}
	// The check at the end misses a change that is undone meanwhile, as by "git stash" and "git stash pop".
	u.unrecorded = r.repo.checkInputs(ctx, u)
	first = r.attempt(ctx, u, u.packages, u.Run, artifacts, built)
	if first.err == nil {
		return first, outcomePass
	}
	if !r.rerun || ctx.Err() != nil || first.incomplete || len(first.failed) == 0 {
		return first, outcomeFail
	}
	names := first.failedTests()
	r.out.printf("again  %s: %s failed\n", u.name, strings.Join(names, ", "))
	pattern := "^(" + strings.Join(names, "|") + ")$"
	if _, subtests, ok := strings.Cut(u.Run, "/"); ok {
		pattern += "/" + subtests
	}
	second := r.attempt(ctx, u, first.failedPackages(), pattern, filepath.Join(artifacts, "rerun"), func() {})
	if second.err == nil {
		return first, outcomeFlaky
	}
	return first, outcomeFail
}

// lockUnit waits until no other runner in this checkout runs the unit, because they would share its artifacts.
func (r *runner) lockUnit(ctx context.Context, u *unit) (io.Closer, error) {
	path := u.artifactDir(r.repo.root) + ".lock"
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(path, os.O_RDONLY|os.O_CREATE, 0o644)
	if err != nil {
		return nil, err
	}
	announce := sync.OnceFunc(func() { r.out.printf("wait   %s: another runner is running it\n", u.name) })
	for {
		err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if err == nil {
			return file, nil
		}
		if errors.Is(err, syscall.EWOULDBLOCK) {
			announce()
			err = pause(ctx, pollInterval)
		}
		if err != nil {
			return nil, errors.Join(err, file.Close())
		}
	}
}

func (r *runner) attempt(
	ctx context.Context, u *unit, packages []string, pattern, artifacts string, built func(),
) attempt {
	a := attempt{tally: newTally(r.repo)}
	if a.err = os.MkdirAll(artifacts, 0o755); a.err != nil {
		return a
	}
	log, err := os.Create(filepath.Join(artifacts, "output.log"))
	if err != nil {
		a.err = err
		return a
	}
	defer log.Close()
	a.log = log

	start := time.Now()
	waiting := len(packages)
	a.onStart = func() {
		if waiting--; waiting == 0 {
			built()
		}
	}
	a.onEnd = func(summary string) {
		if u.isGroup() && !strings.Contains(summary, "(cached)") {
			r.out.printf("  %s", summary)
		}
	}
	cmd := command(ctx, u.testCommand(r.repo.root, packages, pattern, artifacts)...)
	cmd.Dir = r.repo.root
	if len(u.Command) > 0 {
		limited, cancel := context.WithTimeout(ctx, u.Timeout.Duration)
		defer cancel()
		ctx = limited
		cmd = command(limited, u.Command...)
		cmd.Dir = filepath.Join(r.repo.root, u.dir)
		built()
	}
	cmd.Env = u.environment(r.repo.root)
	a.err = runLines(cmd, a.add)
	a.failUnfinished()
	a.took = time.Since(start)
	if cmd.ProcessState != nil {
		a.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}
	switch {
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		a.err = fmt.Errorf("timed out after %v", u.Timeout.Duration)
	case a.err == nil && len(a.failed) > 0:
		a.err = errors.New("tests have failed or not ended, although their process exited with status 0")
	case a.err == nil && len(u.Command) == 0 && a.passed == 0:
		a.err = fmt.Errorf("no test ran, and %d were skipped", a.skipped)
	}
	return a
}

// cause says in one line why an attempt has failed.
func (a attempt) cause() string {
	tests := strings.Join(a.failedTests(), ", ")
	if a.crash != "" && tests != "" {
		return tests + " (" + a.crash + ")"
	}
	line, _, _ := strings.Cut(cmp.Or(tests, a.crash, a.err.Error()), "\n")
	return line
}

// runLines runs a command and passes each line of its output to handle.
func runLines(cmd *exec.Cmd, handle func(line []byte)) error {
	lines := &lineWriter{handle: handle}
	cmd.Stdout = lines
	cmd.Stderr = lines
	err := cmd.Run()
	if len(lines.rest) > 0 {
		_, _ = io.WriteString(lines, "\n")
	}
	if errors.Is(err, exec.ErrWaitDelay) {
		return errors.New("a process has outlived the tests")
	}
	return err
}

type lineWriter struct {
	handle func(line []byte)
	rest   []byte
}

func (w *lineWriter) Write(data []byte) (int, error) {
	w.rest = append(w.rest, data...)
	for {
		end := bytes.IndexByte(w.rest, '\n') + 1
		if end == 0 {
			return len(data), nil
		}
		w.handle(w.rest[:end])
		w.rest = w.rest[end:]
	}
}
