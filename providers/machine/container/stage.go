package container

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/machine"
	"github.com/mulgadc/spinifex/providers/machine/loopfs"
)

// Where a guest's file systems are put together, each time in a new mount namespace. It is not in the data directory
// because runc needs a path that the guest's root can traverse. On the host it stays empty.
const (
	staging      = "/run/spinifex-machines"
	stagedRoot   = staging + "/rootfs"
	stagedImage  = staging + "/image"
	stagedDisk   = staging + "/disk"
	stagedHelper = staging + "/helper"
	upperDir     = stagedDisk + "/upper"
	nestedDir    = stagedDisk + "/nested"
	workDir      = stagedDisk + "/work"
)

// overlayOptions tie the upper layer to no inode of the image, which differs from host to host.
const overlayOptions = "index=off,metacopy=off,xino=off"

func stagedVolume(v machine.Volume) string { return staging + "/volume-" + v.ID }

func stagedPrograms(target string) string { return staging + "/programs-" + url.PathEscape(target) }

func stagedFile(i int) string { return fmt.Sprintf("%s/file-%d", staging, i) }

// mounts are file systems by their places in the staging directory.
type mounts map[string]*loopfs.Mount

func (ms mounts) close() {
	for _, m := range ms {
		if m != nil {
			m.Close()
		}
	}
}

// staged runs do on a thread in a new mount namespace that has the mounts in place.
func (ms mounts) staged(do func() error) error {
	return onThread(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
			return fmt.Errorf("create a mount namespace: %w", err)
		}
		unix.Umask(0o022)
		if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
			return fmt.Errorf("make mounts private: %w", err)
		}
		if err := os.MkdirAll(stagedRoot, 0o755); err != nil {
			return err
		}
		options := fmt.Sprintf("mode=755,size=%d", 2*machine.MaxFileBytes)
		if err := unix.Mount("tmpfs", staging, "tmpfs", unix.MS_NODEV, options); err != nil {
			return fmt.Errorf("mount %s: %w", staging, err)
		}
		for dir, m := range ms {
			if err := errors.Join(os.Mkdir(dir, 0o755), m.MoveTo(dir)); err != nil {
				return err
			}
		}
		if err := os.Mkdir(stagedRoot, 0o755); err != nil {
			return err
		}
		return do()
	})
}

// stage returns the namespaces that runc starts from: the guest's user and network namespaces, and a mount namespace
// with the root file system, the volumes and the files.
func (g *guest) stage(ctx context.Context, helpers string) (spaces *holder, err error) {
	ms := mounts{}
	defer ms.close()
	if err := g.openMounts(ctx, ms); err != nil {
		return nil, err
	}
	if g.boot.Helper != "" { // not idmapped: no user of the guest owns it
		dir, err := helperDir(ctx, helpers)
		if err == nil {
			ms[stagedHelper], err = loopfs.Bind(dir)
		}
		if err != nil {
			return nil, fmt.Errorf("provide the helper: %w", err)
		}
	}
	for target, dir := range g.boot.Programs {
		if ms[stagedPrograms(target)], err = loopfs.Bind(dir); err != nil {
			return nil, fmt.Errorf("provide programs: %w", err)
		}
	}
	if g.isInstance() {
		if err := makeReadableDir(g.disksDir()); err != nil {
			return nil, err
		}
		if ms[stagedDisks], err = loopfs.Bind(g.disksDir()); err != nil {
			return nil, err
		}
	}
	err = ms.staged(func() (err error) {
		if err := errors.Join(g.mountRoot(), g.writeFiles()); err != nil {
			return err
		}
		if g.isInstance() {
			_, err := g.describeDisks(stagedRoot)
			if err := errors.Join(err, g.prepareEngineStorage()); err != nil {
				return err
			}
		}
		// The kernel also counts a guest's inotify instances and processes against the user who created its namespace.
		// As root, a few guests would use up those of the host.
		if err := setThreadUser(g.HostID); err != nil {
			return fmt.Errorf("switch to user %d: %w", g.HostID, err)
		}
		spaces, err = hold(unix.CLONE_NEWNET, g.ids())
		return err
	})
	return spaces, err
}

