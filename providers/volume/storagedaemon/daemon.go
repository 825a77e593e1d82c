package storagedaemon

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Program is the name of the daemon's executable.
const Program = "qemu-storage-daemon"

// Files of a daemon's directory.
const (
	// DiskName is the export of the block node "disk".
	DiskName = "disk"
	// PlainName is for a link to the export of a disk that is not encrypted, so that a path tells the two kinds apart.
	PlainName = "unencrypted"
	// BackingName is the export of Config.Backing.
	BackingName = "encrypted"

	// childName has the process's ID from its start on.
	childName = "child"
	// lockName is locked for the whole life of the process.
	lockName = "lock"
	// pidName appears once the export works. The process holds a POSIX lock on it.
	pidName     = "pid"
	logName     = "log"
	monitorName = "qmp"
)

const (
	// unmountPatience is how long the kernel may take to release the export after its last user.
	unmountPatience = 3 * time.Second
	// exitPatience is how long the process may take to close its disk before it is killed.
	exitPatience = 20 * time.Second
	pollInterval = 10 * time.Millisecond
)

// ErrBusy is a disk that cannot be closed because it is still in use.
var ErrBusy = errors.New("the disk is in use")

// ErrExited means that the process has exited before its disk worked.
var ErrExited = errors.New(Program + " exited")

// Daemon is the process of one disk. Calls for one directory must not run concurrently, except those that only inspect.
type Daemon struct{ Dir string }

// Config describes a disk.
type Config struct {
	// Arguments define block nodes, of which the one named "disk" is exported. Paths are relative to the directory.
	Arguments []string
	// Secrets are readable as /dev/fd/3, /dev/fd/4 and so on.
	Secrets [][]byte
	// Backing, if set, names a block node that is exported too, for root alone.
	Backing string
}

// Find returns the path of the program.
func Find() (string, error) {
	path, err := exec.LookPath(Program)
	if err != nil {
		return "", fmt.Errorf("%s is not installed (apt-get install qemu-utils; on Debian 12, qemu-system-common)",
			Program)
	}
	return path, nil
}

// Check returns what the host lacks to run daemons.
func Check(ctx context.Context) error {
	program, err := Find()
	if err != nil {
		return err
	}
	fuse, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("the kernel has no FUSE (modprobe fuse): %w", err)
	}
	defer fuse.Close()
	help, err := exec.CommandContext(ctx, program, "--help").Output()
	if err != nil {
		return fmt.Errorf("run %s: %w", program, err)
	}
	if !bytes.Contains(help, []byte("fuse")) {
		return fmt.Errorf("%s was built without FUSE", program)
	}
	return nil
}

func (d Daemon) file(name string) string { return filepath.Join(d.Dir, name) }

// Running reports whether the process exists. It errs on the side of true, because a disk that counts as dead is
// taken from its guest.
func (d Daemon) Running() bool {
	lock, err := os.Open(d.file(lockName))
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	defer lock.Close()
	return unix.Flock(int(lock.Fd()), unix.LOCK_SH|unix.LOCK_NB) != nil
}

// pid returns the process's ID once it is ready, and 0 before that and after its end.
func (d Daemon) pid() int {
	f, err := os.Open(d.file(pidName))
	if err != nil {
		return 0
	}
	defer f.Close()
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	if err := unix.FcntlFlock(f.Fd(), unix.F_GETLK, &lock); err != nil || lock.Type == unix.F_UNLCK {
		return 0
	}
	return int(lock.Pid)
}

// IsOpen reports whether the disk is exported.
func (d Daemon) IsOpen() bool {
	if !d.Running() {
		return false
	}
	// Unless the export is mounted, this is the empty mount point. The cached size does not wait for the process.
	var stat unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, d.file(DiskName), unix.AT_STATX_DONT_SYNC, unix.STATX_TYPE, &stat)
	return err != nil || stat.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0
}

// Log returns the first MiB of the process's output.
func (d Daemon) Log() string {
	f, err := os.Open(d.file(logName))
	if err != nil {
		return ""
	}
	defer f.Close()
	output, _ := io.ReadAll(io.LimitReader(f, 1<<20)) // what was read is enough
	return string(bytes.TrimSpace(output))
}

