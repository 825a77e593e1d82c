package qemu

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/providers/machine"
	"github.com/mulgadc/spinifex/providers/volume/luks"
)

const (
	// rootName is the root disk's name in QEMU and its serial number.
	rootName = "root"
	// maxSerial is the length of a virtio disk's serial number.
	maxSerial = 20
	// releaseTries is how many pauses QEMU gets to free the disk of a device that is gone.
	releaseTries = 250
)

// serial is a volume's id without its first hyphen, as on EC2, where that fits.
func serial(id string) string {
	if s := strings.Replace(id, "vol-", "vol", 1); len(s) <= maxSerial && s != rootName {
		return s
	}
	return objectName("vol", id)
}

// volumeCall is a call of the helper's add_volume or remove_volume.
func volumeCall(function string, v machine.Volume) []string {
	link, mode := "", "rw"
	if name := path.Base(v.Device); v.Device != "" && !strings.HasPrefix(name, "vd") { // those are the kernel's to give
		link = "/dev/" + name
	}
	if v.ReadOnly {
		mode = "ro"
	}
	return []string{function, serial(v.ID), link, v.MountPoint, mode}
}

// addDisk gives a disk to the guest. QEMU holds the file's lock from then on.
func (q *monitor) addDisk(ctx context.Context, name, serial string, disk *os.File, readOnly bool) error {
	info, err := disk.Stat()
	if err != nil {
		return err
	}
	driver := "file"
	if info.Mode()&fs.ModeDevice != 0 {
		driver = "host_device"
	}
	var set struct {
		ID int `json:"fdset-id"`
	}
	if err := q.exchange(ctx, "add-fd", nil, disk, &set); err != nil {
		return err
	}
	// No format is probed: whatever the guest writes is data.
	err = q.run(ctx, "blockdev-add", object{
		"driver": driver, "node-name": name, "filename": fmt.Sprint("/dev/fdset/", set.ID),
		"read-only": readOnly, "discard": "unmap", "locking": "off",
	})
	if err := errors.Join(err, q.run(ctx, "remove-fd", object{"fdset-id": set.ID})); err != nil {
		return err
	}
	// By default QEMU would pause the guest, unnoticed, when the host's disk is full.
	err = q.run(ctx, "device_add", object{
		"driver": "virtio-blk-pci", "id": name, "drive": name, "serial": serial, "werror": "report",
	})
	if err != nil {
		return errors.Join(err, q.releaseDisk(ctx, name))
	}
	return nil
}

// releaseDisk closes a disk that no device has.
func (q *monitor) releaseDisk(ctx context.Context, name string) error {
	for try := 0; ; try++ {
		if there, err := q.hasNode(ctx, name); err != nil || !there {
			return err
		}
		if err := q.run(ctx, "blockdev-del", object{"node-name": name}); err == nil || try == releaseTries {
			return err
		}
		if err := retry.Sleep(ctx, pollPause); err != nil {
			return err
		}
	}
}

// resizeDisk tells the guest the size that a disk has now.
func (q *monitor) resizeDisk(ctx context.Context, name, path string) error {
	disk, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = disk.Close() }()
	size, err := sizeOf(disk)
	if err != nil {
		return err
	}
	info, err := disk.Stat()
	if err != nil {
		return err
	}
	if luks.IsMapped(path) && info.Mode().IsRegular() {
		// QEMU resizes a file by truncating it, which qemu-storage-daemon's export of an encrypted disk refuses.
		return q.wantDiskSize(ctx, name, size)
	}
	return q.run(ctx, "block_resize", object{"node-name": name, "size": size})
}

// wantDiskSize returns machine.ErrUnsupported if the guest sees a disk with another size.
func (q *monitor) wantDiskSize(ctx context.Context, name string, size int64) error {
	var nodes []struct {
		Name  string `json:"node-name"`
		Image struct {
			Size int64 `json:"virtual-size"`
		} `json:"image"`
	}
	if err := q.exchange(ctx, "query-named-block-nodes", object{"flat": true}, nil, &nodes); err != nil {
		return err
	}
	for _, node := range nodes {
		if node.Name == name && node.Image.Size == size {
			return nil
		}
	}
	return fmt.Errorf("growing an attached encrypted disk without dm-crypt is %w: it grows at the next start",
		machine.ErrUnsupported)
}

