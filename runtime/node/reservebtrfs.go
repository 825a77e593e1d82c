package node

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

const (
	// btrfsExtent is the size, in bytes, of the reserve's extents. Btrfs frees an extent only as a whole.
	btrfsExtent = 256 << 10
	// BTRFS_IOC_START_SYNC and BTRFS_IOC_WAIT_SYNC of linux/btrfs.h.
	btrfsStartSync = 0x80089418
	btrfsWaitSync  = 0x40089416
)

func isBtrfs(dir string) bool {
	var stat unix.Statfs_t
	return unix.Statfs(dir, &stat) == nil && uint32(stat.Type) == unix.BTRFS_SUPER_MAGIC
}

// resizeOnBtrfs resizes the reserve so that a part of it can be released, and is then reported as free.
func resizeOnBtrfs(f *os.File, from, to int64) error {
	fd := int(f.Fd())
	if to < from {
		if err := f.Truncate(to); err != nil {
			return err
		}
		// The space is free only after a commit. Unlike syncfs, this one does not wait for other programs' data.
		if err := unix.IoctlSetInt(fd, btrfsStartSync, 0); err != nil {
			return err
		}
		return unix.IoctlSetInt(fd, btrfsWaitSync, 0)
	}
	for offset := from; offset < to; offset += btrfsExtent {
		if err := unix.Fallocate(fd, 0, offset, min(btrfsExtent, to-offset)); err != nil {
			return errors.Join(err, f.Truncate(from))
		}
	}
	return nil
}

// reallocateOnBtrfs replaces the extents of an existing reserve, because 0.3 allocated them as large as possible.
func (r *reserve) reallocateOnBtrfs(held int64) error {
	if held == 0 || !isBtrfs(r.dir) {
		return nil
	}
	if err := r.resize(held, 0); err != nil {
		return err
	}
	return r.resize(0, held)
}