// Start starts the process and waits until the disk works. The directory must exist. Call Close after an error.
func (d Daemon) Start(ctx context.Context, c Config) error {
	args := slices.Concat([]string{"--pidfile", d.file(pidName)}, c.Arguments, []string{
		"--chardev", "socket,id=monitor,server=on,wait=off,path=" + monitorName,
		"--monitor", "chardev=monitor",
	})
	// Virtual machines run as other users, and get a descriptor. The file's mode still applies.
	exports := map[string]string{DiskName: "node-name=disk,allow-other=on"}
	if c.Backing != "" {
		exports[BackingName] = "node-name=" + c.Backing + ",allow-other=off"
	}
	for name, options := range exports {
		if err := os.WriteFile(d.file(name), nil, 0o600); err != nil {
			return err
		}
		export := fmt.Sprintf("type=fuse,id=export-%s,%s,writable=on,mountpoint=%s", name, options, d.file(name))
		args = append(args, "--export", export)
	}
	if err := d.start(args, c.Secrets); err != nil {
		return fmt.Errorf("start %s: %w", Program, err)
	}
	if err := d.awaitStart(ctx); err != nil {
		return err
	}
	if d.pid() == 0 {
		return fmt.Errorf("%w: %.500s", ErrExited, d.failure(args))
	}
	return nil
}

// failure returns the process's last message, without the option that QEMU repeats before it.
func (d Daemon) failure(args []string) string {
	message := d.Log()
	for _, arg := range args {
		if _, after, found := strings.Cut(message, arg+": "); found {
			return after
		}
	}
	return message
}

func (d Daemon) awaitStart(ctx context.Context) error {
	if err := poll(ctx, func() bool { return d.pid() != 0 || !d.Running() }); err != nil {
		return fmt.Errorf("wait for %s to start: %w", Program, err)
	}
	return nil
}

func (d Daemon) start(args []string, secrets [][]byte) error {
	program, err := Find()
	if err != nil {
		return err
	}
	lock, err := os.Create(d.file(lockName))
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil {
		return err
	}
	log, err := os.Create(d.file(logName))
	if err != nil {
		return err
	}
	defer log.Close()

	cmd := exec.Command(program, args...)
	for _, secret := range secrets {
		pipe, err := pipeWith(secret)
		if err != nil {
			return err
		}
		defer pipe.Close()
		cmd.ExtraFiles = append(cmd.ExtraFiles, pipe)
	}
	cmd.Dir = d.Dir
	cmd.Env = []string{"LC_ALL=C"}
	cmd.Stdout, cmd.Stderr = log, log
	cmd.ExtraFiles = append(cmd.ExtraFiles, lock)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return err
	}
	// A core dump would have the key, and the OOM killer would take a disk from a guest. Both settings can fail in a
	// container, where the daemon still works.
	_ = unix.Prlimit(cmd.Process.Pid, unix.RLIMIT_CORE, &unix.Rlimit{}, nil)
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", cmd.Process.Pid), []byte("-900"), 0)
	go func() { _ = cmd.Wait() }() // the lock tells of its end, also to a later process
	return os.WriteFile(d.file(childName), []byte(strconv.Itoa(cmd.Process.Pid)), 0o600)
}

func pipeWith(secret []byte) (*os.File, error) {
	reader, writer, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	_, err = writer.Write(secret)
	if err := errors.Join(err, writer.Close()); err != nil {
		return nil, errors.Join(err, reader.Close())
	}
	return reader, nil
}

