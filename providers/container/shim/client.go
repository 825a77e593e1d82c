package shim

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/container"
)

// adoptPause is how long a shim has to say that it looks after a container, before it is asked again.
const adoptPause = 20 * time.Millisecond

// Start starts a container by a shim, in a directory that exists. It returns when the container runs or cannot be started.
func Start(ctx context.Context, dir string, c Config) error {
	// The shim inherits this lock, so a start that outlives its caller still keeps a second one away.
	starting, err := lockFile(dir, "starting")
	if err != nil {
		return err
	}
	defer func() { _ = starting.Close() }()
	if err := Reset(dir); err != nil {
		return err
	}
	prepared, err := prepare(dir, c)
	if err != nil {
		return err
	}
	program, mode := name, []string{envStart + "=1"}
	if c.Guard {
		program = guardName
	}
	if c.Console != nil {
		mode = append(mode, envConsole+"=1")
	}
	err = launch(ctx, dir, program, mode, starting, c.Console)
	if err := cmp.Or(<-prepared, err); err != nil {
		return err
	}
	if _, err := os.Stat(path.Join(dir, "status.json")); err != nil {
		return errors.New("the shim was killed before the container ran")
	}
	return nil
}

// prepare writes what a shim reads. With Config.Prepare it goes on in the background, holding the lock for which the
// shim waits. shim.json comes last: a shim whose caller fails or dies half way finds none, and starts nothing.
func prepare(dir string, c Config) (<-chan error, error) {
	done := make(chan error, 1)
	write := func() error {
		if err := errors.Join(reserveExit(dir), createDeadline(dir, c.Deadline)); err != nil {
			return err
		}
		return writeJSON(dir, "shim.json", c, false)
	}
	if c.Prepare == nil {
		close(done)
		return done, write()
	}
	if err := os.RemoveAll(path.Join(dir, "shim.json")); err != nil {
		return nil, err
	}
	lock, err := lockFile(dir, "lock")
	if err != nil {
		return nil, err
	}
	go func() {
		err := c.Prepare()
		if err == nil {
			err = write()
		}
		unlock(lock)
		done <- err
	}()
	return done, nil
}

