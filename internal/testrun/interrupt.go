package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/mulgadc/spinifex/internal/process"
)

const (
	// exitDelay is how long a command may take to react to an interrupt, or to close its output after it has exited.
	exitDelay    = 10 * time.Second
	pollInterval = 200 * time.Millisecond
)

// signalDelay is how long after a child the runner may notice a signal that their whole process group got.
var signalDelay = time.Second

// pause waits for a time, or until ctx ends.
func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err()
}

// command returns one that is interrupted with all its descendants when ctx ends. They stay in the runner's process
// group, so that killing that group leaves nothing behind either.
func command(ctx context.Context, line ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.WaitDelay = exitDelay
	cmd.Cancel = func() error {
		for _, pid := range descendants(cmd.Process.Pid) {
			_ = syscall.Kill(pid, syscall.SIGINT) // it may have exited
		}
		return cmd.Process.Signal(os.Interrupt)
	}
	return cmd
}

func descendants(ancestor int) []int {
	children := map[int][]int{}
	files, _ := filepath.Glob("/proc/[0-9]*/stat") // the pattern is valid
	for _, file := range files {
		text, _ := os.ReadFile(file)
		// The state and the parent follow the program's name, which may contain any character.
		fields := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))
		if len(fields) < 2 {
			continue
		}
		pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
		parent, _ := strconv.Atoi(fields[1])
		children[parent] = append(children[parent], pid)
	}
	found := children[ancestor]
	for i := 0; i < len(found); i++ {
		found = append(found, children[found[i]]...)
	}
	return found
}

// killLeftovers kills the processes that have outlived a run's tests by a grace period, and returns their names.
func killLeftovers(ctx context.Context, runID string, grace time.Duration) []string {
	left := processesOf(runID)
	for end := time.Now().Add(grace); len(left) > 0 && time.Now().Before(end); left = processesOf(runID) {
		if pause(ctx, pollInterval) != nil {
			return nil // after an interruption, they may be removing a test's machines
		}
	}
	var names []string
	for _, pid := range left {
		name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
		if syscall.Kill(pid, syscall.SIGKILL) == nil {
			names = append(names, fmt.Sprintf("%s (%d)", bytes.TrimSpace(name), pid))
		}
	}
	return names
}

// processesOf finds the processes of a run by their environment, because an orphan has lost its ancestors.
func processesOf(runID string) []int {
	var pids []int
	files, _ := filepath.Glob("/proc/[0-9]*/environ") // the pattern is valid
	for _, file := range files {
		text, _ := os.ReadFile(file)
		pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
		if pid != os.Getpid() && slices.Contains(strings.Split(string(text), "\x00"), process.RunVariable+"="+runID) {
			pids = append(pids, pid)
		}
	}
	return pids
}
