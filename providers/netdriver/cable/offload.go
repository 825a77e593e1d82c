//go:build linux

package cable

import (
	"fmt"
	"runtime"
	"unsafe"

	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// ifreq is that of linux/if.h with an ethtool_value of linux/ethtool.h: a command and its value.
type ifreq struct {
	name  [unix.IFNAMSIZ]byte
	value *[2]uint32
	_     [16]byte
}

// DisableChecksums makes a device of a network namespace send packets whose checksums are right already, as
// "ethtool -K DEVICE tx off" does.
func DisableChecksums(namespace, device string) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with this goroutine
		done <- disableChecksums(namespace, device)
	}()
	if err := <-done; err != nil {
		return fmt.Errorf("disable checksum offload on %s: %w", device, err)
	}
	return nil
}

func disableChecksums(namespace, device string) error {
	space, err := netns.GetFromPath(namespace)
	if err != nil {
		return err
	}
	defer space.Close()
	if err := netns.Set(space); err != nil {
		return err
	}
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(socket)
	req := ifreq{value: &[2]uint32{unix.ETHTOOL_STXCSUM, 0}}
	copy(req.name[:unix.IFNAMSIZ-1], device)
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(socket), unix.SIOCETHTOOL, uintptr(unsafe.Pointer(&req))); errno != 0 {
		return errno
	}
	runtime.KeepAlive(req.value)
	return nil
}
