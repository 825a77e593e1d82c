package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit/suite"
)

const (
	// reportAfter is the duration from which a preparation is worth a line.
	reportAfter = 3 * time.Second
	// scriptTimeout keeps a stalled download from blocking all later units.
	scriptTimeout = 45 * time.Minute
)

// setEnvironment gives the runner's children what the tests expect, whether or not Make has started it.
func setEnvironment(root string) error {
	flags := strings.Fields(os.Getenv("GOFLAGS"))
	for flag := range strings.FieldsSeq(process.CompileFlags) {
		if !slices.Contains(flags, flag) {
			flags = append(flags, flag)
		}
	}
	path := []string{filepath.Join(root, ".tools", "aws", "bin"), os.Getenv("PATH"), "/usr/sbin", "/sbin"}
	for name, value := range map[string]string{
		"GOFLAGS":            strings.Join(flags, " "),
		"CGO_ENABLED":        "0",
		suite.StrictVariable: "1",
		process.RunVariable:  fmt.Sprint(os.Getpid(), "-", time.Now().UnixNano()),
		"PATH":               strings.Join(path, ":"),
		// A program with the race detector sleeps for a second as it exits, and the tests run hundreds of commands.
		"GORACE": "atexit_sleep_ms=0 " + os.Getenv("GORACE"),
	} {
		if err := os.Setenv(name, value); err != nil {
			return err
		}
	}
	return os.MkdirAll(filepath.Join(root, ".tools"), 0o755)
}

// prepare installs and builds what a unit needs, so that no download counts against a test's timeout.
func (r *runner) prepare(ctx context.Context, u *unit) error {
	if err := u.needs.CheckPrivileges(ctx); err != nil {
		return fmt.Errorf("its tests cannot run: %w", err)
	}
	apt := u.needs.Apt
	if u.Race {
		apt = slices.Concat(apt, []string{"gcc", "libc6-dev"})
	}
	if len(apt) > 0 { // in one call, because each one updates the package lists
		if err := r.runScript(ctx, "apt-install", apt...); err != nil {
			return err
		}
	}
	for _, step := range []struct {
		script string
		names  []string
	}{{"tool-install", u.needs.Tools}, {"test-input", u.needs.Inputs}} {
		for _, name := range step.names {
			if err := r.runScript(ctx, step.script, name); err != nil {
				return err
			}
		}
	}
	if !u.runsProduct() || r.repo.packages[productDir] == nil {
		return nil
	}
	return r.once(fmt.Sprintf("spinifex, race %t, tags %v", u.Race, u.needs.BinaryTags), func() error {
		dir, err := os.MkdirTemp("", "spinifex-test-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		_, err = process.BuildSpinifex(ctx, dir, u.Race, u.needs.BinaryTags)
		return err
	})
}

func (r *runner) runScript(ctx context.Context, script string, args ...string) error {
	line := fmt.Sprintf("scripts/%s %s", script, strings.Join(args, " "))
	return r.once(line, func() error {
		ctx, cancel := context.WithTimeout(ctx, scriptTimeout)
		defer cancel()
		program := filepath.Join(r.repo.root, "scripts", script)
		out, err := command(ctx, append([]string{program}, args...)...).CombinedOutput()
		if err != nil {
			return fmt.Errorf("%s: %w\n%s", line, err, out)
		}
		return nil
	})
}

// once does a step unless this run has tried it already. Only the goroutine that starts units calls it.
func (r *runner) once(name string, step func() error) error {
	if err, tried := r.installed[name]; tried {
		return err
	}
	start := time.Now()
	slow := time.AfterFunc(reportAfter, func() { r.out.printf("setup  %s\n", name) })
	r.installed[name] = step()
	if !slow.Stop() {
		r.out.printf("ready  %s  %v\n", name, time.Since(start).Round(time.Second))
	}
	return r.installed[name]
}
