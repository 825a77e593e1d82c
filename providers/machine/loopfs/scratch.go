package loopfs

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// maxTemplates bounds the sizes whose empty file systems are kept in memory, about 100 KiB each.
const maxTemplates = 16

// Scratch creates disks that vanish with their last user. Formatting takes longer than a container's start, so it
// copies an empty file system. The zero value is ready for concurrent use.
type Scratch struct {
	mu        sync.Mutex
	templates map[int64][]extent
}

// extent is a part of a disk that is not zero.
type extent struct {
	offset int64
	data   []byte
}

// Create returns a loop device with an empty ext4 file system without a journal. Its file is sparse, and has no name
// in dir.
func (s *Scratch) Create(dir string, size int64) (*os.File, error) {
	template, err := s.template(size)
	if err != nil {
		return nil, err
	}
	disk, err := os.OpenFile(dir, os.O_RDWR|unix.O_TMPFILE, 0o600)
	if err != nil {
		return nil, err
	}
	defer func() { _ = disk.Close() }()
	if err := disk.Truncate(size); err != nil {
		return nil, err
	}
	for _, part := range template {
		if _, err := disk.WriteAt(part.data, part.offset); err != nil {
			return nil, err
		}
	}
	// Direct I/O would make the mount wait for the host's disk.
	return attachWith(disk, 0, unix.LO_FLAGS_AUTOCLEAR)
}

func (s *Scratch) template(size int64) ([]extent, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if template, found := s.templates[size]; found {
		return template, nil
	}
	template, err := formatInMemory(size)
	if err != nil {
		return nil, fmt.Errorf("format a scratch disk: %w", err)
	}
	if s.templates == nil || len(s.templates) >= maxTemplates {
		s.templates = map[int64][]extent{}
	}
	s.templates[size] = template
	return template, nil
}

func formatInMemory(size int64) ([]extent, error) {
	fd, err := unix.MemfdCreate("scratch", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	disk := os.NewFile(uintptr(fd), "/proc/self/fd/3") // where run passes it
	defer func() { _ = disk.Close() }()
	if err := disk.Truncate(size); err != nil {
		return nil, err
	}
	err = run(disk, "mkfs.ext4", "-q", "-F", "-b", "4096", "-m", "0", "-i", "16384",
		"-O", "^has_journal,^resize_inode,sparse_super2", "-E", "lazy_itable_init=1,num_backup_sb=0,root_owner=0:0")
	if err != nil {
		return nil, err
	}
	return readExtents(disk)
}

func readExtents(disk *os.File) (extents []extent, _ error) {
	block := make([]byte, 4096)
	for at := int64(0); ; at += int64(len(block)) {
		var err error
		if at, err = disk.Seek(at, unix.SEEK_DATA); errors.Is(err, unix.ENXIO) {
			return extents, nil
		} else if err != nil {
			return nil, err
		}
		n, err := disk.ReadAt(block, at)
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		if bytes.Count(block[:n], []byte{0}) != n {
			extents = append(extents, extent{at, bytes.Clone(block[:n])})
		}
	}
}
