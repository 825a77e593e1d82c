package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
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
	if err := os.RemoveAll(artifacts); err != nil {
		return attempt{tally: &tally{}, err: err}, outcomeFail
	}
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

func (r *runner) attempt(
	ctx context.Context, u *unit, packages []string, pattern, artifacts string, built func(),
) attempt {
	a := attempt{tally: &tally{repo: r.repo, output: map[testID][]string{}, failed: map[testID]bool{}}}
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
		cmd = command(limited, u.Command...)
		cmd.Dir = filepath.Join(r.repo.root, u.dir)
		built()
	}
	cmd.Env = u.environment(r.repo.root)
	a.err = runLines(cmd, a.add)
	a.took = time.Since(start)
	if cmd.ProcessState != nil {
		a.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}
	if a.err == nil && len(u.Command) == 0 && a.passed == 0 {
		a.err = fmt.Errorf("no test ran, and %d were skipped", a.skipped)
	}
	return a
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
