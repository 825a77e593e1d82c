package container

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/container/shim"
	"github.com/mulgadc/spinifex/providers/machine"
)

// consoleBytes is the size of each of the two files of a console log.
const consoleBytes = 1 << 20

// Start implements machine.Driver.
func (d *Driver) Start(ctx context.Context, id string, boot machine.Boot) error {
	return d.locked(id, "start", func(g *guest) error {
		if g.pid != 0 {
			return machine.ErrRunning
		}
		if err := boot.Check(); err != nil {
			return err
		}
		g.boot = boot
		if err := d.reset(ctx, g); err != nil {
			return err
		}
		if err := d.start(ctx, g); err != nil {
			return errors.Join(err, d.removeCgroups(context.WithoutCancel(ctx), id))
		}
		return nil
	})
}

// reset forgets the last boot before it records the next, so that no Exit is ever seen with a later boot's token.
func (d *Driver) reset(ctx context.Context, g *guest) error {
	if err := errors.Join(d.removeCgroups(ctx, g.ID), shim.Reset(g.dir)); err != nil {
		return err
	}
	for _, name := range []string{markStop, markKill} {
		if err := os.Remove(d.file(g.ID, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if err := d.mark(g.ID, markBooted); err != nil {
		return err
	}
	return g.save()
}

func (d *Driver) start(ctx context.Context, g *guest) error {
	spaces, err := g.stage(ctx, d.helpers)
	if err != nil {
		return err
	}
	defer spaces.close()
	for _, nic := range g.boot.Interfaces {
		if err := plugInterface(ctx, spaces.path("net"), nic, g.boot.Plug); err != nil {
			return err
		}
	}
	if err := loopbackUp(spaces.path("net")); err != nil {
		return err
	}
	console, terminal, err := openConsole(g.HostID)
	if err != nil {
		return fmt.Errorf("open a console: %w", err)
	}
	defer func() { _ = console.Close() }()
	group := d.cgroup(g.ID)
	if g.boot.Nested != "" {
		group.controllers = group.otherHierarchies()
	}
	if err := group.delegate(g.HostID); err != nil {
		return err
	}
	text, err := d.runc.Encode(g.config(spaces, group, terminal))
	if err != nil {
		return err
	}
	if err := os.WriteFile(d.file(g.ID, "config.json"), text, 0o600); err != nil {
		return err
	}
	c, err := d.runc.ShimConfig(g.dir, g.ID)
	if err != nil {
		return err
	}
	// Only runc enters the staging namespace. A shim in there would keep volumes mounted after they are detached.
	c.Command = append([]string{d.nsenter, "--mount=" + spaces.path("mnt")}, c.Command...)
	c.Guard, c.Console, c.Deadline, c.LogBytes = true, console, g.boot.Deadline, consoleBytes
	if d.containerd != nil {
		if c.Task, err = d.registerTask(ctx, g, spaces, text); err != nil {
			return err
		}
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	// Not cancelled from here on: an error must mean that the machine does not run.
	if err := shim.Start(context.WithoutCancel(ctx), g.dir, c); err != nil {
		return err
	}
	if status, err := d.set.Want(g.ID, machine.Running); err == nil {
		// As on a real host, services with mount namespaces of their own see volumes that come later. systemd leaves
		// this to the container manager, and runc does not do it. It fails only if the guest has ended.
		g.pid = status.PID
		_ = g.inMounts(func() error { return unix.Mount("", "/", "", unix.MS_REC|unix.MS_SHARED, "") })
		if g.isInstance() {
			g.announceDisks()
		}
	}
	return nil
}

// openConsole returns the master of a new terminal, and the path of its other end, which owner owns.
func openConsole(owner int) (*os.File, string, error) {
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		return nil, "", err
	}
	n, err := unix.IoctlGetUint32(int(master.Fd()), unix.TIOCGPTN)
	path := fmt.Sprintf("/dev/pts/%d", n)
	if err == nil {
		err = errors.Join(unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0), os.Chown(path, owner, owner))
	}
	if err != nil {
		_ = master.Close()
		return nil, "", err
	}
	return master, path, nil
}
