package runc

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/container/images"
)

// mount mounts a container's root file system, unless it is. A volatile one is never synced, which spares the host a
// sync of its whole disk at the unmount.
func (d *Driver) mount(dir string, image *images.Image, volatile bool) error {
	root := filepath.Join(dir, "rootfs")
	if err := createOverlayDirs(dir); err != nil {
		return err
	}
	if mounted, err := isMount(root); mounted || err != nil {
		return err
	}
	options := overlayOptions(image, dir)
	if volatile {
		options += ",volatile"
	}
	mount := func() error { return unix.Mount("overlay", root, "overlay", unix.MS_NODEV, options) }
	if err := inDir(d.images.LayerDir(), mount); err != nil {
		return fmt.Errorf("mount the root file system: %w", err)
	}
	return nil
}

func createOverlayDirs(dir string) error {
	for _, sub := range []string{"rootfs", "upper", "work"} {
		err := os.Mkdir(filepath.Join(dir, sub), 0o755)
		if err == nil { // whatever the umask: upper's mode is that of the container's root directory
			err = os.Chmod(filepath.Join(dir, sub), 0o755)
		}
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return nil
}

// overlayOptions are for a mount whose working directory has the layers.
func overlayOptions(image *images.Image, dir string) string {
	return "lowerdir=" + lowerDirs(image) + ",upperdir=" + escape(dir) + "/upper,workdir=" + escape(dir) + "/work"
}

func lowerDirs(image *images.Image) string {
	var lower []string
	for _, layer := range slices.Backward(image.Layers) { // the highest comes first
		if !slices.Contains(lower, layer) { // the kernel refuses a directory twice
			lower = append(lower, layer)
		}
	}
	return strings.Join(lower, ":")
}

// escape writes a path as the options of an overlay take it.
func escape(path string) string {
	return strings.NewReplacer(`\`, `\\`, ",", `\,`, ":", `\:`).Replace(path)
}

// isMount says whether a file system is mounted at a directory.
func isMount(dir string) (bool, error) {
	var here, above unix.Stat_t
	if err := unix.Stat(dir, &here); err != nil {
		return false, err
	}
	if err := unix.Stat(filepath.Dir(dir), &above); err != nil {
		return false, err
	}
	return here.Dev != above.Dev, nil
}

// inDir runs do on a thread whose working directory is dir, so that the names of layers are short.
func inDir(dir string, do func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // and no unlock: the thread ends with the goroutine
		err := unix.Unshare(unix.CLONE_FS)
		if err == nil {
			err = unix.Chdir(dir)
		}
		if err == nil {
			err = do()
		}
		done <- err
	}()
	return <-done
}
