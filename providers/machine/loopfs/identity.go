package loopfs

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"regexp"
)

var plainLabel = regexp.MustCompile(`^\w[\w.-]*$`)

// Identity is what blkid would say of a disk.
type Identity struct {
	Kind string
	UUID string
	// Label is empty unless it is usable as a file name.
	Label string
	// Size is that of the disk in bytes.
	Size int64
}

// Identify reads the superblock of a disk.
func Identify(path string) (Identity, error) {
	disk, err := os.Open(path)
	if err != nil {
		return Identity{}, err
	}
	defer func() { _ = disk.Close() }()
	id := Identity{Kind: Kind(disk)}
	layout, known := map[string]struct{ uuid, label, labelSize int64 }{
		ext4: {0x468, 0x478, 16}, xfs: {32, 108, 12}, "btrfs": {0x10020, 0x1012b, 255},
	}[id.Kind]
	if !known {
		return Identity{}, fmt.Errorf("disk %s: %w", path, errNoFileSystem)
	}
	uuid, label := make([]byte, 16), make([]byte, layout.labelSize)
	if _, err := disk.ReadAt(uuid, layout.uuid); err != nil {
		return Identity{}, err
	}
	if _, err := disk.ReadAt(label, layout.label); err != nil {
		return Identity{}, err
	}
	id.UUID = fmt.Sprintf("%x-%x-%x-%x-%x", uuid[:4], uuid[4:6], uuid[6:8], uuid[8:10], uuid[10:])
	if label, _, _ = bytes.Cut(label, []byte{0}); plainLabel.Match(label) {
		id.Label = string(label)
	}
	id.Size, err = disk.Seek(0, io.SeekEnd)
	return id, err
}
