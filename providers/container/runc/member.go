package runc

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/opencontainers/runtime-spec/specs-go"

	"github.com/mulgadc/spinifex/providers/container/images"
	"github.com/mulgadc/spinifex/providers/container/shim"
	"github.com/mulgadc/spinifex/providers/machine/sandbox"
)

// startTimeout ends a start that hangs, as when runc reads a file of the image that is a pipe.
const startTimeout = 2 * time.Minute

// Membership is what a container shares with others for one run.
type Membership struct {
	// Network is the path of a network namespace, unless HostNetwork is set. IPC is that of an IPC namespace, if any.
	Network, IPC string
	HostNetwork  bool
	// Users, unless nil, is the container's user namespace. It owns IPC, and Network unless ForeignNetwork is set.
	// The container then has no capabilities in its network.
	Users          *sandbox.Users
	ForeignNetwork bool
	// Deadline, unless zero, is when the shim kills the container if Renew has not moved it.
	Deadline time.Time
}

// StartMember is Start for a container that never runs again after a restart of the host, so nothing of it is synced.
// It cannot be cancelled: an error means that the container does not run.
func (d *Driver) StartMember(ctx context.Context, id string, m Membership) error {
	ctx = context.WithoutCancel(ctx)
	return d.Idle(id, func() error {
		config, err := d.reset(ctx, id)
		if err != nil {
			return err
		}
		// The kernel would refuse to mount a volatile overlay again, as is needed in a new mount namespace.
		if err := os.RemoveAll(filepath.Join(d.Dir(id), "work", "work", "incompat")); err != nil {
			return err
		}
		config.Deadline = m.Deadline
		if m.Users == nil {
			config.Prepare = func() error { return d.writeBundle(id, &m) }
		} else {
			mounts, err := d.stage(id, &m, &config)
			if err != nil {
				return err
			}
			defer mounts.Close()
		}
		defer time.AfterFunc(startTimeout, func() { d.killAll(id) }).Stop()
		if err := shim.Start(ctx, d.Dir(id), config); err != nil {
			return errors.Join(err, d.program.Forget(ctx, id))
		}
		return nil
	})
}

// killAll kills what is in a container's cgroup.
func (d *Driver) killAll(id string) {
	spec, err := d.Spec(id)
	if err != nil {
		return
	}
	for _, hierarchy := range []string{"", "pids"} {
		text, _ := os.ReadFile(filepath.Join(cgroups, hierarchy, d.cgroupOf(spec), "cgroup.procs")) // one of them exists
		for field := range strings.FieldsSeq(string(text)) {
			if pid, err := strconv.Atoi(field); err == nil && pid > 1 {
				_ = syscall.Kill(pid, syscall.SIGKILL)
			}
		}
	}
}

func (m *Membership) join(config *specs.Spec) {
	linux := config.Linux
	paths := map[specs.LinuxNamespaceType]string{specs.NetworkNamespace: m.Network, specs.IPCNamespace: m.IPC}
	for i, n := range linux.Namespaces {
		linux.Namespaces[i].Path = paths[n.Type]
	}
	linux.Namespaces = slices.DeleteFunc(linux.Namespaces, func(n specs.LinuxNamespace) bool {
		// From within the user namespace runc could not join a foreign network, so it is started there.
		return (m.HostNetwork || m.ForeignNetwork) && n.Type == specs.NetworkNamespace
	})
	if m.Users != nil {
		m.joinUsers(config)
	}
}

// Images is the store of the driver's images.
func (d *Driver) Images() *images.Store { return d.images }

// WritableLayer is the directory with what a container has changed of its image.
func (d *Driver) WritableLayer(id string) string { return filepath.Join(d.Dir(id), "upper") }
