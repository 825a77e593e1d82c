package runc

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/container/images"
	"github.com/mulgadc/spinifex/providers/machine/sandbox"
)

// ProbeUsers returns why the host cannot run containers from dir in a user namespace that starts at hostID. It mounts
// a root file system as their start does. A full or unwritable disk says nothing about that: it is no error,
// but proven is false.
func ProbeUsers(dir string, hostID int) (proven bool, err error) {
	if _, err := exec.LookPath("nsenter"); err != nil {
		return false, errors.New("nsenter is not installed: apt-get install util-linux")
	}
	users, err := sandbox.NewUsers([]syscall.SysProcIDMap{{HostID: hostID, Size: LowIDs}}, hostID)
	if err != nil {
		return false, err
	}
	defer users.Close()
	probe, err := os.MkdirTemp(dir, "probe-")
	if err != nil {
		return false, nil
	}
	defer func() { _ = os.RemoveAll(probe) }()
	if createOverlayDirs(probe) != nil {
		return false, nil
	}
	mounts, err := inStaging(func() error {
		if err := bindMapped(probe, stagedDir, users, false); err != nil {
			return err
		}
		empty := &images.Image{Layers: []string{filepath.Join(stagedDir, "rootfs")}}
		options := overlayOptions(empty, stagedDir) + ",volatile"
		if err := unix.Mount("overlay", stagedRoot, "overlay", unix.MS_NODEV, options); err != nil {
			return fmt.Errorf("mount an overlay of idmapped layers: %w", err)
		}
		return errors.Join(unmount(stagedRoot), unmount(stagedDir))
	})
	mounts.Close()
	if errors.Is(err, unix.ENOSPC) {
		return false, nil
	}
	return err == nil, err
}