func (g *guest) openMounts(ctx context.Context, ms mounts) (err error) {
	if err := g.sizeRootDisk(); err != nil {
		return err
	}
	if ms[stagedImage], err = loopfs.Bind(g.Image.Root); err != nil {
		return err
	}
	if ms[stagedDisk], err = loopfs.Open(ctx, g.rootDisk(), false); err != nil {
		return err
	}
	for _, v := range g.boot.Volumes {
		if ms[stagedVolume(v)], err = loopfs.Open(ctx, v.Path, v.ReadOnly); err != nil {
			return fmt.Errorf("volume %s: %w", v.ID, err)
		}
	}
	ids, err := g.mountIDs()
	if err != nil {
		return err
	}
	defer func() { _ = ids.Close() }()
	for _, m := range ms {
		if err := m.MapIDs(ids); err != nil {
			return err
		}
	}
	return nil
}

func (g *guest) rootDisk() string { return cmp.Or(g.boot.RootDisk, filepath.Join(g.dir, "root.img")) }

// sizeRootDisk creates or grows the machine's own root disk.
func (g *guest) sizeRootDisk() error {
	if g.boot.RootDisk != "" {
		return nil
	}
	size := max(g.RootSize, g.boot.RootSize)
	if size == 0 {
		return errors.New("it has no root disk: expected a RootSize or a RootDisk")
	}
	f, err := os.OpenFile(g.rootDisk(), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil && info.Size() < size {
		err = f.Truncate(size)
	}
	return errors.Join(err, f.Close())
}

// wantLayer refuses anything but a directory. A root disk may have been some guest's data volume, and a link on it
// would lead to the host's files.
func wantLayer(dir string) error {
	info, err := os.Lstat(dir)
	if err == nil && !info.IsDir() {
		return fmt.Errorf("/%s on the root disk is not a directory", filepath.Base(dir))
	}
	return err
}

// makeDiskDirs creates directories of the root disk, in order.
func (g *guest) makeDiskDirs(dirs ...string) error {
	for _, dir := range dirs {
		if err := os.Mkdir(dir, 0o755); err != nil && !os.IsExist(err) {
			return err
		}
		if err := errors.Join(wantLayer(dir), os.Lchown(dir, g.HostID, g.HostID)); err != nil {
			return err
		}
	}
	return nil
}

func (g *guest) mountRoot() error {
	dirs := []string{upperDir, workDir}
	if g.boot.Nested != "" {
		dirs = append(dirs, nestedDir)
	}
	if err := g.makeDiskDirs(dirs...); err != nil {
		return err
	}
	lower := stagedImage
	if g.isInstance() {
		if err := g.writeCompat(); err != nil {
			return fmt.Errorf("provide the disk commands: %w", err)
		}
		lower += ":" + stagedCompat
	}
	// redirect_dir lets the guest rename directories of the image.
	options := overlayOptions + ",redirect_dir=on,lowerdir=" + lower + ",upperdir=" + upperDir + ",workdir=" + workDir
	if err := unix.Mount("overlay", stagedRoot, "overlay", unix.MS_NODEV, options); err != nil {
		return fmt.Errorf("mount the root file system, which needs Linux 5.19: %w", err)
	}
	return nil
}

// writeFiles keeps Boot.Files in memory, so that secrets reach no disk and no snapshot.
func (g *guest) writeFiles() error {
	for i, f := range g.boot.Files {
		path := stagedFile(i)
		err := errors.Join(os.WriteFile(path, f.Content, 0o600), os.Chown(path, g.HostID+f.UID, g.HostID+f.GID),
			os.Chmod(path, cmp.Or(f.Mode, 0o644)))
		if err != nil {
			return fmt.Errorf("file %s: %w", f.Path, err)
		}
	}
	return nil
}
