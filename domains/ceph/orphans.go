package ceph

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// runTethered runs a command, which the kernel kills when this process's end of its standard input closes. A death
// signal is not enough: only the first thread has it, and ceph-mgr re-executes itself from another when it is deposed.
func runTethered(cmd *exec.Cmd) error {
	input, tether, err := os.Pipe()
	if err != nil {
		return err
	}
	defer tether.Close()
	defer input.Close()
	cmd.Stdin = input
	if err := cmd.Start(); err != nil {
		return err
	}
	fd := input.Fd()
	_, ownerErr := unix.FcntlInt(fd, unix.F_SETOWN, cmd.Process.Pid)
	_, signalErr := unix.FcntlInt(fd, unix.F_SETSIG, int(unix.SIGKILL))
	_, asyncErr := unix.FcntlInt(fd, unix.F_SETFL, unix.O_ASYNC)
	if errors.Is(ownerErr, unix.ESRCH) {
		ownerErr = nil // it has exited
	}
	if err := errors.Join(ownerErr, signalErr, asyncErr); err != nil {
		_ = cmd.Process.Kill() // it may have exited
		return errors.Join(fmt.Errorf("tie it to the daemon: %w", err), cmd.Wait())
	}
	return cmd.Wait()
}

// killOrphanedManagers kills the directory's managers that have outlived the daemon of a release without runTethered.
func (d directory) killOrphanedManagers() {
	if !exists(d.config()) {
		return
	}
	paths, _ := filepath.Glob("/proc/[0-9]*/cmdline") // the pattern is valid
	for _, path := range paths {
		text, _ := os.ReadFile(path) // the process may have exited
		args := strings.Split(string(text), "\x00")
		pid, err := strconv.Atoi(filepath.Base(filepath.Dir(path)))
		if err == nil && args[0] == managerProgram && slices.Contains(args, d.config()) {
			_ = unix.Kill(pid, unix.SIGKILL) // likewise
		}
	}
}
