package ceph

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	minDiskSize = 1 << 30
	// fileReserve is the space that must remain free beside the files.
	fileReserve = 1 << 30
	// headSize is how much of a disk's beginning must be zero for it to count as blank.
	headSize = 1 << 20
	// labelPrefix begins a BlueStore disk. The OSD's UUID follows it.
	labelPrefix = "bluestore block device\n"
)

// checkBlank returns an error unless all disks can be formatted without destroying anything.
func checkBlank(ctx context.Context, specs ...DiskSpec) error {
	claimed := map[uint64]int64{} // bytes, by file system
	seen := map[string]string{}
	for _, spec := range specs {
		var err error
		if spec.FileSize == 0 {
			err = checkDevice(ctx, spec.Path)
		} else {
			err = checkFile(spec, claimed)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", spec.Path, err)
		}
		if target, err := filepath.EvalSymlinks(spec.Path); err == nil {
			if seen[target] != "" {
				return fmt.Errorf("%s and %s are the same device", seen[target], spec.Path)
			}
			seen[target] = spec.Path
		}
	}
	return nil
}

func checkFile(spec DiskSpec, claimed map[uint64]int64) error {
	info, err := os.Stat(spec.Path)
	if err == nil && info.Mode()&fs.ModeDevice != 0 {
		return errors.New("it is a device, which is used whole: leave the size out")
	}
	if _, err := os.Lstat(spec.Path); err == nil {
		return errors.New("it exists: name a file that Spinifex can create")
	}
	var dir unix.Stat_t
	var space unix.Statfs_t
	parent := filepath.Dir(spec.Path)
	if err := unix.Stat(parent, &dir); err != nil {
		return fmt.Errorf("directory %s: %w", parent, err)
	}
	if dir.Mode&unix.S_IFMT != unix.S_IFDIR {
		return fmt.Errorf("%s is not a directory", parent)
	}
	if err := unix.Access(parent, unix.W_OK); err != nil {
		return fmt.Errorf("directory %s: %w", parent, err)
	}
	if err := unix.Statfs(parent, &space); err != nil {
		return err
	}
	if space.Type == unix.TMPFS_MAGIC {
		return fmt.Errorf("%s is in memory: name a file on a disk", parent)
	}
	claimed[dir.Dev] += spec.FileSize
	free := int64(space.Bavail) * space.Bsize
	if need := claimed[dir.Dev] + fileReserve; free < need {
		return fmt.Errorf("%s has %d MiB free, and needs %d MiB", parent, free>>20, need>>20)
	}
	return nil
}

func checkDevice(ctx context.Context, path string) error {
	info, err := os.Stat(path)
	if err != nil || info.Mode().Type() != fs.ModeDevice {
		return errors.New("it is not a block device: for a file, add its size, as in /data/osd:100G")
	}
	// The kernel refuses O_EXCL while the device or one of its partitions is mounted or otherwise claimed.
	device, err := os.OpenFile(path, os.O_RDWR|os.O_EXCL, 0)
	if errors.Is(err, unix.EBUSY) {
		return errors.New("it is mounted or in use")
	}
	if err != nil {
		return err
	}
	defer device.Close()
	if size, err := device.Seek(0, io.SeekEnd); err != nil || size < minDiskSize {
		return errors.New("it is smaller than 1 GiB")
	}
	signatures, err := exec.CommandContext(ctx, "wipefs", "--noheadings", "--output", "TYPE", path).Output()
	if err != nil {
		return fmt.Errorf("list its signatures with wipefs, from the package util-linux: %w", err)
	}
	head, err := readHead(path)
	if err != nil {
		return err
	}
	if len(signatures) > 0 || !isZero(head) {
		return fmt.Errorf("it holds data; to erase it, run: wipefs --all %[1]s && "+
			"dd if=/dev/zero of=%[1]s bs=1M count=1 conv=fsync", path)
	}
	return nil
}

func readHead(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.LimitReader(file, headSize))
}

func isZero(data []byte) bool { return bytes.Count(data, []byte{0}) == len(data) }

// hasLabel reports whether a path holds the OSD with a UUID.
func hasLabel(path, uuid string) bool {
	head, _ := readHead(path) // what cannot be read has no label
	return bytes.HasPrefix(head, []byte(labelPrefix+uuid))
}

// stablePath returns a name of a device that survives a reboot, or path if there is none.
func stablePath(path string) string {
	target, err := filepath.EvalSymlinks(path)
	if err != nil || strings.HasPrefix(path, "/dev/disk/") {
		return path
	}
	links, _ := filepath.Glob("/dev/disk/by-id/*") // the pattern is valid
	for _, link := range links {
		if other, err := filepath.EvalSymlinks(link); err == nil && other == target {
			return link
		}
	}
	return path
}

// linkDisk creates an OSD's directory with the link to its disk.
func linkDisk(dir, path string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return os.Symlink(stablePath(path), filepath.Join(dir, "block"))
}

// allocateFile creates a file whose blocks are reserved, so that a full file system cannot fail its writes.
func allocateFile(path string, size int64) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := unix.Fallocate(int(file.Fd()), 0, 0, size); err != nil {
		return fmt.Errorf("allocate %s: %w", path, err)
	}
	return file.Sync()
}

// releaseDisk removes an OSD's directory. If the disk that it links to still belongs to the OSD, it first deletes the
// file or erases the device's label.
func releaseDisk(dir, uuid string) error {
	path, err := os.Readlink(filepath.Join(dir, "block"))
	if err != nil {
		return os.RemoveAll(dir)
	}
	info, err := os.Stat(path)
	if err != nil {
		return os.RemoveAll(dir) // the disk is gone
	}
	labelled := hasLabel(path, uuid)
	if info.Mode().IsRegular() {
		head, readErr := readHead(path)
		if labelled || readErr == nil && isZero(head) {
			err = os.Remove(path)
		}
	} else if labelled {
		err = eraseHead(path)
	}
	if err != nil {
		return err
	}
	return os.RemoveAll(dir)
}

func eraseHead(path string) error {
	device, err := os.OpenFile(path, os.O_WRONLY|os.O_EXCL|os.O_SYNC, 0)
	if err != nil {
		return err
	}
	_, err = device.Write(make([]byte, headSize))
	return errors.Join(err, device.Close())
}
