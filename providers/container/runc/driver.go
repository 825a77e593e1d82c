package runc

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/container"
	"github.com/mulgadc/spinifex/providers/container/images"
	"github.com/mulgadc/spinifex/providers/container/shim"
)

// Driver runs containers by runc. Make one with New.
type Driver struct {
	*shim.Set
	images  *images.Store
	program *Program
	// layerIDs has the HighIDs of layers by name. A layer never changes.
	layerIDs sync.Map
}

// New creates the driver of a directory, which holds all its state except for mounts, cgroups and privateRoot.
func New(dir string) (*Driver, error) {
	program, err := NewProgram(dir)
	if err != nil {
		return nil, err
	}
	return open(dir, program)
}

// In creates the driver of another directory, which uses the same runc.
func (d *Driver) In(dir string) (*Driver, error) { return open(dir, d.program.In(dir)) }

func open(dir string, program *Program) (*Driver, error) {
	store, err := images.Open(filepath.Join(dir, "images"))
	if err != nil {
		return nil, err
	}
	set, err := shim.NewSet(filepath.Join(dir, "containers"))
	if err != nil {
		return nil, err
	}
	if err := set.DropTorn(); err != nil {
		return nil, err
	}
	return &Driver{Set: set, images: store, program: program}, nil
}

// Pull implements container.Runtime.
func (d *Driver) Pull(ctx context.Context, reference string, progress func(container.Progress)) (string, error) {
	return d.images.Pull(ctx, reference, progress)
}

// Create implements container.Runtime.
func (d *Driver) Create(_ context.Context, spec container.Spec) error {
	if err := d.checkCommand(spec); err != nil {
		return err
	}
	return d.AddUnsynced(spec)
}

func (d *Driver) checkCommand(spec container.Spec) error {
	image, err := d.images.Get(spec.Image)
	if err != nil {
		return err
	}
	if len(commandOf(spec, image)) == 0 {
		return fmt.Errorf("container %s: neither the container nor its image specifies a command", spec.ID)
	}
	return nil
}

// Start implements container.Runtime.
func (d *Driver) Start(ctx context.Context, id string) error {
	return d.Idle(id, func() error {
		if err := d.WhileSyncing(id, func() error { return d.start(ctx, id) }); err != nil {
			return fmt.Errorf("start container %s: %w", id, err)
		}
		return nil
	})
}

func (d *Driver) start(ctx context.Context, id string) error {
	config, err := d.reset(ctx, id)
	if err != nil {
		return err
	}
	config.Prepare = func() error { return d.writeBundle(id, nil) }
	return shim.Start(ctx, d.Dir(id), config)
}

// reset forgets a container's last run and says how to begin the next.
func (d *Driver) reset(ctx context.Context, id string) (shim.Config, error) {
	spec, err := d.Spec(id)
	if err == nil {
		err = d.program.Forget(ctx, id)
	}
	if err != nil {
		return shim.Config{}, err
	}
	config, err := d.program.ShimConfig(d.Dir(id), id)
	config.OOMFiles = oomFiles(d.cgroupOf(spec))
	return config, err
}

// Bundle makes a container's directory an OCI bundle, with its root file system mounted, and says how runc runs it.
func (d *Driver) Bundle(id string) (shim.Config, error) {
	if err := d.writeBundle(id, nil); err != nil {
		return shim.Config{}, err
	}
	return d.program.ShimConfig(d.Dir(id), id)
}

func (d *Driver) writeBundle(id string, member *Membership) error {
	spec, err := d.specWithEnvironment(id)
	if err != nil {
		return err
	}
	image, err := d.images.Get(spec.Image)
	if err != nil {
		return err
	}
	dir := d.Dir(id)
	root := filepath.Join(dir, "rootfs")
	if member != nil && member.Users != nil {
		root = stagedRoot
		err = d.stageMounts(&spec, image, member)
	} else {
		err = d.mount(dir, image, member != nil)
	}
	if err != nil {
		return err
	}
	config, err := d.config(spec, image, root)
	if err != nil {
		return err
	}
	if spec.Options != nil {
		if err := applyOptions(config, spec.Options); err != nil {
			return err
		}
	}
	if member != nil {
		member.join(config)
	}
	text, err := d.program.Encode(config)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, configFile), text, 0o600)
}

// Exec implements container.Runtime.
func (d *Driver) Exec(ctx context.Context, id string, e container.Exec) (int, error) {
	status, err := d.Want(id, container.Running)
	if err != nil {
		return 0, err
	}
	network, err := d.prepareExec(id, status.PID)
	if err != nil {
		return 0, err
	}
	if network == nil {
		return d.program.Exec(ctx, d.Dir(id), id, e)
	}
	defer network.Close()
	return d.program.exec(ctx, []string{"nsenter", "--net=" + network.Path()}, d.Dir(id), id, e)
}

// Kill implements container.Runtime.
func (d *Driver) Kill(_ context.Context, id string, signal syscall.Signal) error {
	return d.Set.Kill(id, signal)
}

// Delete implements container.Runtime.
func (d *Driver) Delete(ctx context.Context, id string) error {
	err := d.Set.Delete(id, func() error {
		if err := d.program.Forget(ctx, id); err != nil {
			return err
		}
		// Before the directory goes: what is below a mount is not the container's own.
		return unmount(filepath.Join(d.Dir(id), "rootfs"))
	})
	if err != nil {
		return err
	}
	return os.RemoveAll(d.privateDir(id))
}

func unmount(dir string) error {
	err := unix.Unmount(dir, unix.MNT_DETACH)
	if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOENT) { // no mount
		return nil
	}
	if err != nil {
		return fmt.Errorf("unmount %s: %w", dir, err)
	}
	return nil
}
