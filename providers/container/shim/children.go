package shim

import (
	"errors"
	"unsafe"

	"golang.org/x/sys/unix"
)

// unknownStatus is reported for a process that is not a child.
const unknownStatus = unix.WaitStatus(255 << 8)

// childInfo is the layout of siginfo_t for SIGCHLD, whose fields unix.Siginfo hides.
type childInfo struct {
	_, _   int32
	code   int32
	_      [0]uintptr // the union that follows is aligned like a pointer
	pid    int32
	_      uint32
	status int32
}

// childExited is CLD_EXITED. With the other codes that waitid reports for WEXITED, the status is a signal.
const childExited = 1

// awaitExit returns how a child has ended, and leaves it unreaped. It reaps the orphans that end meanwhile.
func awaitExit(pid int) unix.WaitStatus {
	for {
		var info unix.Siginfo
		err := unix.Waitid(unix.P_ALL, 0, &info, unix.WEXITED|unix.WNOWAIT, nil)
		child := (*childInfo)(unsafe.Pointer(&info))
		switch {
		case errors.Is(err, unix.EINTR):
		case err != nil:
			return unknownStatus
		case int(child.pid) != pid:
			reap(int(child.pid))
		case child.code == childExited:
			return unix.WaitStatus(child.status << 8)
		default:
			return unix.WaitStatus(child.status)
		}
	}
}

// reap waits for one child.
func reap(pid int) unix.WaitStatus {
	for {
		var status unix.WaitStatus
		_, err := unix.Wait4(pid, &status, 0, nil)
		if err == nil {
			return status
		}
		if !errors.Is(err, unix.EINTR) {
			return unknownStatus
		}
	}
}

// reapAll reaps the children that have ended.
func reapAll() {
	for {
		if pid, _ := unix.Wait4(-1, nil, unix.WNOHANG, nil); pid <= 0 {
			return
		}
	}
}
