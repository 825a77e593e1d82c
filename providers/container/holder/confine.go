package holder

import (
	"errors"
	"fmt"
	"os"
	"path"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Mount is an entry in the root of a RootlessPlan: the host's file or directory Source, a symbolic link to Link, or
// else a file with Content.
type Mount struct {
	Path                  string
	Source, Link, Content string `json:",omitzero"`
	Writable              bool   `json:",omitzero"`
}

// confine enters a root that has only the mounts and /proc. The calling thread's children get no capabilities.
func confine(root string, mounts []Mount) error {
	const inert = unix.MS_NOSUID | unix.MS_NODEV
	if os.Getpid() != 1 {
		return errors.New("the holder has no namespaces of its own")
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("detach the mounts from the host's: %w", err)
	}
	if err := unix.Mount("tmpfs", root, "tmpfs", inert, "mode=755"); err != nil {
		return fmt.Errorf("mount the root: %w", err)
	}
	for _, m := range mounts {
		if err := m.apply(path.Join(root, m.Path)); err != nil {
			return fmt.Errorf("mount %s: %w", m.Path, err)
		}
	}
	if err := errors.Join(os.Chdir(root), os.Mkdir(path.Join(root, "proc"), 0o755)); err != nil {
		return err
	}
	// Read-only, because the host's root may change kernel settings without any capability.
	if err := unix.Mount("proc", "proc", "proc", inert|unix.MS_NOEXEC|unix.MS_RDONLY, ""); err != nil {
		return fmt.Errorf("mount /proc: %w", err)
	}
	if err := unix.PivotRoot(".", "."); err != nil {
		return fmt.Errorf("change the root: %w", err)
	}
	return errors.Join(
		unix.Unmount(".", unix.MNT_DETACH),
		os.Chdir("/"),
		makeReadOnly("/", 0),
		unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0),
		unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0),
		unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0),
		leaveSession())
}

func (m Mount) apply(target string) error {
	if err := os.MkdirAll(path.Dir(target), 0o755); err != nil {
		return err
	}
	if m.Link != "" {
		return os.Symlink(m.Link, target)
	}
	if m.Source == "" {
		return os.WriteFile(target, []byte(m.Content), 0o644)
	}
	info, err := os.Stat(m.Source)
	if err != nil {
		return err
	}
	if info.IsDir() {
		err = os.Mkdir(target, 0o755)
	} else {
		err = os.WriteFile(target, nil, 0o644)
	}
	if err != nil {
		return err
	}
	if err := unix.Mount(m.Source, target, "", unix.MS_BIND|unix.MS_REC, ""); err != nil || m.Writable {
		return err
	}
	return makeReadOnly(target, unix.AT_RECURSIVE)
}

func makeReadOnly(target string, flags uint) error {
	return unix.MountSetattr(unix.AT_FDCWD, target, flags, &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY})
}

// leaveSession gives up what the namespaces leave of the user's session, where the kernel can: its keyring, and
// abstract Unix sockets such as a display's.
func leaveSession() error {
	_, _ = unix.KeyctlInt(unix.KEYCTL_JOIN_SESSION_KEYRING, 0, 0, 0, 0)
	scope := unix.LandlockRulesetAttr{Scoped: unix.LANDLOCK_SCOPE_ABSTRACT_UNIX_SOCKET}
	rules, _, errno := unix.Syscall(
		unix.SYS_LANDLOCK_CREATE_RULESET, uintptr(unsafe.Pointer(&scope)), unsafe.Sizeof(scope), 0)
	if errno != 0 {
		return nil // it needs Landlock and Linux 6.12
	}
	if _, _, errno := unix.Syscall(unix.SYS_LANDLOCK_RESTRICT_SELF, rules, 0, 0); errno != 0 {
		return fmt.Errorf("restrict abstract sockets: %w", errno)
	}
	return unix.Close(int(rules))
}