// addVolume gives a volume to the guest. One that is to be mounted gets a file system of its size first.
func (m *vm) addVolume(ctx context.Context, q *monitor, v machine.Volume) error {
	if v.MountPoint != "" && !m.Direct {
		return fmt.Errorf("volume %s: mount points in a guest with its own boot loader: %w", v.ID, machine.ErrUnsupported)
	}
	flag := os.O_RDWR
	if v.ReadOnly {
		flag = os.O_RDONLY
	}
	disk, err := openLocked(v.Path, flag)
	if err != nil {
		return fmt.Errorf("volume %s: %w", v.ID, err)
	}
	defer func() { _ = disk.Close() }()
	if v.MountPoint != "" && !v.ReadOnly {
		if err := m.prepareDisk(ctx, disk, machine.Image{}); err != nil {
			return fmt.Errorf("volume %s: %w", v.ID, err)
		}
	}
	return q.addDisk(ctx, objectName("vol", v.ID), serial(v.ID), disk, v.ReadOnly)
}

// AttachVolume implements machine.Driver. The volume is mounted only if it has a MountPoint.
func (d *Driver) AttachVolume(ctx context.Context, id string, v machine.Volume) error {
	return d.control(ctx, id, func(m *vm, q *monitor) error {
		if v.Path == m.RootDisk {
			return q.resizeDisk(ctx, rootName, v.Path)
		}
		others := slices.DeleteFunc(slices.Clone(m.Volumes), func(o machine.Volume) bool { return o == v })
		if err := v.Check(others); err != nil {
			return err
		}
		name := objectName("vol", v.ID)
		there, err := q.hasDevice(ctx, name)
		switch {
		case err != nil:
		case !there:
			if err = q.releaseDisk(ctx, name); err == nil { // what an interrupted call has left
				err = m.addVolume(ctx, q, v)
			}
		case !v.ReadOnly:
			err = q.resizeDisk(ctx, name, v.Path)
		}
		if err != nil || there && slices.Contains(m.Volumes, v) {
			return err
		}
		if v.MountPoint == "" {
			_ = m.ask(ctx, courtesyTimeout, volumeCall("add_volume", v)...) // only its link is at stake
		} else if err := m.ask(ctx, helperTimeout, volumeCall("add_volume", v)...); err != nil {
			return errors.Join(fmt.Errorf("mount volume %s: %w", v.ID, err), q.removeVolume(ctx, v.ID))
		}
		m.Volumes = append(others, v)
		return m.save()
	})
}

// DetachVolume implements machine.Driver.
func (d *Driver) DetachVolume(ctx context.Context, id, volumeID string, force bool) error {
	return d.control(ctx, id, func(m *vm, q *monitor) error {
		if i := slices.IndexFunc(m.Volumes, func(v machine.Volume) bool { return v.ID == volumeID }); i >= 0 {
			if err := m.ask(ctx, courtesyTimeout, volumeCall("remove_volume", m.Volumes[i])...); err != nil && !force {
				return fmt.Errorf("volume %s %w: %w", volumeID, machine.ErrBusy, err)
			}
			m.Volumes = slices.Delete(m.Volumes, i, i+1)
		}
		if err := q.removeVolume(ctx, volumeID); err != nil { // also one whose attachment was interrupted
			return err
		}
		return m.save()
	})
}

func (q *monitor) removeVolume(ctx context.Context, id string) error {
	name := objectName("vol", id)
	gone, err := q.unplug(ctx, name)
	if err != nil {
		return err
	}
	if !gone {
		return fmt.Errorf("volume %s %w: the guest has not released the device", id, machine.ErrBusy)
	}
	return q.releaseDisk(ctx, name)
}
