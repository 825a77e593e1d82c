package luks

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/volume/storagedaemon"
)

// A remote disk has no file and so no attributes. Its mark of an unfinished initialization is the last sector of the
// header, which LUKS does not use. The disk's own daemon writes it, so a node that has lost the disk cannot.
const (
	markOffset = HeaderSize - sectorSize
	// markName is the file in a remote disk's directory that has the mark's text.
	markName = "mark"
)

// DecryptRemote adds the plaintext of the block node "file" to the configuration of a daemon in a directory below
// Mapper.Dir. id must be unique to the disk, so that a mark does not apply to its copies.
func DecryptRemote(c *storagedaemon.Config, dir, id string, passphrase []byte) error {
	decrypt(c, passphrase)
	c.Backing = "file"
	mark := make([]byte, sectorSize)
	copy(mark, "spinifex: initializing "+id)
	return os.WriteFile(filepath.Join(dir, markName), mark, 0o600)
}

func markPath(disk string) string { return filepath.Join(filepath.Dir(disk), markName) }

func isRemote(disk string) bool {
	_, err := os.Stat(markPath(disk))
	return err == nil
}

// remote is the ciphertext of a remote disk.
type remote struct {
	file *os.File
	mark []byte
}

// withRemote empties a disk whose initialization was interrupted, and then calls do.
func withRemote(disk string, do func(remote) error) error {
	mark, err := os.ReadFile(markPath(disk))
	if err != nil {
		return err
	}
	file, err := os.OpenFile(EncryptedFile(disk), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	r := remote{file: file, mark: mark}
	if err := r.discardUnfinished(); err != nil {
		return fmt.Errorf("check the header of %s: %w", disk, err)
	}
	return do(r)
}

func (r remote) discardUnfinished() error {
	found := make([]byte, sectorSize)
	if _, err := r.file.ReadAt(found, markOffset); err != nil || !bytes.Equal(found, r.mark) {
		return err
	}
	size, err := r.file.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	const punch = unix.FALLOC_FL_PUNCH_HOLE | unix.FALLOC_FL_KEEP_SIZE
	if err := unix.Fallocate(int(r.file.Fd()), punch, HeaderSize, size-HeaderSize); err != nil {
		return err
	}
	if err := r.file.Sync(); err != nil {
		return err
	}
	return r.writeMark(make([]byte, sectorSize))
}

func (r remote) writeMark(sector []byte) error {
	_, err := r.file.WriteAt(sector, markOffset)
	return errors.Join(err, r.file.Sync())
}

// DiscardUnfinishedRemote empties a remote disk whose initialization was interrupted. Call it before the disk's first
// use: a virtual machine could otherwise write to it as a raw disk, and Initialize would destroy that data later.
func DiscardUnfinishedRemote(disk string) error {
	return withRemote(disk, func(remote) error { return nil })
}

func initializeRemote(disk string, write func() error) error {
	return withRemote(disk, func(r remote) error {
		if written, err := hasData(r.file); written || err != nil {
			return err
		}
		if err := r.writeMark(r.mark); err != nil {
			return err
		}
		if err := write(); err != nil {
			return err
		}
		return r.writeMark(make([]byte, sectorSize))
	})
}
