package process

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/container"
	"github.com/mulgadc/spinifex/providers/container/shim"
)

// Driver runs programs of the host. Make one with New.
type Driver struct{ *shim.Set }

// New makes the driver of a directory.
func New(dir string) (*Driver, error) {
	set, err := shim.NewSet(dir)
	return &Driver{set}, err
}

// Pull implements container.Runtime.
func (d *Driver) Pull(context.Context, string, func(container.Progress)) (string, error) {
	return "", fmt.Errorf("images: %w, which runs host programs", container.ErrUnsupported)
}

// Create implements container.Runtime.
func (d *Driver) Create(_ context.Context, spec container.Spec) error {
	for what, wanted := range map[string]bool{
		"image": spec.Image != "", "user": spec.User != "", "hostname": spec.Hostname != "", "mounts": len(spec.Mounts) > 0,
		"network": spec.Network != "", "limits": spec.Limits != container.Limits{}, "read-only root": spec.ReadOnly,
		"options": spec.Options != nil,
	} {
		if wanted {
			return fmt.Errorf("container %s: %s: %w, which has no isolation", spec.ID, what, container.ErrUnsupported)
		}
	}
	if len(spec.Command) == 0 {
		return fmt.Errorf("container %s: no command specified", spec.ID)
	}
	return d.Add(spec)
}

// Start implements container.Runtime.
func (d *Driver) Start(ctx context.Context, id string) error {
	return d.Idle(id, func() error {
		spec, err := d.Spec(id)
		if err != nil {
			return err
		}
		program, err := exec.LookPath(spec.Command[0])
		if err == nil {
			err = shim.Start(ctx, d.Dir(id), shim.Config{
				Command: append([]string{program}, spec.Command[1:]...), Env: append(os.Environ(), spec.Env...), Dir: spec.Dir,
			})
		}
		if err != nil {
			return fmt.Errorf("start container %s: %w", id, err)
		}
		return nil
	})
}

// Exec implements container.Runtime.
func (d *Driver) Exec(ctx context.Context, id string, e container.Exec) (int, error) {
	if err := e.CheckPlain(); err != nil {
		return 0, err
	}
	if _, err := d.Want(id, container.Running); err != nil {
		return 0, err
	}
	spec, err := d.Spec(id)
	if err != nil {
		return 0, err
	}
	cmd := exec.CommandContext(ctx, e.Command[0], e.Command[1:]...)
	cmd.Dir, cmd.Env = spec.Dir, append(append(os.Environ(), spec.Env...), e.Env...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = e.Stdin, e.Stdout, e.Stderr
	err = cmd.Run()
	if ctx.Err() != nil {
		return 0, context.Cause(ctx)
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
		return exit.ExitCode(), nil
	}
	return 0, err
}

// Kill implements container.Runtime. SIGKILL goes to all processes that the first one has started in its group.
func (d *Driver) Kill(_ context.Context, id string, signal syscall.Signal) error {
	if signal == unix.SIGKILL {
		status, err := d.Want(id, container.Running)
		if err != nil {
			return err
		}
		if err := shim.Signal(d.Dir(id), status.PID, 0); err != nil { // it still has that number
			return err
		}
		return unix.Kill(-status.PID, signal)
	}
	return d.Set.Kill(id, signal)
}

// Delete implements container.Runtime.
func (d *Driver) Delete(_ context.Context, id string) error {
	return d.Set.Delete(id, func() error { return nil })
}

// Stats implements container.Runtime. It counts the first process's session.
func (d *Driver) Stats(_ context.Context, id string) (container.Stats, error) {
	status, err := d.Want(id, container.Running)
	if err != nil {
		return container.Stats{}, err
	}
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return container.Stats{}, err
	}
	var out container.Stats
	for _, e := range entries {
		if _, err := strconv.Atoi(e.Name()); err == nil {
			add(&out, e.Name(), status.PID)
		}
	}
	return out, nil
}

// ticks is how many of the kernel's ticks a second has for programs, on every platform that Go runs on.
const ticks = 100

// add adds what a process uses, if it is of a session.
func add(s *container.Stats, pid string, session int) {
	f, err := os.Open("/proc/" + pid + "/stat")
	if err != nil {
		return // it has ended
	}
	defer func() { _ = f.Close() }()
	line, _ := bufio.NewReader(f).ReadString('\n')
	fields := strings.Fields(line[strings.LastIndexByte(line, ')')+1:])
	if len(fields) < 22 || fields[3] != strconv.Itoa(session) {
		return
	}
	var numbers [3]int64 // time in programs and in the kernel, pages in memory
	for i, at := range []int{11, 12, 21} {
		numbers[i], _ = strconv.ParseInt(fields[at], 10, 64) // the kernel writes numbers
	}
	s.PIDs++
	s.CPU += time.Duration(numbers[0]+numbers[1]) * time.Second / ticks
	s.Memory += numbers[2] * int64(os.Getpagesize())
}
