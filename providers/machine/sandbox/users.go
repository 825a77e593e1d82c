package sandbox

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	userKind  Kind = "user"
	mountKind Kind = "mnt"
)

// ReservedID cannot be mapped. On disk it owns what the host's root creates through an idmapped mount.
const ReservedID = math.MaxInt32

// Users is an open user namespace, in which users and groups have the same mapping. New and Close accept nil, which
// stands for the host's user namespace.
type Users struct {
	*Namespace
	// IDs are sorted by ContainerID, and start with root.
	IDs []syscall.SysProcIDMap

	mu        sync.Mutex
	forMounts *Namespace
}

// NewUsers creates a user namespace as a user of the host. That user has all capabilities in it, and the kernel also
// counts the namespace's inotify instances and processes against that user's limits.
func NewUsers(ids []syscall.SysProcIDMap, creator int) (*Users, error) {
	namespace, err := newUserNamespace(ids, creator)
	if err != nil {
		return nil, fmt.Errorf("create a user namespace (is the sysctl user.max_user_namespaces too low?): %w", err)
	}
	return &Users{Namespace: namespace, IDs: ids}, nil
}

// newUserNamespace leaves the creation to unshare. With CLONE_NEWUSER, Go forks without sharing memory, which stalls
// this process while the kernel copies its page tables.
func newUserNamespace(ids []syscall.SysProcIDMap, creator int) (*Namespace, error) {
	unshare := exec.Command("unshare", "--user", "cat")
	unshare.SysProcAttr = &syscall.SysProcAttr{
		Credential:  &syscall.Credential{Uid: uint32(creator), Gid: uint32(creator)},
		AmbientCaps: []uintptr{unix.CAP_SYS_ADMIN}, // a host may forbid unprivileged user namespaces
	}
	return capture(unshare, func(pid int) (*Namespace, error) {
		if err := writeIDMaps(pid, ids); err != nil {
			return nil, err
		}
		return Of(pid, userKind)
	})
}

func writeIDMaps(pid int, ids []syscall.SysProcIDMap) error {
	var text []byte
	for _, m := range ids {
		text = fmt.Appendf(text, "%d %d %d\n", m.ContainerID, m.HostID, m.Size)
	}
	for _, name := range []string{"uid_map", "gid_map"} {
		if err := os.WriteFile(fmt.Sprintf("/proc/%d/%s", pid, name), text, 0); err != nil {
			return err
		}
	}
	return nil
}

// capture runs a command that ends by executing cat, and opens one of its namespaces.
func capture(cmd *exec.Cmd, open func(pid int) (*Namespace, error)) (*Namespace, error) {
	var stderr strings.Builder
	cmd.Env = []string{"PATH=/usr/bin:/bin"}
	cmd.Stderr = &stderr
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		return nil, errors.Join(err, input.Close())
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	var namespace *Namespace
	_, _ = input.Write([]byte{0}) // the echo proves that cat runs, and so that the namespace exists
	if _, err = io.ReadFull(output, make([]byte, 1)); err == nil {
		namespace, err = open(cmd.Process.Pid)
	}
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %s", cmd.Args[0], err, strings.TrimSpace(stderr.String()))
	}
	return namespace, nil
}

// UsersOf opens the user namespace of a process. The caller checks afterwards that the ID was still that process's.
func UsersOf(pid int) (*Users, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/uid_map", pid))
	if err != nil {
		return nil, err
	}
	u := &Users{}
	for line := range strings.Lines(string(text)) {
		var ids syscall.SysProcIDMap
		if _, err := fmt.Sscan(line, &ids.ContainerID, &ids.HostID, &ids.Size); err != nil {
			return nil, fmt.Errorf("read the ID mapping of process %d: %w", pid, err)
		}
		u.IDs = append(u.IDs, ids)
	}
	if u.Namespace, err = Of(pid, userKind); err != nil {
		return nil, err
	}
	return u, nil
}

// Root returns the host's ID of the namespace's root.
func (u *Users) Root() int { return u.IDs[0].HostID }

// New creates a namespace that u owns, so that its root's capabilities count there.
func (u *Users) New(kind Kind) (*Namespace, error) {
	if u == nil {
		return New(kind)
	}
	// A process with several threads cannot enter a user namespace.
	nsenter := exec.Command("nsenter", "--user="+u.Path(), "unshare", "--"+string(kind), "cat")
	n, err := capture(nsenter, func(pid int) (*Namespace, error) { return Of(pid, kind) })
	if err == nil && kind == Network {
		err = n.InNetwork(loopbackUp)
	}
	if err != nil {
		n.Close()
		return nil, fmt.Errorf("create a namespace (%s): %w", kind, err)
	}
	return n, nil
}

