package container

import (
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/machine"
)

// locate returns an O_PATH descriptor of a file in the guest. No link leads it out of the guest's root.
func (g *guest) locate(name string) (int, error) {
	root, err := g.openProc("root")
	if err != nil {
		return 0, err
	}
	defer func() { _ = root.Close() }()
	fd, err := unix.Openat2(int(root.Fd()), name, &unix.OpenHow{
		Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_IN_ROOT | unix.RESOLVE_NO_MAGICLINKS,
	})
	if err != nil {
		return 0, fmt.Errorf("open %.200q: %w", name, err)
	}
	return fd, nil
}

// openChecked opens a file that a user of the guest owns, if accept agrees. The guest controls the path, and this
// process is the host's root: unchecked, a link could make it open a device or one of the kernel's settings.
func (g *guest) openChecked(name string, flags int, accept func(*unix.Stat_t) bool) (*os.File, error) {
	fd, err := g.locate(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = unix.Close(fd) }()
	var stat unix.Stat_t
	if err := unix.Fstat(fd, &stat); err != nil {
		return nil, err
	}
	if owner := int(stat.Uid) - g.HostID; owner < 0 || owner >= machine.IDs || !accept(&stat) {
		return nil, fmt.Errorf("%s in the guest is empty or has an unexpected type or owner", name)
	}
	return os.OpenFile(fmt.Sprintf("/proc/self/fd/%d", fd), flags|unix.O_NONBLOCK|unix.O_NOCTTY, 0)
}

// readFile returns the first 64 KiB of a regular file of the guest.
func (g *guest) readFile(name string) ([]byte, error) {
	f, err := g.openChecked(name, os.O_RDONLY, func(stat *unix.Stat_t) bool {
		return stat.Mode&unix.S_IFMT == unix.S_IFREG && stat.Size > 0 // files of /proc have no size
	})
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return io.ReadAll(io.LimitReader(f, 64<<10))
}
