package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"sync"
	"syscall"

	"github.com/mulgadc/spinifex/domains/machines/lifecycle"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/ssm/sessionapi"
	"github.com/mulgadc/spinifex/providers/container"
	"github.com/mulgadc/spinifex/providers/machine"
)

// Streams reach the machines of this node.
func (a *Agent) Streams() machinesapi.Streams { return localStreams{agent: a} }

type localStreams struct{ agent *Agent }

// driver returns that of an account's running machine.
func (s localStreams) driver(ctx context.Context, account, name string) (machine.Driver, error) {
	r := s.agent.assigned(s.agent.opts.Records.Snapshot(machinesapi.Cloud), name)
	if r == nil { // the caller's copy of the records may be ahead
		cloud, err := s.agent.readCloud(ctx)
		if err != nil {
			return nil, err
		}
		r = s.agent.assigned(cloud, name)
	}
	if r == nil || r.Account != account {
		return nil, machinesapi.ErrNotFound
	}
	d, err := s.agent.driver(r.Driver)
	if err != nil {
		return nil, err
	}
	seen, err := status(ctx, d, name)
	if err == nil && (seen.State != machine.Running || !lifecycle.BootedBy(seen.Token, r.UID)) {
		err = machine.ErrNotRunning
	}
	return d, err
}

// streamError translates the errors of drivers to those of machinesapi.
func streamError(name string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, machine.ErrNotRunning):
		err = machinesapi.ErrNotRunning
	case errors.Is(err, machine.ErrUnsupported), errors.Is(err, machine.ErrNotFound):
		err = fmt.Errorf("%w: %w", machinesapi.ErrInvalid, err)
	}
	return fmt.Errorf("%.80s: %w", name, err)
}

// Dial implements machinesapi.Streams.
func (s localStreams) Dial(ctx context.Context, account, name, network, address string) (net.Conn, error) {
	d, err := s.driver(ctx, account, name)
	if err != nil {
		return nil, streamError(name, err)
	}
	conn, err := dialGuest(ctx, d, name, network, address)
	return conn, streamError(name, err)
}

// remoteDialer is a driver that can connect from a machine to another host.
type remoteDialer interface {
	DialRemote(ctx context.Context, id, address string) (net.Conn, error)
}

// invalidDestination is machinesapi.ErrInvalid with a text that users can be shown.
type invalidDestination string

// Error implements error.
func (e invalidDestination) Error() string { return string(e) }

// Is serves errors.Is.
func (invalidDestination) Is(target error) bool { return target == machinesapi.ErrInvalid }

func dialGuest(ctx context.Context, d machine.Driver, name, network, address string) (net.Conn, error) {
	if remote, ok := d.(remoteDialer); ok && network == sessionapi.RemoteNetwork {
		conn, err := remote.DialRemote(ctx, name, address)
		if bad, ok := errors.AsType[*net.AddrError](err); ok {
			return nil, invalidDestination(bad.Error())
		}
		return conn, err
	}
	dialer, ok := d.(machine.Dialer)
	if !ok {
		return nil, fmt.Errorf("connections into a machine are %w", machine.ErrUnsupported)
	}
	conn, err := dialer.Dial(ctx, name, network, address)
	if errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%.200s: %w", address, machinesapi.ErrRefused)
	}
	return conn, err
}

// Run implements machinesapi.Streams.
func (s localStreams) Run(ctx context.Context, account, name string, p machinesapi.Process) (int, error) {
	d, err := s.driver(ctx, account, name)
	if err != nil {
		return 0, streamError(name, err)
	}
	if len(p.Args) == 0 {
		return 0, streamError(name, fmt.Errorf("%w: expected a command", machinesapi.ErrInvalid))
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	e := machine.Exec{Container: p.Container, Command: p.Args, Env: p.Env, User: p.User}
	if p.Terminal != nil {
		e.Terminal = &container.Terminal{Size: container.WindowSize(*p.Terminal), Resize: windowSizes(ctx, p.Resize)}
	}
	pipes := stdioPipes{fail: cancel}
	e.Stdin, e.Stdout, e.Stderr = pipes.input(p.Stdin), pipes.output(p.Stdout), pipes.output(p.Stderr)
	var code int
	if ctx.Err() == nil {
		code, err = d.Exec(ctx, name, e)
	}
	pipes.close()
	return code, streamError(name, cmp.Or(context.Cause(ctx), err))
}

func windowSizes(ctx context.Context, from <-chan machinesapi.WindowSize) <-chan container.WindowSize {
	to := make(chan container.WindowSize)
	go func() {
		for ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case size, ok := <-from:
				if !ok {
					return
				}
				select {
				case <-ctx.Done():
				case to <- container.WindowSize(size):
				}
			}
		}
	}()
	return to
}

// stdioPipes stand between a caller and a driver. Given the caller's own reader and writers, os/exec would wait for
// input that never comes, turn a failed read into the end of the input, and cut off output that is read slowly.
type stdioPipes struct {
	fail    func(error)
	files   []*os.File
	outputs sync.WaitGroup
	writing sync.Mutex
}

func (s *stdioPipes) input(from io.Reader) io.Reader {
	if from == nil {
		return nil
	}
	r, w, err := os.Pipe()
	if err != nil {
		s.fail(err)
		return nil
	}
	s.files = append(s.files, r, w)
	go func() {
		var unread error // the process need not read all of its input
		_, err := io.Copy(writerFunc(func(p []byte) (n int, _ error) {
			n, unread = w.Write(p)
			return n, unread
		}), from)
		if err == nil {
			_ = w.Close()
		} else if unread == nil {
			s.fail(fmt.Errorf("read the input: %w", err))
		}
	}()
	return r
}

func (s *stdioPipes) output(to io.Writer) io.Writer {
	if to == nil {
		return io.Discard
	}
	r, w, err := os.Pipe()
	if err != nil {
		s.fail(err)
		return nil
	}
	s.files = append(s.files, w)
	s.outputs.Go(func() {
		defer r.Close()
		_, err := io.Copy(writerFunc(func(p []byte) (int, error) {
			s.writing.Lock()
			defer s.writing.Unlock()
			return to.Write(p)
		}), r)
		if err != nil {
			s.fail(fmt.Errorf("write the output: %w", err))
			_, _ = io.Copy(io.Discard, r) // the driver has yet to kill the process
		}
	})
	return w
}

// close waits until all output is written.
func (s *stdioPipes) close() {
	for _, f := range s.files {
		_ = f.Close()
	}
	s.outputs.Wait()
}

type writerFunc func([]byte) (int, error)

// Write implements io.Writer.
func (f writerFunc) Write(p []byte) (int, error) { return f(p) }
