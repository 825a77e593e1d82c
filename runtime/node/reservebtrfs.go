package node

import (
	"errors"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

const (
	// btrfsExtent is the size, in bytes, of the reserve's extents. Btrfs frees an extent only as a whole.
	btrfsExtent = 256 << 10
	// smallExtentsAttribute is an extended attribute of a reserve that was allocated in extents of btrfsExtent.
	smallExtentsAttribute = "user.spinifex.small-extents"
	// BTRFS_IOC_START_SYNC and BTRFS_IOC_WAIT_SYNC of linux/btrfs.h.
	btrfsStartSync = 0x80089418
	btrfsWaitSync  = 0x40089416
)

func isBtrfs(dir string) bool {
	var stat unix.Statfs_t
	return unix.Statfs(dir, &stat) == nil && uint32(stat.Type) == unix.BTRFS_SUPER_MAGIC
}

// hasLargeExtents reports whether 0.3 allocated the reserve on Btrfs, so that no part of it can be released.
func hasLargeExtents(path string) bool {
	if !isBtrfs(path) {
		return false
	}
	_, err := unix.Getxattr(path, smallExtentsAttribute, nil)
	return errors.Is(err, unix.ENODATA)
}

// resizeOnBtrfs resizes the reserve so that a part of it can be released, and is then reported as free.
func resizeOnBtrfs(f *os.File, from, to int64) error {
	if to < from {
		return truncateAndCommit(f, to-to%btrfsExtent)
	}
	fd := int(f.Fd())
	if from == 0 {
		if err := unix.Setxattr(f.Name(), smallExtentsAttribute, nil, 0); err != nil {
			return err
		}
	}
	if err := tryAllocation(filepath.Dir(f.Name()), to-from); err != nil {
		return err
	}
	if err := commitBtrfs(f); err != nil {
		return err
	}
	for start := from; start < to; {
		end := min(start-start%btrfsExtent+btrfsExtent, to)
		if err := unix.Fallocate(fd, 0, start, end-start); err != nil {
			return errors.Join(err, truncateAndCommit(f, from))
		}
		start = end
	}
	return commitBtrfs(f)
}

// tryAllocation allocates size bytes in an unnamed file, and frees them. A quota, which statfs does not show, rejects
// one large allocation at once, whereas small ones would use it up first.
func tryAllocation(dir string, size int64) error {
	fd, err := unix.Open(dir, unix.O_TMPFILE|unix.O_RDWR|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(unix.Fallocate(fd, 0, 0, size), unix.Close(fd))
}

func truncateAndCommit(f *os.File, size int64) error {
	if err := f.Truncate(size); err != nil {
		return err
	}
	return commitBtrfs(f)
}

// commitBtrfs updates the free space that statfs reports. Unlike syncfs, it does not wait for other programs' data.
func commitBtrfs(f *os.File) error {
	if err := unix.IoctlSetInt(int(f.Fd()), btrfsStartSync, 0); err != nil {
		return err
	}
	return unix.IoctlSetInt(int(f.Fd()), btrfsWaitSync, 0)
}
