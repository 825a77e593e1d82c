package container

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/mulgadc/spinifex/foundation/forksafe"
	"github.com/mulgadc/spinifex/providers/container/containerd/api"
	"github.com/mulgadc/spinifex/providers/container/shim"
)

// taskDir is in the directory of a machine that containerd may know: runcWrapper and the links that it follows.
const taskDir = "containerd"

// runcWrapper is what containerd runs in place of runc, because it cannot be told to enter the staging namespace.
const runcWrapper = `#!/bin/sh
here=${0%/*}
case " $* " in *" create --bundle "*) exec "$here/nsenter" --mount="$here/mounts" "$here/runc" "$@" ;; esac
exec "$here/runc" "$@"
`

// NewWithContainerd is New for a driver that starts machines as tasks of the containerd at a socket. runc's state is
// where New has it, so either driver looks after the running machines of the other.
func NewWithContainerd(dir, socket string) (*Driver, error) {
	d, err := New(dir)
	if err != nil {
		return nil, err
	}
	d.containerd = new(api.NewClient(socket, dir))
	return d, nil
}

// registerTask tells containerd of a guest with an OCI configuration.
func (d *Driver) registerTask(ctx context.Context, g *guest, spaces *holder, config []byte) (*shim.Task, error) {
	if err := d.containerd.Forget(ctx, g.ID); err != nil {
		return nil, err
	}
	dir := d.file(g.ID, taskDir)
	runtime := api.Runtime{Binary: filepath.Join(dir, "wrapper"), Root: dir}
	program, state := d.runc.Paths()
	err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700), os.MkdirAll(state, 0o700),
		forksafe.WriteProgram(runtime.Binary, []byte(runcWrapper), 0o700))
	for name, target := range map[string]string{
		"nsenter": d.nsenter, "runc": program, "mounts": spaces.path("mnt"), d.containerd.Namespace: state,
	} {
		err = errors.Join(err, os.Symlink(target, filepath.Join(dir, name)))
	}
	if err != nil {
		return nil, err
	}
	task := &shim.Task{Socket: d.containerd.Socket, Namespace: d.containerd.Namespace, ID: g.ID}
	return task, d.containerd.CreateContainer(ctx, g.ID, "", runtime, config)
}

// forgetTask removes what containerd still has of a machine, as after a failed start or a restart of the host.
func (d *Driver) forgetTask(ctx context.Context, id string) error {
	if d.containerd == nil || !exists(d.file(id, taskDir)) {
		return nil
	}
	return d.containerd.Forget(ctx, id)
}
