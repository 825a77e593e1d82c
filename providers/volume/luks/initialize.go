package luks

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/volume/storagedaemon"
)

// unfinishedMark is an attribute of a file whose initialization has begun. No guest has had such a file.
const unfinishedMark = "user.spinifex.initializing"

// IsMapped reports whether a path is the plaintext of an encrypted disk.
func IsMapped(disk string) bool {
	return strings.HasPrefix(disk, runDir+"/") && filepath.Base(disk) != storagedaemon.PlainName
}

// EncryptedFile returns a path of the file below an open disk.
func EncryptedFile(disk string) string { return filepath.Join(filepath.Dir(disk), fileLink) }

// Initialize calls write if an open disk has never been written to, or if an earlier write did not finish. write must
// sync the disk. The caller must have the disk to itself.
func Initialize(disk string, write func() error) error {
	if isRemote(disk) {
		return initializeRemote(disk, write)
	}
	file, err := os.Open(EncryptedFile(disk))
	if err != nil {
		return err
	}
	defer file.Close()
	fd := int(file.Fd())
	if !isUnfinished(file) {
		written, err := hasData(file)
		if written || err != nil {
			return err
		}
		// On a file system without attributes, a half-written disk counts as somebody's data.
		if err := unix.Fsetxattr(fd, unfinishedMark, []byte("1"), 0); err != nil && !errors.Is(err, unix.ENOTSUP) {
			return fmt.Errorf("mark %s: %w", file.Name(), err)
		}
		if err := file.Sync(); err != nil {
			return err
		}
	}
	if err := write(); err != nil {
		return err
	}
	return markFinished(file)
}

func isUnfinished(file *os.File) bool {
	_, err := unix.Fgetxattr(int(file.Fd()), unfinishedMark, nil)
	return err == nil
}

func markFinished(file *os.File) error {
	err := unix.Fremovexattr(int(file.Fd()), unfinishedMark)
	if err != nil && !errors.Is(err, unix.ENOTSUP) {
		return fmt.Errorf("unmark %s: %w", file.Name(), err)
	}
	return file.Sync()
}

// hasData reports whether anything follows the header. A written sector is never all zeros, whatever its plaintext.
func hasData(file *os.File) (bool, error) {
	buffer := make([]byte, 256<<10)
	for at := int64(HeaderSize); ; at += int64(len(buffer)) {
		next, err := file.Seek(at, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		at = next
		n, err := file.ReadAt(buffer, at)
		if bytes.Count(buffer[:n], []byte{0}) != n {
			return true, nil
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return false, err
		}
	}
}

// discardUnfinished empties a closed file whose initialization was interrupted. Otherwise a virtual machine could
// write to it as a raw disk, and the mark would let Initialize destroy that data later.
func discardUnfinished(path string) error {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	if !isUnfinished(file) {
		return nil
	}
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if err := errors.Join(file.Truncate(HeaderSize), file.Truncate(info.Size()), file.Sync()); err != nil {
		return err
	}
	return markFinished(file)
}
