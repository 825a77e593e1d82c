package qemu

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/providers/container"
	"github.com/mulgadc/spinifex/providers/container/process"
	"github.com/mulgadc/spinifex/providers/container/shim"
	"github.com/mulgadc/spinifex/providers/machine"
	"github.com/mulgadc/spinifex/providers/machine/image"
)

// Options configure a Driver.
type Options struct {
	// Accel defaults to AccelAuto.
	Accel string
	// Kernel is a directory with boot/ and lib/modules/, for images without a kernel. It defaults to "/".
	Kernel string
	Log    *slog.Logger
}

// Driver runs virtual machines. Make one with New.
type Driver struct {
	set           *shim.Set
	options       Options
	qemu, nsenter string

	probing   sync.Mutex
	abilities *abilities
}

// New makes the driver of a directory.
func New(dir string, o Options) (*Driver, error) {
	o.Accel, o.Kernel, o.Log = cmp.Or(o.Accel, AccelAuto), cmp.Or(o.Kernel, "/"), cmp.Or(o.Log, slog.Default())
	switch {
	case !slices.Contains([]string{AccelAuto, AccelKVM, AccelTCG}, o.Accel):
		return nil, fmt.Errorf("accelerator %q: expected %s, %s or %s", o.Accel, AccelAuto, AccelKVM, AccelTCG)
	case runtime.GOARCH != "amd64":
		return nil, errors.New("virtual machines need an x86-64 host")
	case os.Geteuid() != 0:
		return nil, errors.New("virtual machines need root")
	}
	d := &Driver{options: o}
	var err error
	if d.qemu, err = exec.LookPath("qemu-system-x86_64"); err != nil {
		return nil, errors.New("QEMU is not installed: apt-get install qemu-system-x86")
	}
	if d.nsenter, err = exec.LookPath("nsenter"); err != nil {
		return nil, errors.New("nsenter is not installed: apt-get install util-linux")
	}
	if _, err = exec.LookPath("debugfs"); err != nil {
		return nil, errors.New("debugfs is not installed, or not in PATH: apt-get install e2fsprogs")
	}
	if d.set, err = shim.NewSet(filepath.Join(dir, "machines")); err != nil {
		return nil, err
	}
	return d, nil
}

// Create implements machine.Driver. The image is written to the root disk at the first boot.
func (d *Driver) Create(_ context.Context, spec machine.Spec) error {
	if err := spec.Check(); err != nil {
		return err
	}
	if _, err := os.Stat(cmp.Or(spec.Image.Root, spec.Image.Disk)); err != nil {
		return fmt.Errorf("machine %s: image %w: %w", spec.ID, machine.ErrNotFound, err)
	}
	return d.set.AddWith(container.Spec{ID: spec.ID}, func(dir string) error {
		return shim.WriteJSON(dir, "machine.json", spec)
	})
}

func (d *Driver) spec(id string) (spec machine.Spec, err error) {
	if err = shim.ReadJSON(d.set.Dir(id), "machine.json", &spec); errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("machine %s: %w", id, machine.ErrNotFound)
	}
	return spec, err
}

// Renew implements machine.Driver.
func (d *Driver) Renew(_ context.Context, id string, deadline time.Time) error {
	return d.set.Renew(id, deadline)
}

// Delete implements machine.Driver.
func (d *Driver) Delete(ctx context.Context, id string) error {
	remove := func() error { return d.set.Delete(id, func() error { return nil }) }
	if err := d.locked(ctx, id, remove); !errors.Is(err, machine.ErrNotFound) {
		return err
	}
	return remove() // what an interrupted Delete has left
}

// Status implements machine.Driver.
func (d *Driver) Status(_ context.Context, id string) (machine.Status, error) {
	seen, err := d.set.Look(id)
	if err != nil {
		return machine.Status{}, err
	}
	spec, err := d.spec(id)
	if err != nil {
		return machine.Status{}, err
	}
	m := d.vm(id)
	if err := m.load(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return machine.Status{}, err
	}
	status := machine.Status{ID: id, State: seen.State, Image: spec.Image, Token: m.Token, PID: seen.PID, Shim: seen.Shim}
	switch seen.State {
	case machine.Running:
		status.Interfaces, status.Volumes = m.Interfaces, m.Volumes
	case machine.Exited:
		status.Exit = m.exit(seen.Exit)
	}
	return status, nil
}

// List implements machine.Driver.
func (d *Driver) List(ctx context.Context) ([]machine.Status, error) {
	all, err := d.set.List(ctx)
	if err != nil {
		return nil, err
	}
	out := []machine.Status{}
	for _, one := range all {
		switch status, err := d.Status(ctx, one.ID); {
		case err == nil:
			out = append(out, status)
		case !errors.Is(err, machine.ErrNotFound):
			return nil, err
		}
	}
	return out, nil
}

// Console implements machine.Driver. QEMU's own messages, which name the host's files, are left out.
func (d *Driver) Console(ctx context.Context, id string, o machine.LogOptions) iter.Seq2[machine.Line, error] {
	return func(yield func(machine.Line, error) bool) {
		for line, err := range d.set.Logs(ctx, id, o) {
			line.Text = strings.TrimRight(line.Text, "\r")
			if !line.Stderr && !yield(line, err) {
				return
			}
		}
	}
}

// Stats implements machine.Driver with what the QEMU process uses.
func (d *Driver) Stats(ctx context.Context, id string) (machine.Stats, error) {
	return (&process.Driver{Set: d.set}).Stats(ctx, id)
}

// Pause implements machine.Driver. A guest that has the helper writes its caches first.
func (d *Driver) Pause(ctx context.Context, id string, do func() error) error {
	return d.locked(ctx, id, func() error {
		m, q, err := d.connect(ctx, id)
		if errors.Is(err, machine.ErrNotRunning) {
			return do()
		}
		if err != nil {
			return err
		}
		defer q.close()
		_ = m.ask(ctx, courtesyTimeout, "sync") // without it the copy is as after a power cut
		// The end of ctx must not leave the guest paused.
		ctx := context.WithoutCancel(ctx)
		if err := q.run(ctx, "stop", nil); err != nil {
			return err
		}
		return errors.Join(do(), q.run(ctx, "cont", nil))
	})
}

// Export implements machine.Driver. The image is a disk image.
func (d *Driver) Export(ctx context.Context, id string, w io.Writer) error {
	return d.Pause(ctx, id, func() error {
		m := d.vm(id)
		if err := m.load(); err != nil {
			return fmt.Errorf("machine %s has not been booted: %w", id, err)
		}
		return image.PackDisk(ctx, w, m.rootPath())
	})
}
