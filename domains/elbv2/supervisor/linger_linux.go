package supervisor

import (
	"fmt"
	"os/exec"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// startWithoutResets starts HAProxy so that it closes connections with FIN.
//
// HAProxy sets SO_LINGER to zero before it closes a connection to a server, which makes the kernel send a reset, and
// it has no option against that. Many application servers log each reset as an error. A seccomp filter turns that one
// call into a no-op; workers and reloads inherit it.
func startWithoutResets(cmd *exec.Cmd) error {
	started := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // and no unlock: no other goroutine may run under the filter
		err := ignoreLinger()
		if err == nil {
			err = cmd.Start()
		}
		started <- err
	}()
	return <-started
}

// ignoreLinger makes setsockopt(SOL_SOCKET, SO_LINGER) succeed without effect in this thread and its children.
func ignoreLinger() error {
	const (
		load       = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS
		skipUnless = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
		result     = unix.BPF_RET | unix.BPF_K
		// Offsets in struct seccomp_data. Those of arguments are of the low half on a little-endian processor.
		number = 0
		level  = 24
		option = 32
	)
	filter := []unix.SockFilter{
		{Code: load, K: number},
		{Code: skipUnless, K: unix.SYS_SETSOCKOPT, Jf: 5},
		{Code: load, K: level},
		{Code: skipUnless, K: unix.SOL_SOCKET, Jf: 3},
		{Code: load, K: option},
		{Code: skipUnless, K: unix.SO_LINGER, Jf: 1},
		{Code: result, K: unix.SECCOMP_RET_ERRNO}, // with errno 0
		{Code: result, K: unix.SECCOMP_RET_ALLOW},
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("set no_new_privs: %w", err)
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	// The filter is no sandbox, so it needs none of the costly mitigations that some kernels would turn on.
	_, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_SPEC_ALLOW,
		uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return fmt.Errorf("install a seccomp filter: %w", errno)
	}
	return nil
}
