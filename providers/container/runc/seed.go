package runc

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/container"
)

// SeedVolumes copies an image's files into those of the volumes that are empty, before any container of it runs.
func (d *Driver) SeedVolumes(imageKey string, volumes []container.Mount) error {
	image, err := d.images.Get(imageKey)
	if err != nil {
		return err
	}
	mounts, err := inStaging(func() error {
		if err := unix.Chdir(d.images.LayerDir()); err != nil {
			return err
		}
		// Without an upper layer an overlay needs two lower ones. The mount point is empty.
		options := "lowerdir=" + lowerDirs(image) + ":" + stagedRoot
		if err := unix.Mount("overlay", stagedRoot, "overlay", unix.MS_NODEV|unix.MS_RDONLY, options); err != nil {
			return fmt.Errorf("mount the image: %w", err)
		}
		for _, v := range volumes {
			if err := seedVolume(stagedRoot, v); err != nil {
				return fmt.Errorf("copy the image's %s into its volume: %w", v.Target, err)
			}
		}
		return nil
	})
	mounts.Close()
	return err
}

// seedVolume copies what the image has at a volume's target into the volume, if that is empty. Containers control the
// links on both sides, so every path goes through an os.Root.
func seedVolume(rootfs string, v container.Mount) error {
	if empty, err := isEmpty(v.Source); !empty {
		return err
	}
	image, err := os.OpenRoot(rootfs)
	if err != nil {
		return err
	}
	defer func() { _ = image.Close() }()
	target := path.Clean(v.Target)[1:]
	if info, err := image.Stat(target); err != nil || !info.IsDir() {
		return nil
	}
	volume, err := os.OpenRoot(v.Source)
	if err != nil {
		return err
	}
	defer func() { _ = volume.Close() }()
	err = fs.WalkDir(image.FS(), target, func(name string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return copyEntry(image, volume, name, "."+name[len(target):], e)
	})
	if errors.Is(err, fs.ErrExist) { // another container fills it
		return nil
	}
	return err
}

func isEmpty(dir string) (bool, error) {
	f, err := os.Open(dir)
	if err != nil {
		return false, err
	}
	defer func() { _ = f.Close() }()
	if _, err = f.Readdirnames(1); errors.Is(err, io.EOF) {
		return true, nil
	}
	return false, err
}

func copyEntry(image, volume *os.Root, from, to string, e fs.DirEntry) error {
	info, err := e.Info()
	switch {
	case err != nil:
	case e.IsDir():
		err = volume.MkdirAll(to, 0o700)
	case e.Type().IsRegular():
		err = copyFile(image, volume, from, to)
	case e.Type() == fs.ModeSymlink:
		link, err := image.Readlink(from)
		if err != nil {
			return err
		}
		if err := volume.Symlink(link, to); err != nil {
			return err
		}
		owner := info.Sys().(*syscall.Stat_t)
		return volume.Lchown(to, int(owner.Uid), int(owner.Gid))
	default:
		return nil
	}
	if err != nil {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t)
	return errors.Join(volume.Lchown(to, int(owner.Uid), int(owner.Gid)), volume.Chmod(to, info.Mode()))
}

func copyFile(image, volume *os.Root, from, to string) error {
	in, err := image.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	out, err := volume.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}
