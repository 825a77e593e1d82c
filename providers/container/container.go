package container

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"path"
	"strings"
	"syscall"
	"time"
)

// What a Runtime answers to calls that do not fit.
var (
	// ErrNotFound is a container or image that is not here.
	ErrNotFound = errors.New("not found")
	// ErrExists is a container whose id is taken.
	ErrExists = errors.New("already exists")
	// ErrRunning is a container that runs and must not.
	ErrRunning = errors.New("is running")
	// ErrNotRunning is a container that does not run and must.
	ErrNotRunning = errors.New("is not running")
	// ErrUnsupported is what a driver cannot do.
	ErrUnsupported = errors.New("not supported by this driver")
)

// Runtime runs containers. It is safe for concurrent use.
type Runtime interface {
	// Pull gets an image, unless it is here, and returns its digest, which Spec.Image takes. progress, which may be nil, is
	// told of what has arrived.
	Pull(ctx context.Context, reference string, progress func(Progress)) (digest string, err error)
	// Create prepares a container.
	Create(ctx context.Context, spec Spec) error
	// Start starts a container, which may have run before. It returns when the command runs or cannot be run.
	Start(ctx context.Context, id string) error
	// Wait waits until a container has ended and says how. One that has not been started is ErrNotRunning.
	Wait(ctx context.Context, id string) (Exit, error)
	// List returns all containers, in the order of their ids.
	List(ctx context.Context) ([]Status, error)
	// Logs yields what a container has written, the oldest first. With Follow it goes on until the container has ended and
	// all is told, or ctx ends.
	Logs(ctx context.Context, id string, o LogOptions) iter.Seq2[Line, error]
	// Stats says what a container uses.
	Stats(ctx context.Context, id string) (Stats, error)
	// Exec runs a further command in a container and returns its exit code.
	Exec(ctx context.Context, id string, e Exec) (code int, err error)
	// Kill sends a signal to the container's first process; SIGKILL ends all of it.
	Kill(ctx context.Context, id string, signal syscall.Signal) error
	// Delete removes a container that does not run and all that belongs to it. One that is gone is no error.
	Delete(ctx context.Context, id string) error
}

// Spec describes a container.
type Spec struct {
	// ID names the container on the host: letters, digits, dots and hyphens.
	ID string `json:"id"`
	// Image is a digest that Pull has returned.
	Image string `json:"image,omitzero"`
	// Command replaces the image's entrypoint and command. Env and Dir are added to its environment and replace its
	// directory; User, such as "1000:1000", replaces its user.
	Command []string `json:"command,omitzero"`
	Env     []string `json:"env,omitzero"` // NAME=value
	Dir     string   `json:"dir,omitzero"`
	User    string   `json:"user,omitzero"`
	// Hostname is the container's, "" for its id.
	Hostname string  `json:"hostname,omitzero"`
	Mounts   []Mount `json:"mounts,omitzero"`
	// Network is the path of a network namespace. Without one the container has a loopback interface only.
	Network string `json:"network,omitzero"`
	Limits  Limits `json:"limits,omitzero"`
	// ReadOnly makes the root file system read-only.
	ReadOnly bool `json:"read_only,omitzero"`
	// Options need the runc driver.
	Options *Options `json:"options,omitzero"`
}

// Mount is a directory or file of the host in a container.
type Mount struct {
	Source   string `json:"source"`
	Target   string `json:"target"`
	ReadOnly bool   `json:"read_only,omitzero"`
}

// Limits bound what a container takes; 0 is no bound.
type Limits struct {
	Memory int64 `json:"memory,omitzero"` // bytes
	// CPU is processors: 0.5 is half the time of one.
	CPU  float64 `json:"cpu,omitzero"`
	PIDs int64   `json:"pids,omitzero"`
}

// MinMemory is the lowest limit of memory with which a container starts.
const MinMemory = 6 << 20

// idCharacters stands in for a regular expression, which would slow the start of shims (see shim/early).
const idCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-"

// CheckID says what is wrong with an id.
func CheckID(id string) error {
	if id == "" || len(id) > 63 || id[0] == '.' || id[0] == '-' || strings.Trim(id, idCharacters) != "" {
		return fmt.Errorf(
			"container id %.80q: expected 1 to 63 letters, digits, dots and hyphens, starting with a letter or digit",
			id)
	}
	return nil
}

// Check says what is wrong with a Spec, whatever the driver.
func (s Spec) Check() error {
	if err := CheckID(s.ID); err != nil {
		return err
	}
	for _, text := range append(append([]string{s.Dir, s.User, s.Hostname, s.Network}, s.Command...), s.Env...) {
		if strings.ContainsRune(text, 0) {
			return fmt.Errorf("container %s: a command, variable or path has a NUL byte", s.ID)
		}
	}
	for _, v := range s.Env {
		if name, _, ok := strings.Cut(v, "="); !ok || name == "" {
			return fmt.Errorf("container %s: variable %.80q: expected NAME=value", s.ID, v)
		}
	}
	for _, m := range s.Mounts {
		if !path.IsAbs(m.Source) || !path.IsAbs(m.Target) || path.Clean(m.Target) == "/" {
			return fmt.Errorf("container %s: mount of %q on %q: expected absolute paths other than /", s.ID, m.Source,
				m.Target)
		}
	}
	switch l := s.Limits; {
	case l.Memory < 0 || l.CPU < 0 || l.PIDs < 0:
		return fmt.Errorf("container %s: a limit is negative", s.ID)
	case l.Memory > 0 && l.Memory < MinMemory:
		return fmt.Errorf("container %s: memory limit of %d bytes: must be at least %d", s.ID, l.Memory, MinMemory)
	}
	return nil
}

// State is where a container is in its life.
type State string

// The states.
const (
	Created State = "created" // not started yet
	Running State = "running"
	Exited  State = "exited"
)

// Status is a container as List shows it.
type Status struct {
	ID    string
	State State
	// PID is that of the first process on the host, of a container that runs.
	PID int
	// Shim is the process id of its shim.
	Shim int
	// Exit is that of a container that has ended.
	Exit Exit
}

// Exit is how a container has ended.
type Exit struct {
	// Code is the exit code, 128 and the signal's number for one that a signal has ended.
	Code int `json:"code"`
	// Signal is the one that has ended it, where the driver can tell that from an exit code.
	Signal syscall.Signal `json:"signal,omitzero"`
	// OOM is set when the kernel has killed a process of it for want of memory.
	OOM bool `json:"oom,omitzero"`
	// Expired is set when the shim has killed it at its deadline.
	Expired bool `json:"expired,omitzero"`
	// Lost says why the code is not known, as after a restart of the host; Code is 255 then.
	Lost string    `json:"lost,omitzero"`
	At   time.Time `json:"at"`
}

// Progress is how far a Pull is, in bytes.
type Progress struct{ Done, Total int64 }

// Line is a line that a container has written, without its end.
type Line struct {
	Time time.Time
	// Stderr tells standard error from standard output.
	Stderr bool
	Text   string
	// Partial is a piece of a long line: the next one of the same stream goes on with it.
	Partial bool
}

// LogOptions say which lines Logs yields.
type LogOptions struct {
	// Since leaves out older lines.
	Since  time.Time
	Follow bool
}

// Stats are what a container uses.
type Stats struct {
	// Memory is without the cache of files that can be freed.
	Memory int64
	// CPU is the time of all processors since the start.
	CPU  time.Duration
	PIDs int64
}
