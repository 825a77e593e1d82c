package loopfs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/machine"
)

const (
	// releaseTime is how long the kernel may take to let go of a file after its last mount.
	releaseTime = 3 * time.Second
	lockPause   = 20 * time.Millisecond
)

// ErrNotAttached is a disk without a loop device.
var ErrNotAttached = errors.New("is not attached")

// lock opens a disk for one writer or many readers.
func lock(ctx context.Context, path string, readOnly bool) (*os.File, error) {
	flags, how := os.O_RDWR, unix.LOCK_EX
	if readOnly {
		flags, how = os.O_RDONLY, unix.LOCK_SH
	}
	f, err := os.OpenFile(path, flags, 0)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, releaseTime, machine.ErrBusy)
	defer cancel()
	for {
		last := context.Cause(ctx)
		if err = unix.Flock(int(f.Fd()), how|unix.LOCK_NB); err == nil {
			return f, nil
		}
		if errors.Is(err, unix.EWOULDBLOCK) {
			err = last
		}
		if err != nil {
			_ = f.Close()
			return nil, fmt.Errorf("disk %s: %w", path, err)
		}
		time.Sleep(lockPause)
	}
}

// Released waits briefly until nothing has a disk mounted for writing, and is machine.ErrBusy otherwise.
func Released(ctx context.Context, path string) error {
	f, err := lock(ctx, path, true)
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, unix.ENOTCONN) { // the disk's storage daemon is dead
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // this flushes a replicated disk, which fails once it is fenced
	return unix.Flock(int(f.Fd()), unix.LOCK_UN)
}

// attach gives a file a loop device, from an offset on. The device is read-only if the file is.
func attach(file *os.File, offset int64) (*os.File, error) {
	// Direct I/O, where the host's file system has it, keeps the guest's data from being cached twice.
	return attachWith(file, offset, unix.LO_FLAGS_AUTOCLEAR|unix.LO_FLAGS_DIRECT_IO)
}

func attachWith(file *os.File, offset int64, flags uint32) (*os.File, error) {
	control, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	if err != nil {
		return nil, fmt.Errorf("this host has no loop devices: %w", err)
	}
	defer func() { _ = control.Close() }()
	for range 1000 {
		n, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
		if err != nil {
			return nil, fmt.Errorf("find a free loop device: %w", err)
		}
		device, err := os.OpenFile(fmt.Sprintf("/dev/loop%d", n), os.O_RDWR, 0)
		if err == nil {
			err = unix.IoctlLoopConfigure(int(device.Fd()), &unix.LoopConfig{
				Fd: uint32(file.Fd()), Size: 512,
				Info: unix.LoopInfo64{Offset: uint64(offset), Flags: flags},
			})
			if err == nil {
				return device, nil
			}
			_ = device.Close()
		}
		if !errors.Is(err, unix.EBUSY) && !errors.Is(err, unix.ENXIO) { // somebody else was faster
			return nil, fmt.Errorf("attach %s to a loop device: %w", file.Name(), err)
		}
		time.Sleep(time.Millisecond)
	}
	return nil, errors.New("cannot get a free loop device")
}

// devices opens the loop devices of a file.
func devices(path string) ([]*os.File, error) {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return nil, err
	}
	var st unix.Stat_t
	if err := unix.Stat(path, &st); err != nil {
		return nil, fmt.Errorf("disk %s: %w", path, err)
	}
	names, err := filepath.Glob("/sys/block/loop*/loop/backing_file")
	var out []*os.File
	for _, name := range names {
		// The status of a device includes its file's attributes, so reading it blocks while that file's storage
		// daemon is stalled. Another disk's trouble must not delay this one.
		if text, _ := os.ReadFile(name); !mayBeSameFile(strings.TrimSuffix(string(text), "\n"), path) {
			continue
		}
		device, err := os.Open("/dev/" + strings.Split(name, "/")[3])
		if err != nil {
			continue // it is being detached
		}
		if info, err := unix.IoctlLoopGetStatus64(int(device.Fd())); err == nil &&
			info.Inode == st.Ino && info.Device == uint64(st.Dev) {
			out = append(out, device)
		} else {
			_ = device.Close()
		}
	}
	return out, err
}

// mayBeSameFile reports whether a loop device's backing file may be the file at path, without touching either file.
// The kernel shows backing as the mount namespace that attached it did, or relative to its mount if that is gone.
func mayBeSameFile(backing, path string) bool {
	if filepath.Base(backing) != filepath.Base(path) {
		return false
	}
	if strings.HasSuffix(path, backing) {
		return true
	}
	theirs, theirErr := os.Stat(filepath.Dir(backing))
	ours, ourErr := os.Stat(filepath.Dir(path))
	return theirErr != nil || ourErr != nil || os.SameFile(theirs, ours)
}

// DeviceNumbers returns "major:minor" of each loop device of a disk, as in /proc/<pid>/mountinfo.
func DeviceNumbers(path string) ([]string, error) {
	all, err := devices(path)
	var out []string
	for _, device := range all {
		var st unix.Stat_t
		err = errors.Join(err, unix.Fstat(int(device.Fd()), &st), device.Close())
		out = append(out, fmt.Sprintf("%d:%d", unix.Major(uint64(st.Rdev)), unix.Minor(uint64(st.Rdev))))
	}
	return out, err
}
