package runc

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/container"
	"github.com/mulgadc/spinifex/providers/container/images"
	"github.com/mulgadc/spinifex/providers/container/shim"
	"github.com/mulgadc/spinifex/providers/machine/sandbox"
)

// The file systems of a container in a user namespace are put together here, each time in a new mount namespace. It is
// not in the data directory because runc needs a path that the container's root can traverse. On the host it is empty.
const (
	staging      = "/run/spinifex-tasks"
	stagedRoot   = staging + "/rootfs"
	stagedLayers = staging + "/layers"
	stagedDir    = staging + "/container"
	stagedSysfs  = staging + "/sys"
)

// inStaging runs fill in a new mount namespace with an empty staging directory.
func inStaging(fill func() error) (*sandbox.Namespace, error) {
	return sandbox.NewMounts(func() error {
		if err := os.MkdirAll(stagedRoot, 0o755); err != nil {
			return err
		}
		if err := unix.Mount("tmpfs", staging, "tmpfs", unix.MS_NODEV, "mode=755,size=1m"); err != nil {
			return fmt.Errorf("mount %s: %w", staging, err)
		}
		if err := os.Mkdir(stagedRoot, 0o755); err != nil {
			return err
		}
		return fill()
	})
}

// stage writes the bundle of a container in a user namespace, and changes config to run runc among its mounts. The
// caller closes the result after the start.
func (d *Driver) stage(id string, m *Membership, config *shim.Config) (*sandbox.Namespace, error) {
	nsenter, err := exec.LookPath("nsenter")
	if err != nil {
		return nil, errors.New("nsenter is not installed: apt-get install util-linux")
	}
	if err := createLogPipes(d.Dir(id), m.Users.Root()); err != nil {
		return nil, err
	}
	mounts, err := inStaging(func() error { return d.writeBundle(id, m) })
	if err != nil {
		return nil, err
	}
	enter := []string{nsenter, "--mount=" + mounts.Path()}
	if m.ForeignNetwork {
		enter = append(enter, "--net="+m.Network)
	}
	config.Command = append(enter, config.Command...)
	return mounts, nil
}

// createLogPipes creates the shim's pipes for the container's root, so that programs can open /dev/stdout.
func createLogPipes(dir string, owner int) error {
	for _, name := range []string{"stdout", "stderr"} {
		path := filepath.Join(dir, name)
		if err := unix.Mkfifo(path, 0o600); err != nil && !errors.Is(err, fs.ErrExist) {
			return fmt.Errorf("create the pipe %s: %w", path, err)
		}
		if err := os.Chown(path, owner, owner); err != nil {
			return err
		}
	}
	return nil
}

// stageMounts mounts the root file system at stagedRoot and points spec at staged mounts. All are idmapped, so on disk
// files have the container's IDs, whichever host IDs it runs with.
func (d *Driver) stageMounts(spec *container.Spec, image *images.Image, m *Membership) error {
	if err := d.stageRoot(d.Dir(spec.ID), image, m.Users); err != nil {
		return err
	}
	for i, mount := range spec.Mounts {
		spec.Mounts[i].Source = fmt.Sprint(staging, "/mount-", i)
		err := bindMapped(mount.Source, spec.Mounts[i].Source, m.Users, mount.ReadOnly)
		if err != nil {
			return err
		}
	}
	if spec.Options != nil {
		for i, volume := range spec.Options.Volumes {
			spec.Options.Volumes[i].Source = fmt.Sprint(staging, "/volume-", i)
			// Writable until runc mounts it, because it may yet get the image's files.
			if err := bindMapped(volume.Source, spec.Options.Volumes[i].Source, m.Users, false); err != nil {
				return err
			}
		}
	}
	if m.ForeignNetwork {
		return stageSysfs(m.Network)
	}
	return nil
}

func (d *Driver) stageRoot(dir string, image *images.Image, users *sandbox.Users) error {
	if err := createOverlayDirs(dir); err != nil {
		return err
	}
	if err := bindMapped(d.images.LayerDir(), stagedLayers, users, true); err != nil {
		return err
	}
	if err := bindMapped(dir, stagedDir, users, false); err != nil {
		return err
	}
	if err := unix.Chdir(stagedLayers); err != nil {
		return err
	}
	options := overlayOptions(image, stagedDir) + ",volatile"
	if err := unix.Mount("overlay", stagedRoot, "overlay", unix.MS_NODEV, options); err != nil {
		return fmt.Errorf("mount the root file system, which needs Linux 5.19: %w", err)
	}
	// The overlay keeps what it needs. runc must not have a path to other images as their owner.
	return errors.Join(unmount(stagedLayers), unmount(stagedDir))
}

