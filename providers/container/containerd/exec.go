package containerd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/container"
	"github.com/mulgadc/spinifex/providers/container/containerd/api"
	"github.com/mulgadc/spinifex/providers/container/runc"
)

// stdinPause is the time between two tries to open standard input before containerd reads it.
const stdinPause = 5 * time.Millisecond

// Exec implements container.Runtime. The command is killed when ctx ends.
func (d *Driver) Exec(ctx context.Context, id string, e container.Exec) (int, error) {
	if err := e.CheckPlain(); err != nil {
		return 0, err
	}
	if _, err := d.bundles.Want(id, container.Running); err != nil {
		return 0, err
	}
	spec, err := d.execSpec(id, e)
	if err != nil {
		return 0, err
	}
	dir, err := os.MkdirTemp(d.bundles.Dir(id), "exec-")
	if err != nil {
		return 0, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	stdio := api.Stdio{Stdout: filepath.Join(dir, "stdout"), Stderr: filepath.Join(dir, "stderr")}
	if e.Stdin != nil {
		stdio.Stdin = filepath.Join(dir, "stdin")
		if err := unix.Mkfifo(stdio.Stdin, 0o600); err != nil {
			return 0, err
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	var out output
	defer out.wait()
	defer cancel()
	if err := errors.Join(out.copy(ctx, stdio.Stdout, e.Stdout), out.copy(ctx, stdio.Stderr, e.Stderr)); err != nil {
		return 0, err
	}
	process := api.Process{Container: id, Exec: filepath.Base(dir)}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), api.Timeout)
		defer cancel()
		_ = d.client.Destroy(ctx, process) // else it goes with its container
	}()
	if err := d.client.CreateExec(ctx, process, stdio, spec); err != nil {
		return 0, err
	}
	if err := d.client.Start(ctx, process); err != nil {
		return 0, err
	}
	if e.Stdin != nil {
		go d.feed(ctx, process, stdio.Stdin, e.Stdin)
	}
	code, err := d.client.Wait(ctx, process)
	if err != nil {
		return 0, err
	}
	out.wait()
	return code, cmp.Or(context.Cause(ctx), out.err)
}

// execSpec is the configuration of the container's first process with another command.
func (d *Driver) execSpec(id string, e container.Exec) ([]byte, error) {
	if len(e.Command) == 0 {
		return nil, fmt.Errorf("container %s: no command to run", id)
	}
	text, err := d.config(id)
	if err != nil {
		return nil, err
	}
	var config struct{ Process specs.Process }
	if err := json.Unmarshal(text, &config); err != nil {
		return nil, err
	}
	p := config.Process
	p.Args, p.Env = e.Command, runc.Environment(p.Env, e.Env)
	return json.Marshal(p)
}

// feed copies to a process's standard input and closes it. A process need not read its input, so failures are no error.
func (d *Driver) feed(ctx context.Context, p api.Process, path string, from io.Reader) {
	defer func() { _ = d.client.CloseStdin(ctx, p) }()
	for ctx.Err() == nil {
		fifo, err := os.OpenFile(path, os.O_WRONLY|unix.O_NONBLOCK, 0)
		if errors.Is(err, unix.ENXIO) {
			time.Sleep(stdinPause)
			continue
		}
		if err == nil {
			stop := context.AfterFunc(ctx, func() { _ = fifo.Close() })
			_, _ = io.Copy(fifo, from)
			stop()
			_ = fifo.Close()
		}
		return
	}
}

// output copies the FIFOs of a process to writers, which may be the same one.
type output struct {
	copies sync.WaitGroup
	// holders keep the FIFOs from reading as ended before containerd has opened them.
	holders []*os.File

	mu  sync.Mutex
	err error // the first of a writer
}

// copy makes a FIFO and copies from it until its end or that of ctx.
func (o *output) copy(ctx context.Context, path string, to io.Writer) error {
	if err := unix.Mkfifo(path, 0o600); err != nil {
		return fmt.Errorf("create the pipe %s: %w", path, err)
	}
	holder, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	o.holders = append(o.holders, holder)
	fifo, err := os.Open(path)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = fifo.Close() })
	o.copies.Go(func() {
		buffer := make([]byte, 32<<10)
		for {
			n, err := fifo.Read(buffer)
			if err != nil {
				return
			}
			o.mu.Lock()
			if to != nil && o.err == nil {
				_, o.err = to.Write(buffer[:n])
			}
			o.mu.Unlock()
		}
	})
	return nil
}

// wait waits until containerd has closed the FIFOs and everything is copied.
func (o *output) wait() {
	for _, holder := range o.holders {
		_ = holder.Close()
	}
	o.copies.Wait()
}