// Grow extends the disk to size bytes.
func (d Daemon) Grow(ctx context.Context, size int64) error {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", d.monitorPath())
	if err != nil {
		return fmt.Errorf("connect to %s: %w", Program, err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	responses := json.NewDecoder(conn)
	for _, command := range []string{
		`{"execute":"qmp_capabilities"}`,
		fmt.Sprintf(`{"execute":"block_resize","arguments":{"node-name":"disk","size":%d}}`, size),
	} {
		if err := runCommand(conn, responses, command); err != nil {
			return fmt.Errorf("resize the disk in %s: %w", Program, err)
		}
	}
	// The kernel caches the export's size.
	return unix.Statx(unix.AT_FDCWD, d.file(DiskName), unix.AT_STATX_FORCE_SYNC, unix.STATX_SIZE, new(unix.Statx_t))
}

// monitorPath leads through the process's working directory, because the full path can be too long for a socket.
func (d Daemon) monitorPath() string {
	return fmt.Sprintf("/proc/%d/cwd/%s", d.pid(), monitorName)
}

func runCommand(conn net.Conn, responses *json.Decoder, command string) error {
	if _, err := conn.Write([]byte(command)); err != nil {
		return err
	}
	for {
		var response struct { // neither is set in the greeting and in events
			Return json.RawMessage
			Error  *struct{ Desc string }
		}
		if err := responses.Decode(&response); err != nil {
			return err
		}
		if response.Error != nil {
			return errors.New(response.Error.Desc)
		}
		if response.Return != nil {
			return nil
		}
	}
}

// Close removes the exports and stops the process. It also cleans up after an interrupted Start or a dead process. A
// process that cannot reach its storage is killed, which loses only writes that were never flushed.
func (d Daemon) Close(ctx context.Context) error {
	if !d.IsOpen() { // it has no user, and may be stuck while it starts
		if err := d.Kill(ctx); err != nil {
			return err
		}
	}
	if err := d.awaitStart(ctx); err != nil {
		return err
	}
	for _, name := range []string{DiskName, BackingName} {
		if err := d.unmount(ctx, d.file(name)); err != nil {
			return err
		}
	}
	if pid := d.pid(); pid != 0 {
		if err := unix.Kill(pid, unix.SIGTERM); err != nil && !errors.Is(err, unix.ESRCH) {
			return fmt.Errorf("stop %s: %w", Program, err)
		}
	}
	patience, cancel := context.WithTimeout(ctx, exitPatience)
	defer cancel()
	if d.awaitExit(patience) == nil {
		return nil
	}
	if ctx.Err() != nil {
		return fmt.Errorf("wait for %s to stop: %w", Program, context.Cause(ctx))
	}
	return d.Kill(ctx)
}

// Kill stops the process immediately. The disk's user gets I/O errors, and Close is still needed.
func (d Daemon) Kill(ctx context.Context) error {
	if !d.Running() {
		return nil
	}
	if pid := cmp.Or(d.pid(), d.child()); pid != 0 {
		if err := unix.Kill(pid, unix.SIGKILL); err != nil && !errors.Is(err, unix.ESRCH) {
			return fmt.Errorf("kill %s: %w", Program, err)
		}
	}
	if err := d.awaitExit(ctx); err != nil {
		return fmt.Errorf("wait for %s to stop: %w", Program, err)
	}
	return nil
}

func (d Daemon) awaitExit(ctx context.Context) error {
	return poll(ctx, func() bool { return !d.Running() })
}

// child returns the ID of a process that may not be ready, or 0. Its working directory rules out a reused ID.
func (d Daemon) child() int {
	text, _ := os.ReadFile(d.file(childName)) // without it, the ID is invalid
	pid, err := strconv.Atoi(string(text))
	if err != nil {
		return 0
	}
	cwd, cwdErr := os.Stat(fmt.Sprintf("/proc/%d/cwd", pid))
	dir, dirErr := os.Stat(d.Dir)
	if cwdErr != nil || dirErr != nil || !os.SameFile(cwd, dir) {
		return 0
	}
	return pid
}

// unmount fails while the export is in use, because its user may still be writing. A dead export is detached anyway.
func (d Daemon) unmount(ctx context.Context, export string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, unmountPatience, ErrBusy)
	defer cancel()
	var err error
	waitErr := poll(ctx, func() bool {
		flags := unix.UMOUNT_NOFOLLOW
		if !d.Running() {
			flags |= unix.MNT_DETACH
		}
		err = unix.Unmount(export, flags)
		return !errors.Is(err, unix.EBUSY)
	})
	if waitErr != nil {
		return waitErr
	}
	if err != nil && !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.ENOENT) { // it was not mounted
		return fmt.Errorf("unmount %s: %w", export, err)
	}
	return nil
}

// poll waits until done returns true.
func poll(ctx context.Context, done func() bool) error {
	for !done() {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(pollInterval):
		}
	}
	return nil
}
