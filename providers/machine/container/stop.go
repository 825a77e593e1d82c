package container

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/container"
	"github.com/mulgadc/spinifex/providers/container/shim"
	"github.com/mulgadc/spinifex/providers/machine"
	"github.com/mulgadc/spinifex/providers/machine/loopfs"
)

// Empty files of a machine's directory; they need no space.
const (
	markBooted = "booted"
	markStop   = "stop"
	markKill   = "kill"
)

const (
	// systemdPowerOff is SIGRTMIN+4.
	systemdPowerOff = unix.Signal(38)
	// askPause is the time between requests to a guest that is not listening yet.
	askPause = 500 * time.Millisecond
)

func (d *Driver) mark(id, name string) error { return os.WriteFile(d.file(id, name), nil, 0o600) }

func (d *Driver) marked(id, name string) bool { return exists(d.file(id, name)) }

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// exitOf explains an exit. The kernel reports reboot(2) in a container as death by SIGHUP, or by SIGINT for a
// power-off.
func (d *Driver) exitOf(id string, e container.Exit) machine.Exit {
	out := machine.Exit{Reason: machine.ReasonExited, Code: e.Code, Detail: e.Lost, At: e.At}
	switch {
	case e.Expired:
		out.Reason = machine.ReasonExpired
	case d.marked(id, markKill):
		out.Reason = machine.ReasonKilled
	case d.marked(id, markStop):
		out.Reason = machine.ReasonStopped
	case e.Lost != "":
		out.Reason = machine.ReasonLost
	case e.Signal == unix.SIGHUP:
		out.Reason = machine.ReasonReboot
	case e.Signal == unix.SIGINT:
		out.Reason = machine.ReasonPowerOff
	case e.OOM && e.Code == 128+int(unix.SIGKILL):
		out.Reason = machine.ReasonOOM
	}
	if e.Signal == unix.SIGHUP || e.Signal == unix.SIGINT {
		out.Code = 0
	}
	return out
}

// Wait implements machine.Driver.
func (d *Driver) Wait(ctx context.Context, id string) (machine.Exit, error) {
	if group := d.cgroup(id); group.freezing() { // if it still is once we have the lock, its Pause has died
		if err := d.locked(id, "resume", func(*guest) error { return group.thaw() }); err != nil {
			return machine.Exit{}, err
		}
	}
	ended, err := d.set.Wait(ctx, id)
	if err != nil {
		return machine.Exit{}, err
	}
	exit := d.exitOf(id, ended)
	err = d.locked(id, "clean up after", func(g *guest) error {
		if g.pid != 0 || !d.marked(id, markBooted) {
			return nil
		}
		if err := d.removeCgroups(ctx, id); err != nil {
			return err
		}
		for _, disk := range g.writableDisks() {
			// The guest's last process has unmounted it. If it stays busy, another machine has it by now.
			if err := loopfs.Released(ctx, disk); err != nil && !errors.Is(err, machine.ErrBusy) {
				return err
			}
		}
		return os.Remove(d.file(id, markBooted))
	})
	if errors.Is(err, machine.ErrNotFound) {
		err = nil
	}
	return exit, err
}

// Stop implements machine.Driver.
func (d *Driver) Stop(ctx context.Context, id string, grace time.Duration) (machine.Exit, error) {
	status, err := d.set.Look(id)
	if err == nil && status.State == machine.Created { // a start may be under way
		err = d.set.Locked(id, func(now container.Status) error { status = now; return nil })
	}
	if err != nil || status.State == machine.Created {
		return machine.Exit{}, err
	}
	if status.State == machine.Running && (grace <= 0 || !d.shutDown(ctx, status, grace)) {
		if ctx.Err() != nil {
			return machine.Exit{}, context.Cause(ctx)
		}
		_ = d.mark(id, markKill) // a disk that fails costs the reason, not the kill
		err := shim.Signal(d.set.Dir(id), status.PID, unix.SIGKILL)
		if err != nil && !errors.Is(err, machine.ErrNotRunning) {
			return machine.Exit{}, fmt.Errorf("kill machine %s: %w", id, err)
		}
		if g, err := d.load(status); err == nil && g.boot.Nested != "" {
			dying, cancel := context.WithCancel(ctx)
			defer cancel()
			go d.cgroup(id).thawNested(dying)
		}
	}
	return d.Wait(ctx, id)
}

// shutDown asks a guest to power off, and reports whether it has in time.
func (d *Driver) shutDown(ctx context.Context, status container.Status, grace time.Duration) bool {
	g, err := d.load(status)
	if err != nil {
		return false
	}
	_ = d.mark(g.ID, markStop)
	ctx, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	for heard := false; ctx.Err() == nil; {
		heard = heard || d.ask(ctx, g)
		round, cancel := context.WithTimeout(ctx, askPause)
		if _, err = d.set.Wait(round, g.ID); err != nil {
			<-round.Done()
		}
		cancel()
		if err == nil {
			return true
		}
	}
	return false
}

// ask requests a power-off in the way of the guest's init, and reports whether the request has surely arrived.
func (d *Driver) ask(ctx context.Context, g *guest) bool {
	program, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", g.pid))
	program = strings.TrimSuffix(filepath.Base(program), " (deleted)") // as after an upgrade
	var signal unix.Signal
	switch {
	case program == "systemd":
		signal = systemdPowerOff
	case len(g.boot.Command) > 0:
		signal = unix.SIGTERM
	case program == "busybox":
		signal = unix.SIGUSR2
	default:
		code, err := d.Exec(ctx, g.ID, machine.Exec{Command: []string{"poweroff"}})
		return err == nil && code == 0
	}
	heard := listens(g.pid, signal)
	return shim.Signal(g.dir, g.pid, signal) == nil && heard
}

// listens reports whether a process catches or blocks a signal. The kernel drops any other that is sent to an init.
func listens(pid int, signal unix.Signal) bool {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	for line := range strings.Lines(string(text)) {
		if name, value, _ := strings.Cut(line, ":"); name == "SigCgt" || name == "SigBlk" {
			if mask, _ := strconv.ParseUint(strings.TrimSpace(value), 16, 64); mask&(1<<(signal-1)) != 0 {
				return true
			}
		}
	}
	return false
}
