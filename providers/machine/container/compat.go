package container

import (
	_ "embed"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// stagedCompat is the lowest layer of an instance's root file system. Its files thus work with any image, come with
// the agent's version, never replace a file of the image, and are in no snapshot.
const stagedCompat = staging + "/compat"

var (
	//go:embed compat/disks.sh
	disksScript string
	//go:embed compat/spinifex-volumes.service
	volumesUnit string
	//go:embed compat/login.sh
	loginScript string
)

// isInstance reports whether the guest boots its image's own init, as opposed to the one command of an appliance.
func (g *guest) isInstance() bool { return len(g.boot.Command) == 0 }

// writeCompat creates stagedCompat.
func (g *guest) writeCompat() error {
	const (
		script = "/usr/local/sbin/spinifex-mount-volumes"
		units  = "usr/lib/systemd/system/"
		unit   = "spinifex-volumes.service"
	)
	t := tree{
		script[1:]:                              {text: disksScript, executable: true},
		units + unit:                            {text: volumesUnit},
		units + "local-fs.target.wants/" + unit: {link: "../" + unit},
		"etc/profile.d/spinifex-instance.sh":    {text: loginScript},
		// mount cannot probe a device that it cannot open, and tries these types.
		"etc/filesystems": {text: "ext4\n*\n"},
	}
	for _, kind := range strings.Fields("ext2 ext3 ext4 xfs btrfs") {
		t["usr/local/sbin/mkfs."+kind] = entry{link: script}
		t["usr/sbin/mount."+kind] = entry{link: script}
		t["sbin/mount."+kind] = entry{link: script} // hidden where /sbin is a link
	}
	for _, name := range strings.Fields("sbin/mkfs sbin/mke2fs sbin/blkid bin/lsblk bin/umount") {
		t["usr/local/"+name] = entry{link: script}
	}
	if err := t.write(stagedCompat); err != nil {
		return err
	}
	return filepath.WalkDir(stagedCompat, func(path string, _ fs.DirEntry, err error) error {
		return errors.Join(err, os.Lchown(path, g.HostID, g.HostID))
	})
}

// prepareEngineStorage finds the directories of container engines that the root disk should back directly, and creates
// them there: an overlay, such as the root file system, cannot hold the layers of another. A directory that has files
// already, is a link, or is mounted by the guest's fstab is left alone. So is one for which the disk has no room.
func (g *guest) prepareEngineStorage() error {
	root, err := os.OpenRoot(stagedRoot)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	fstab := fstabTargets(root)
	for _, engine := range []string{"docker", "containerd"} {
		dir := "var/lib/" + engine
		// systemd skips an entry of fstab whose target is a mount point already.
		if fstab["/var"] || fstab["/var/lib"] || fstab["/"+dir] || !isVacant(root, dir) {
			continue
		}
		err := g.makeDiskDirs(nestedDir, nestedDir+"/"+engine)
		if errors.Is(err, syscall.ENOSPC) {
			continue
		}
		if err != nil {
			return err
		}
		// runc would create the mount point too, but would fail the start if it cannot.
		if g.makeGuestDirs(root, "var", "var/lib", dir) == nil {
			g.engines = append(g.engines, engine)
		}
	}
	return nil
}

// makeGuestDirs creates the missing ones of some directories, in order, for the guest's root.
func (g *guest) makeGuestDirs(root *os.Root, dirs ...string) error {
	for _, dir := range dirs {
		err := root.Mkdir(dir, 0o755)
		if err == nil {
			err = root.Lchown(dir, g.HostID, g.HostID)
		}
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return nil
}

// fstabTargets returns the mount points in the first MiB of the guest's /etc/fstab, if that is a regular file.
func fstabTargets(root *os.Root) map[string]bool {
	const name = "etc/fstab"
	if info, err := root.Stat(name); err != nil || !info.Mode().IsRegular() { // no guest runs that could replace it
		return nil
	}
	file, err := root.Open(name)
	if err != nil {
		return nil
	}
	defer func() { _ = file.Close() }()
	text, _ := io.ReadAll(io.LimitReader(file, 1<<20))
	targets := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) >= 2 && !strings.HasPrefix(fields[0], "#") {
			targets[filepath.Clean(fields[1])] = true
		}
	}
	return targets
}

// isVacant reports whether a path is missing or an empty directory.
func isVacant(root *os.Root, path string) bool {
	info, err := root.Lstat(path)
	if err != nil || !info.IsDir() {
		return errors.Is(err, fs.ErrNotExist)
	}
	dir, err := root.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = dir.Close() }()
	_, err = dir.Readdirnames(1)
	return errors.Is(err, io.EOF)
}