// Owns reports whether a namespace belongs to u.
func (u *Users) Owns(n *Namespace) (bool, error) {
	fd, err := unix.IoctlRetInt(int(n.file.Fd()), unix.NS_GET_USERNS)
	if err != nil {
		return false, fmt.Errorf("find the owner of a namespace: %w", err)
	}
	defer func() { _ = unix.Close(fd) }()
	var owner, own unix.Stat_t
	err = errors.Join(unix.Fstat(fd, &owner), unix.Fstat(int(u.file.Fd()), &own))
	return owner.Ino == own.Ino, err
}

// MapMount makes a detached mount idmapped: a file that belongs to ID n on disk belongs to ID n of the namespace.
func (u *Users) MapMount(mount int) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.forMounts == nil {
		// overlayfs works in the upper layer as the host's root. Without an ID for it the overlay is read-only.
		hostRoot := syscall.SysProcIDMap{ContainerID: ReservedID, HostID: 0, Size: 1}
		namespace, err := newUserNamespace(append(slices.Clone(u.IDs), hostRoot), 0)
		if err != nil {
			return err
		}
		u.forMounts = namespace
	}
	attr := unix.MountAttr{Attr_set: unix.MOUNT_ATTR_IDMAP, Userns_fd: uint64(u.forMounts.file.Fd())}
	if err := unix.MountSetattr(mount, "", unix.AT_EMPTY_PATH, &attr); err != nil {
		return fmt.Errorf("create an idmapped mount, which needs Linux 5.19 and ext4, xfs or btrfs: %w", err)
	}
	return nil
}

// Close releases the namespace. No other call may be under way.
func (u *Users) Close() {
	if u != nil {
		u.Namespace.Close()
		u.forMounts.Close()
	}
}

// SetSysctl writes a sysctl such as "kernel.shmmax" of a network or IPC namespace.
func (u *Users) SetSysctl(n *Namespace, name, value string) error {
	return onThread(func() error {
		if err := unix.Setns(int(n.file.Fd()), 0); err != nil {
			return err
		}
		err := writeSysctl(name, value)
		// The sysctls of an IPC namespace belong to the host's root in older kernels, and to its own in newer ones.
		if errors.Is(err, fs.ErrPermission) && setThreadUser(u.Root()) == nil {
			err = writeSysctl(name, value)
		}
		return err
	})
}

// HasSysctl reports whether a network namespace has a sysctl.
func (n *Namespace) HasSysctl(name string) bool {
	return nil == n.InNetwork(func() error {
		_, err := os.Stat(sysctlFile(name))
		return err
	})
}

func sysctlFile(name string) string { return "/proc/sys/" + strings.ReplaceAll(name, ".", "/") }

func writeSysctl(name, value string) error {
	file, err := os.OpenFile(sysctlFile(name), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = file.WriteString(value)
	return errors.Join(err, file.Close())
}

// NewMounts creates a private copy of the host's mount namespace, and runs fill in it on a thread that ends afterwards.
// So fill may also change its working directory and enter other namespaces.
func NewMounts(fill func() error) (*Namespace, error) {
	n := &Namespace{}
	err := onThread(func() (err error) {
		if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
			return fmt.Errorf("create a mount namespace: %w", err)
		}
		if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
			return fmt.Errorf("make mounts private: %w", err)
		}
		unix.Umask(0o022)
		if err := fill(); err != nil {
			return err
		}
		n.file, err = current(mountKind)
		return err
	})
	if err != nil {
		return nil, err
	}
	return n, nil
}

// onThread runs do on a thread that ends with it, so do may change the thread's namespaces and credentials.
func onThread(do func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() == unix.Getpid() { // the main thread never ends; while we hold it, the next try gets another
			defer runtime.UnlockOSThread()
			done <- onThread(do)
			return
		}
		done <- do()
	}()
	return <-done
}

// setThreadUser changes the effective user of the calling thread alone, which keeps its capabilities.
func setThreadUser(uid int) error {
	const noSetuidFixup = 1 << 2 // SECBIT_NO_SETUID_FIXUP
	const unchanged = ^uintptr(0)
	if err := unix.Prctl(unix.PR_SET_SECUREBITS, noSetuidFixup, 0, 0, 0); err != nil {
		return err
	}
	if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, unchanged, uintptr(uid), unchanged); errno != 0 {
		return errno
	}
	return nil
}
