package rbd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// callTimeout bounds a call whose work does not depend on the size of an image. It outlasts the pause that the loss
	// of an OSD causes.
	callTimeout = 50 * time.Second
	// fullCheckInterval is how often a call that writes checks whether it waits for a full pool.
	fullCheckInterval = 3 * time.Second

	// fenceSeconds is how long a client that may still run stays blocklisted: ten years.
	fenceSeconds = "315360000"
	// retireSeconds is how long a client that has exited stays blocklisted, for its requests that are still under way.
	retireSeconds = "3600"
)

// commonSettings follow Access.Config.
const commonSettings = `
[client]
log_to_stderr = false
err_to_stderr = true
client_mount_timeout = 20
`

// toolSettings make a tool fail where it would wait for ever.
//
// When librbd breaks the lock of a silent client, it blocklists it for an hour, which a later Fence could not extend.
// So only attachments may do that: the locks that they find belong to tools, or to clients that are fenced already.
// Ceph 16 cannot break any lock if rbd_blocklist_expire_seconds is set.
const toolSettings = `keyring = /dev/fd/4
rados_mon_op_timeout = 30
rados_osd_op_timeout = 60
rbd_cache = false
rbd_blocklist_on_break_lock = false
`

var (
	// ErrUnavailable means that the pool does not respond. Another attempt may succeed.
	ErrUnavailable = errors.New("the pool of replicated volumes is unavailable")
	// ErrNotFound means that an image, a snapshot or a lock does not exist.
	ErrNotFound = errors.New("the data is missing from the pool of replicated volumes")
	// ErrFull means that the pool accepts no writes.
	ErrFull = errors.New("the pool of replicated volumes is full: delete volumes, or ask the operator to add a disk")
)

// Access is what a client needs to reach the pool.
type Access struct {
	// Config is a ceph.conf without secrets.
	Config string
	Pool   string
	// User is without the prefix "client.". Key is its secret in base64.
	User, Key string
}

// Options configure a Pool. All are required.
type Options struct {
	// Dir gets a directory for each attachment. Encrypted images need it to be luks.Mapper.Dir.
	Dir string
	// Access is called for each operation.
	Access func(context.Context) (Access, error)
	// Full reports whether the pool is full. Ceph does not fail writes then, but makes them wait.
	Full func(context.Context) bool
}

// Pool is a pool of images. Calls for different images and attachments may run concurrently.
type Pool struct{ opts Options }

// New returns a Pool. It does no I/O.
func New(opts Options) *Pool { return &Pool{opts: opts} }

// Full reports whether writes wait for free space.
func (p *Pool) Full(ctx context.Context) bool { return p.opts.Full(ctx) }

func (p *Pool) access(ctx context.Context) (Access, error) {
	access, err := p.opts.Access(ctx)
	if err != nil {
		return Access{}, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return access, nil
}

// whileNotFull returns a context that ends with ErrFull if the pool is full after a few seconds, or later.
func (p *Pool) whileNotFull(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(fullCheckInterval):
			}
			if p.opts.Full(ctx) {
				cancel(ErrFull)
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}

func withCallTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, callTimeout, fmt.Errorf("%w: no response in %v", ErrUnavailable, callTimeout))
}

// tool is one run of "rbd" or "ceph".
type tool struct {
	*exec.Cmd
	// name is the program with its subcommand, for errors.
	name   string
	stderr bytes.Buffer
}

// newTool prepares a run. The caller must call start.
func (p *Pool) newTool(ctx context.Context, program string, args ...string) (*tool, error) {
	access, err := p.access(ctx)
	if err != nil {
		return nil, err
	}
	options := []string{"--conf", "/dev/fd/3", "--id", access.User}
	if program == "rbd" {
		options = append(options, "--rbd_default_pool="+access.Pool)
	}
	t := &tool{Cmd: exec.CommandContext(ctx, program, append(options, args...)...), name: program + " " + args[0]}
	t.Env = []string{"LC_ALL=C", "PATH=" + os.Getenv("PATH")}
	t.Stderr = &t.stderr
	keyring := fmt.Sprintf("[client.%s]\nkey = %s\n", access.User, access.Key)
	for _, content := range []string{access.Config + commonSettings + toolSettings, keyring} {
		file, err := memoryFile(content)
		if err != nil {
			t.closeFiles()
			return nil, err
		}
		t.ExtraFiles = append(t.ExtraFiles, file)
	}
	return t, nil
}

// memoryFile returns a file without a name. Unlike a pipe, it can be read twice, as Ceph does.
func memoryFile(content string) (*os.File, error) {
	fd, err := unix.MemfdCreate("ceph", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), "ceph")
	if _, err := file.WriteString(content); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

func (t *tool) closeFiles() {
	for _, file := range t.ExtraFiles {
		_ = file.Close() // it is only memory
	}
}

func (t *tool) start(ctx context.Context) error {
	defer t.closeFiles()
	if err := t.Start(); err != nil {
		return fmt.Errorf("%s: %w", t.name, causeOr(ctx, err))
	}
	return nil
}

// wait returns one of the package's errors. The exit status of the tools is an errno.
func (t *tool) wait(ctx context.Context) error {
	err := t.Wait()
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		return fmt.Errorf("%s: %w", t.name, context.Cause(ctx))
	}
	output := strings.TrimSpace(t.stderr.String())
	message := output[strings.LastIndexByte(output, '\n')+1:]
	kind := ErrUnavailable
	switch errno := syscall.Errno(t.ProcessState.ExitCode()); {
	case strings.Contains(output, "error opening pool"), strings.Contains(output, "couldn't connect"):
	case strings.Contains(output, "No space left on device"), strings.Contains(output, "Disk quota exceeded"):
		kind = ErrFull // "rbd rm" may exit with ENOENT after these, although the image exists
	case errno == unix.ENOENT:
		kind = ErrNotFound
	}
	return fmt.Errorf("%w: %s: %w: %.300s", kind, t.name, err, message)
}

func causeOr(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// output runs a tool for as long as it makes progress.
func (p *Pool) output(ctx context.Context, program string, args ...string) ([]byte, error) {
	t, err := p.newTool(ctx, program, args...)
	if err != nil {
		return nil, err
	}
	var stdout bytes.Buffer
	t.Stdout = &stdout
	if err := t.start(ctx); err != nil {
		return nil, err
	}
	err = t.wait(ctx)
	return stdout.Bytes(), err
}

// call runs a tool for at most callTimeout.
func (p *Pool) call(ctx context.Context, program string, args ...string) error {
	ctx, cancel := withCallTimeout(ctx)
	defer cancel()
	_, err := p.output(ctx, program, args...)
	return err
}

// query decodes the output of "rbd".
func (p *Pool) query(ctx context.Context, result any, args ...string) error {
	output, err := p.output(ctx, "rbd", append(args, "--format", "json")...)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(output, result); err != nil {
		return fmt.Errorf("decode the output of rbd %s: %w", args[0], err)
	}
	return nil
}

func ignoreMissing(err error) error {
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}
