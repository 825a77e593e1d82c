package images

import (
	"errors"
	"io/fs"
	"path/filepath"
	"syscall"
)

// ErrTooLarge means that an image exceeds Request.MaxBytes.
var ErrTooLarge = errors.New("the unpacked image is too large")

// blockBytes is the least that a file or a directory counts.
const blockBytes = 4096

// budget is the disk space that is left for an image. A nil budget has no limit.
type budget struct{ left int64 }

// charge counts one file or directory.
func (b *budget) charge(size int64) error {
	if b == nil {
		return nil
	}
	size = max(size, blockBytes)
	if size > b.left {
		return ErrTooLarge
	}
	b.left -= size
	return nil
}

// chargeTree counts a layer that is already unpacked.
func (b *budget) chargeTree(dir string) error {
	if b == nil {
		return nil
	}
	counted := map[uint64]bool{}
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == dir {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		inode := info.Sys().(*syscall.Stat_t).Ino
		if !info.Mode().IsRegular() || counted[inode] { // a hard link has no content of its own
			return b.charge(0)
		}
		counted[inode] = true
		return b.charge(info.Size())
	})
}
