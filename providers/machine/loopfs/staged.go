package loopfs

import (
	"bytes"
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

const (
	// headSize is the first block of a disk, which has the superblock.
	headSize = 4096
	// formattingHead is in the first block while formatStaged writes the others.
	formattingHead = "spinifex: this disk is being formatted\n"
)

// formatStaged formats a blank disk that cannot have attributes, such as a replicated one. It builds the file system in
// memory and copies the first block last, so that a disk whose formatting was interrupted is recognized.
func formatStaged(disk *os.File) error {
	size, err := disk.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	if err := blankForStaging(disk, size); err != nil {
		return err
	}
	fd, err := unix.MemfdCreate("ext4", unix.MFD_CLOEXEC)
	if err != nil {
		return err
	}
	staged := os.NewFile(uintptr(fd), "/proc/self/fd/3") // where mkfs finds it
	defer func() { _ = staged.Close() }()
	if err := staged.Truncate(size); err != nil {
		return err
	}
	if err := makeExt4(staged, ""); err != nil {
		return err
	}
	head := make([]byte, headSize)
	if _, err := staged.ReadAt(head, 0); err != nil {
		return err
	}
	if err := writeHead(disk, []byte(formattingHead)); err != nil {
		return err
	}
	if err := errors.Join(copyData(disk, staged, headSize), disk.Sync()); err != nil {
		return err
	}
	return writeHead(disk, head)
}

// blankForStaging erases what an interrupted formatStaged has left, and refuses any other data.
func blankForStaging(disk *os.File, size int64) error {
	head := make([]byte, len(formattingHead))
	if _, err := disk.ReadAt(head, 0); err != nil {
		return err
	}
	if !bytes.Equal(head, []byte(formattingHead)) {
		return wantBlank(disk)
	}
	const punch = unix.FALLOC_FL_PUNCH_HOLE | unix.FALLOC_FL_KEEP_SIZE
	return unix.Fallocate(int(disk.Fd()), punch, headSize, size-headSize)
}

func writeHead(disk *os.File, head []byte) error {
	_, err := disk.WriteAt(head, 0)
	return errors.Join(err, disk.Sync())
}

// copyData copies everything but holes, from an offset on.
func copyData(to, from *os.File, at int64) error {
	buffer := make([]byte, 1<<20)
	for {
		start, err := from.Seek(at, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			return nil
		}
		if err != nil {
			return err
		}
		if at, err = from.Seek(start, unix.SEEK_HOLE); err != nil {
			return err
		}
		extent := io.NewSectionReader(from, start, at-start)
		if _, err := io.CopyBuffer(io.NewOffsetWriter(to, start), extent, buffer); err != nil {
			return err
		}
	}
}
