package image

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// linkLower turns a directory of an unmounted overlay's upper layer into what the overlay showed there. The files of
// the lower layer become hard links. It follows no symbolic link.
func linkLower(upper, lower string) error {
	entries, err := os.ReadDir(lower)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		from, to := filepath.Join(lower, entry.Name()), filepath.Join(upper, entry.Name())
		above, err := os.Lstat(to)
		switch missing := errors.Is(err, fs.ErrNotExist); {
		case missing && entry.IsDir():
			err = linkDir(to, from)
		case missing:
			err = os.Link(from, to)
		case err != nil:
		case isWhiteout(above):
			err = os.Remove(to)
		case above.IsDir() && entry.IsDir() && !isOpaque(to):
			err = linkLower(to, from)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// linkDir creates a directory like one of the lower layer, with links to its files.
func linkDir(upper, lower string) error {
	info, err := os.Lstat(lower)
	if err != nil {
		return err
	}
	if err := os.Mkdir(upper, 0o700); err != nil {
		return err
	}
	if err := linkLower(upper, lower); err != nil {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t)
	return errors.Join(os.Chown(upper, int(owner.Uid), int(owner.Gid)), os.Chmod(upper, info.Mode()))
}

// isWhiteout reports whether an entry marks a deleted file.
func isWhiteout(info fs.FileInfo) bool {
	return info.Mode()&fs.ModeCharDevice != 0 && info.Sys().(*syscall.Stat_t).Rdev == 0
}

// isOpaque reports whether a directory hides the lower layer's directory of the same name.
func isOpaque(dir string) bool {
	value := make([]byte, 1)
	n, err := unix.Lgetxattr(dir, "trusted.overlay.opaque", value)
	return err == nil && n == 1 && value[0] == 'y'
}
