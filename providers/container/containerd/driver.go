package containerd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/mulgadc/spinifex/providers/container"
	"github.com/mulgadc/spinifex/providers/container/containerd/api"
	"github.com/mulgadc/spinifex/providers/container/runc"
	"github.com/mulgadc/spinifex/providers/container/shim"
)

// Driver runs containers as tasks of containerd. Make one with New.
type Driver struct {
	// Runtime answers what needs only a container's files, process and cgroup.
	container.Runtime
	bundles *runc.Driver
	client  api.Client
}

// New makes the driver of a directory, for the containerd at a socket, which need not run yet.
func New(dir, socket string) (*Driver, error) {
	if !filepath.IsAbs(socket) {
		return nil, fmt.Errorf("containerd's socket %q: expected an absolute path", socket)
	}
	bundles, err := runc.New(dir)
	if err != nil {
		return nil, err
	}
	return &Driver{Runtime: bundles, bundles: bundles, client: api.NewClient(socket, dir)}, nil
}

// Namespace is the one of containerd that has the driver's containers.
func (d *Driver) Namespace() string { return d.client.Namespace }

// Start implements container.Runtime.
func (d *Driver) Start(ctx context.Context, id string) error {
	return d.bundles.Idle(id, func() error {
		if err := d.bundles.WhileSyncing(id, func() error { return d.start(ctx, id) }); err != nil {
			return fmt.Errorf("start container %s: %w", id, err)
		}
		return nil
	})
}

func (d *Driver) start(ctx context.Context, id string) error {
	spec, err := d.bundles.Spec(id)
	if err != nil {
		return err
	}
	if err := d.client.Forget(ctx, id); err != nil {
		return err
	}
	bundle, err := d.bundles.Bundle(id)
	if err != nil {
		return err
	}
	config, err := d.config(id)
	if err != nil {
		return err
	}
	if err := d.client.CreateContainer(ctx, id, spec.Image, api.Runtime{}, config); err != nil {
		return err
	}
	task := &shim.Task{Socket: d.client.Socket, Namespace: d.client.Namespace, ID: id}
	return shim.Start(ctx, d.bundles.Dir(id), shim.Config{Task: task, OOMFiles: bundle.OOMFiles})
}

// config reads the OCI configuration of a container's last start.
func (d *Driver) config(id string) ([]byte, error) {
	return os.ReadFile(filepath.Join(d.bundles.Dir(id), "config.json"))
}

// Delete implements container.Runtime.
func (d *Driver) Delete(ctx context.Context, id string) error {
	err := d.bundles.Idle(id, func() error {
		if _, err := d.config(id); errors.Is(err, fs.ErrNotExist) { // containerd has never heard of it
			return nil
		}
		return d.client.Forget(ctx, id)
	})
	if err != nil && !errors.Is(err, container.ErrNotFound) {
		return err
	}
	return d.bundles.Delete(ctx, id)
}