// Reset forgets the last run of a container that does not run, which is Created again.
func Reset(dir string) error {
	lock, err := lockFile(dir, "lock") // the last shim may be about to exit
	if err != nil {
		return err
	}
	defer unlock(lock)
	for _, name := range []string{"status.json", "exit.json", "deadline", taskExit} {
		if err := os.Remove(path.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// spawn starts this program as a shim or a guard. The files are fdReady and those after it.
func spawn(dir, program string, mode []string, stdout, stderr *os.File, files ...*os.File) (*os.Process, error) {
	stdin, err := os.Open(os.DevNull)
	if err != nil {
		return nil, err
	}
	defer func() { _ = stdin.Close() }()
	// Built with the race detector, it would sleep for a second at its exit.
	env := append([]string{"PATH=" + os.Getenv("PATH"), "GOMAXPROCS=1", "GORACE=atexit_sleep_ms=0"}, mode...)
	env = append(env, "GOGC=50") // collects from a heap of 2 MiB on, which its start does not reach
	return os.StartProcess("/proc/self/exe", []string{program, dir}, &os.ProcAttr{
		Env:   env,
		Files: append([]*os.File{stdin, stdout, stderr}, files...),
		Sys:   &syscall.SysProcAttr{Setsid: true},
	})
}

// launch starts a shim for what a directory has, and waits until it looks after it.
func launch(ctx context.Context, dir, program string, mode []string, starting, console *os.File) error {
	log, err := os.OpenFile(path.Join(dir, "shim.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }()
	ready, told, err := os.Pipe()
	if err != nil {
		return err
	}
	defer func() { _ = ready.Close() }()
	shim, err := spawn(dir, program, mode, log, log, told, starting, console)
	_ = told.Close()
	if err != nil {
		return fmt.Errorf("start the container's shim process: %w", err)
	}
	go func() {
		_ = ended(context.Background(), shim.Pid, startOf(shim.Pid)) // Wait alone would take a thread for as long
		_, _ = shim.Wait()                                           // what it says its files do, too
	}()
	stop := context.AfterFunc(ctx, func() { _ = ready.SetReadDeadline(time.Now()) })
	defer stop()
	text, err := io.ReadAll(ready)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
		return err
	case string(text) == errLookedAfter.Error():
		return errLookedAfter
	case len(text) > 0:
		return errors.New(string(text))
	}
	return nil
}

// Look returns the state of a directory's container as its files and the kernel have it.
func Look(dir string) (container.Status, error) {
	var out container.Status
	if err := ReadJSON(dir, "exit.json", &out.Exit); err == nil {
		out.State = container.Exited
		return out, nil
	} else if !errors.Is(err, fs.ErrNotExist) {
		return out, err
	}
	var st Status
	err := ReadJSON(dir, "status.json", &st)
	if errors.Is(err, fs.ErrNotExist) {
		out.State = container.Created
		return out, nil
	}
	if _, torn := errors.AsType[*json.SyntaxError](err); torn || err == nil && st.Boot != bootID() {
		out.State, out.Exit = container.Exited, container.Exit{Code: 255, Lost: "the host was restarted", At: bootTime()}
		return out, nil
	}
	out.State, out.PID, out.Shim = container.Running, st.PID, st.Shim
	return out, err
}

// Wait waits until a directory's container has ended. When its shim is gone it starts another one.
func Wait(ctx context.Context, dir string) (container.Exit, error) {
	for {
		now, err := Look(dir)
		if err != nil || now.State == container.Exited {
			return now.Exit, err
		}
		if now.State == container.Created {
			return container.Exit{}, container.ErrNotRunning
		}
		var st Status
		if err := ReadJSON(dir, "status.json", &st); errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return container.Exit{}, err
		}
		if st.Guard != 0 { // it replaces shims while it lives
			if err := ended(ctx, st.Guard, st.GuardStart); err != nil {
				return container.Exit{}, err
			}
			_ = ReadJSON(dir, "status.json", &st) // the shim may be another one by now
		}
		if err := ended(ctx, st.Shim, st.ShimStart); err != nil {
			return container.Exit{}, err
		}
		if _, err := os.Stat(path.Join(dir, "exit.json")); err == nil {
			continue
		}
		err = launch(ctx, dir, name, nil, nil, nil)
		if errors.Is(err, errLookedAfter) { // somebody else has started one, which is about to say so
			select {
			case <-time.After(adoptPause):
				continue
			case <-ctx.Done():
				err = context.Cause(ctx)
			}
		}
		if err != nil {
			return container.Exit{}, err
		}
	}
}

// ended waits until a process has ended. It costs no thread.
func ended(ctx context.Context, pid int, start string) error {
	fd, err := unix.PidfdOpen(pid, unix.PIDFD_NONBLOCK)
	if errors.Is(err, unix.ESRCH) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("watch process %d: %w", pid, err)
	}
	f := os.NewFile(uintptr(fd), "pidfd")
	defer func() { _ = f.Close() }()
	if startOf(pid) != start {
		return nil // another one has its number
	}
	conn, err := f.SyscallConn()
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = f.SetReadDeadline(time.Now()) })
	defer stop()
	err = conn.Read(func(fd uintptr) bool {
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
		return err == nil && n > 0
	})
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// Signal sends a signal to the first process of a directory's container, and to no other that has its number now.
func Signal(dir string, pid int, signal unix.Signal) error {
	var st Status
	if err := ReadJSON(dir, "status.json", &st); err != nil {
		return err
	}
	fd, err := unix.PidfdOpen(pid, 0)
	if errors.Is(err, unix.ESRCH) {
		return container.ErrNotRunning
	}
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(fd) }()
	if st.PID != pid || startOf(pid) != st.Start {
		return container.ErrNotRunning
	}
	err = unix.PidfdSendSignal(fd, signal, nil, 0)
	if errors.Is(err, unix.ESRCH) {
		return container.ErrNotRunning
	}
	return err
}
