package container

import (
	_ "embed"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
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
// already, or is a link, is left alone.
func (g *guest) prepareEngineStorage() error {
	root, err := os.OpenRoot(stagedRoot)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	for _, engine := range []string{"docker", "containerd"} {
		if !isVacant(root, "var/lib/"+engine) {
			continue
		}
		if err := g.makeDiskDirs(nestedDir, nestedDir+"/"+engine); err != nil {
			return err
		}
		g.engines = append(g.engines, engine)
	}
	return nil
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
