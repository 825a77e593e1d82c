package shim

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"path"
	"time"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/container"
)

// followPause is how often a log that is followed is looked at.
const followPause = 100 * time.Millisecond

// Set is the containers of a directory, each with a shim. It is what drivers have in common.
type Set struct{ dir string }

// NewSet makes the Set of a directory, which it makes if there is none.
func NewSet(dir string) (*Set, error) {
	if !path.IsAbs(dir) {
		return nil, fmt.Errorf("containers directory %q: must be an absolute path", dir)
	}
	return &Set{dir}, os.MkdirAll(dir, 0o711)
}

// Dir is the directory of a container.
func (s *Set) Dir(id string) string { return path.Join(s.dir, id) }

// hold keeps others from starting and deleting a container until release is called.
func (s *Set) hold(id string) (release func(), err error) {
	if err := container.CheckID(id); err != nil {
		return nil, err
	}
	lock, err := lockFile(s.Dir(id), "change")
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("container %s: %w", id, container.ErrNotFound)
	}
	if err != nil {
		return nil, err
	}
	starting, err := lockFile(s.Dir(id), "starting") // a start whose caller is gone may be under way
	if err != nil {
		unlock(lock)
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("container %s: %w", id, container.ErrNotFound)
		}
		return nil, err
	}
	unlock(starting)
	return func() { unlock(lock) }, nil
}

// take waits for the lock of a file, which is held until that is closed.
func take(file *os.File) error {
	for {
		if err := unix.Flock(int(file.Fd()), unix.LOCK_EX); !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

// Add makes the directory of a container, with its Spec.
func (s *Set) Add(spec container.Spec) error {
	return s.AddWith(spec, func(string) error { return nil })
}

// AddWith is Add for a driver with files of its own, which fill writes before the directory gets its name.
func (s *Set) AddWith(spec container.Spec, fill func(dir string) error) error {
	return s.add(spec, true, fill)
}

func (s *Set) add(spec container.Spec, sync bool, fill func(dir string) error) error {
	if err := spec.Check(); err != nil {
		return err
	}
	all, err := os.Open(s.dir)
	if err != nil {
		return err
	}
	defer func() { _ = all.Close() }()
	if err := take(all); err != nil { // others may add the same
		return fmt.Errorf("lock %s: %w", s.dir, err)
	}
	// Under another name first, which no id has: a container is there whole or not at all.
	aside := s.Dir("_" + spec.ID)
	if err := os.RemoveAll(aside); err != nil {
		return err
	}
	if err := os.Mkdir(aside, 0o711); err != nil {
		return err
	}
	if err := errors.Join(writeJSON(aside, "spec.json", spec, sync), fill(aside)); err != nil {
		_ = os.RemoveAll(aside)
		return err
	}
	err = os.Rename(aside, s.Dir(spec.ID))
	if errors.Is(err, fs.ErrExist) || errors.Is(err, unix.ENOTEMPTY) {
		_ = os.RemoveAll(aside)
		return fmt.Errorf("container %s: %w", spec.ID, container.ErrExists)
	}
	return err
}

// Spec returns what a container was made of.
func (s *Set) Spec(id string) (container.Spec, error) {
	var spec container.Spec
	if err := container.CheckID(id); err != nil {
		return spec, err
	}
	err := ReadJSON(s.Dir(id), "spec.json", &spec)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("container %s: %w", id, container.ErrNotFound)
	}
	return spec, err
}

// Look returns the state of a container.
func (s *Set) Look(id string) (container.Status, error) {
	if _, err := s.Spec(id); err != nil {
		return container.Status{}, err
	}
	status, err := Look(s.Dir(id))
	status.ID = id
	return status, err
}

// Want is an error unless a container is in a state.
func (s *Set) Want(id string, state container.State) (container.Status, error) {
	status, err := s.Look(id)
	switch {
	case err != nil || status.State == state:
		return status, err
	case status.State == container.Running:
		return status, fmt.Errorf("container %s: %w", id, container.ErrRunning)
	}
	return status, fmt.Errorf("container %s: %w", id, container.ErrNotRunning)
}

// List implements container.Runtime.
func (s *Set) List(context.Context) ([]container.Status, error) {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, err
	}
	out := []container.Status{}
	for _, e := range entries {
		if container.CheckID(e.Name()) != nil {
			continue
		}
		status, err := s.Look(e.Name())
		if errors.Is(err, container.ErrNotFound) {
			continue // it was deleted meanwhile
		}
		if err != nil {
			return nil, err
		}
		out = append(out, status)
	}
	return out, nil
}

// Wait implements container.Runtime.
func (s *Set) Wait(ctx context.Context, id string) (container.Exit, error) {
	if _, err := s.Spec(id); err != nil {
		return container.Exit{}, err
	}
	exit, err := Wait(ctx, s.Dir(id))
	if err != nil {
		err = fmt.Errorf("wait for container %s: %w", id, err)
	}
	return exit, err
}

// Logs implements container.Runtime.
func (s *Set) Logs(ctx context.Context, id string, o container.LogOptions) iter.Seq2[container.Line, error] {
	if _, err := s.Spec(id); err != nil {
		return func(yield func(container.Line, error) bool) { yield(container.Line{}, err) }
	}
	if !o.Follow {
		return container.ReadLog(s.Dir(id), o.Since, nil)
	}
	return container.ReadLog(s.Dir(id), o.Since, func() bool {
		if status, err := Look(s.Dir(id)); err != nil || status.State == container.Exited {
			return false
		}
		select {
		case <-ctx.Done():
			return false
		case <-time.After(followPause):
			return true
		}
	})
}

// Idle calls do for a container that does not run, which nobody starts or deletes meanwhile.
func (s *Set) Idle(id string, do func() error) error {
	return s.Locked(id, func(status container.Status) error {
		if status.State == container.Running {
			return fmt.Errorf("container %s: %w", id, container.ErrRunning)
		}
		return do()
	})
}

// Locked calls do for a container in any state, which nobody starts or deletes meanwhile.
func (s *Set) Locked(id string, do func(container.Status) error) error {
	release, err := s.hold(id)
	if err != nil {
		return err
	}
	defer release()
	status, err := s.Look(id)
	if err != nil {
		return err
	}
	return do(status)
}

// Kill implements container.Runtime for a driver whose containers end with their first process.
func (s *Set) Kill(id string, signal unix.Signal) error {
	status, err := s.Want(id, container.Running)
	if err != nil {
		return err
	}
	return Signal(s.Dir(id), status.PID, signal)
}

// Delete removes a container that does not run, and before its directory what clean removes. One that is gone is no
// error.
func (s *Set) Delete(id string, clean func() error) error {
	err := s.Idle(id, func() error {
		if err := clean(); err != nil {
			return err
		}
		return s.remove(id)
	})
	if errors.Is(err, container.ErrNotFound) {
		return os.RemoveAll(s.Dir("__" + id)) // what a Delete that was killed has left
	}
	return err
}

// remove removes the directory of a container.
func (s *Set) remove(id string) error {
	aside := s.Dir("__" + id) // not that of Add, which need not wait for this
	if err := os.RemoveAll(aside); err != nil {
		return err
	}
	// Once it has another name it is no container any more, whatever stops the rest.
	if err := os.Rename(s.Dir(id), aside); err != nil {
		return err
	}
	return os.RemoveAll(aside)
}