// bindMapped mounts a file or directory at a new path, with its owners mapped into a user namespace.
func bindMapped(source, target string, users *sandbox.Users, readOnly bool) error {
	info, err := os.Stat(source)
	if err != nil {
		return err
	}
	if info.IsDir() {
		err = os.Mkdir(target, 0o755)
	} else {
		err = os.WriteFile(target, nil, 0o644)
	}
	if err != nil {
		return err
	}
	tree, err := unix.OpenTree(unix.AT_FDCWD, source, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
	if err != nil {
		return fmt.Errorf("bind %s: %w", source, err)
	}
	defer func() { _ = unix.Close(tree) }()
	// A file that everybody may read needs no mapping, so it can be on any file system.
	if public := readOnly && info.Mode().IsRegular() && info.Mode()&0o004 != 0; !public {
		if err := users.MapMount(tree); err != nil {
			return err
		}
	}
	// In a user namespace runc cannot lift a noexec of the data directory.
	attr := unix.MountAttr{Attr_clr: unix.MOUNT_ATTR_NOEXEC}
	if readOnly {
		attr.Attr_set = unix.MOUNT_ATTR_RDONLY
	}
	err = unix.MountSetattr(tree, "", unix.AT_EMPTY_PATH, &attr)
	if err == nil {
		err = unix.MoveMount(tree, "", unix.AT_FDCWD, target, unix.MOVE_MOUNT_F_EMPTY_PATH)
	}
	if err != nil {
		return fmt.Errorf("bind %s: %w", source, err)
	}
	return nil
}

// stageSysfs mounts /sys for a container that cannot, because it does not own its network namespace. The calling
// thread stays in that namespace.
func stageSysfs(network string) error {
	file, err := os.Open(network)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	if err := unix.Setns(int(file.Fd()), unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("enter the network namespace: %w", err)
	}
	if err := os.Mkdir(stagedSysfs, 0o755); err != nil {
		return err
	}
	if err := unix.Mount("sysfs", stagedSysfs, "sysfs", unix.MS_RDONLY|unix.MS_NOSUID|unix.MS_NODEV, ""); err != nil {
		return fmt.Errorf("mount sysfs: %w", err)
	}
	return nil
}

// joinUsers puts a container into the membership's user namespace.
func (m *Membership) joinUsers(config *specs.Spec) {
	linux := config.Linux
	linux.Namespaces = append(linux.Namespaces, specs.LinuxNamespace{Type: specs.UserNamespace, Path: m.Users.Path()})
	for _, ids := range m.Users.IDs {
		linux.UIDMappings = append(linux.UIDMappings, specs.LinuxIDMapping{
			ContainerID: uint32(ids.ContainerID), HostID: uint32(ids.HostID), Size: uint32(ids.Size),
		})
	}
	linux.GIDMappings = linux.UIDMappings
	for i, mount := range config.Mounts {
		if mount.Type == "sysfs" && m.ForeignNetwork {
			config.Mounts[i] = bindMount(container.Mount{Source: stagedSysfs, Target: "/sys", ReadOnly: true})
		}
	}
}

func hasNamespace(config *specs.Spec, kind specs.LinuxNamespaceType) bool {
	return slices.ContainsFunc(config.Linux.Namespaces, func(n specs.LinuxNamespace) bool { return n.Type == kind })
}

// prepareExec readies the host for "runc exec" in a running container. If the container has inherited its network
// namespace, it returns that: runc would leave the command in the host's.
func (d *Driver) prepareExec(id string, pid int) (*sandbox.Namespace, error) {
	var config specs.Spec
	if err := shim.ReadJSON(d.Dir(id), "config.json", &config); err != nil {
		return nil, err
	}
	if !hasNamespace(&config, specs.UserNamespace) {
		return nil, nil
	}
	if err := os.MkdirAll(stagedRoot, 0o755); err != nil { // runc starts there
		return nil, err
	}
	if hasNamespace(&config, specs.NetworkNamespace) {
		return nil, nil
	}
	network, err := sandbox.Of(pid, sandbox.Network)
	if err != nil || shim.Signal(d.Dir(id), pid, 0) != nil {
		network.Close()
		return nil, fmt.Errorf("container %s: %w", id, container.ErrNotRunning)
	}
	return network, nil
}
