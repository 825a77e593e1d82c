package shim

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/signal"
	"path"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/container"
)

// name is what the program is called as a shim.
const name = "spinifex-container-shim"

// The files that a shim inherits.
const (
	fdReady    = 3 + iota // a pipe for the error of the start; closed without one, the container runs
	fdStarting            // with envStart: the lock that keeps other starts away
	fdConsole             // with envConsole: Config.Console
)

// The variables that select what a shim does.
const (
	envStart   = "SHIM_START" // start the container; without it a shim only adopts one
	envConsole = "SHIM_CONSOLE"
	envGuard   = "SHIM_GUARD" // the process id of the guard
)

// Config is what a shim runs.
type Config struct {
	// Command is the container itself or, with PIDFile, what starts it and ends.
	Command []string `json:"command"`
	Env     []string `json:"env,omitzero"`
	Dir     string   `json:"dir,omitzero"`
	// Task is started in place of a Command.
	Task  *Task `json:"task,omitzero"`
	tasks Tasks
	// PIDFile is where the command leaves the process id of the container.
	PIDFile string `json:"pid_file,omitzero"`
	// ErrorFile is where it says why it has failed.
	ErrorFile string `json:"error_file,omitzero"`
	// OOMFiles count, in a line "oom_kill <n>", the processes of the container that were killed for want of memory;
	// the first that exists counts.
	OOMFiles []string `json:"oom_files,omitzero"`
	// LogBytes is the size after which a log begins anew; the one before is kept. 0 takes 10 MiB.
	LogBytes int64 `json:"log_bytes,omitzero"`
	// Deadline, unless zero, is when the container is killed if Set.Renew has not moved it.
	Deadline time.Time `json:"-"`
	// Console is the master of a terminal whose output is logged as standard output.
	Console *os.File `json:"-"`
	// Guard adds a second process that replaces a killed shim at once. The exit code, the Console and the Deadline then
	// survive the shim, whether or not anybody calls Wait.
	Guard bool `json:"-"`
	// Prepare, unless nil, makes what Command needs. Start calls it while the shim's process loads. Not with Guard.
	Prepare func() error `json:"-"`
}

// Status is the process of a container.
type Status struct {
	PID int `json:"pid"`
	// Start is when it began, in ticks since the host's: a process id is used again.
	Start string `json:"start"`
	// Boot identifies the time since the host's last start.
	Boot string `json:"boot"`
	// Shim is the process that looks after it.
	Shim      int    `json:"shim"`
	ShimStart string `json:"shim_start"`
	// Guard is 0 without Config.Guard.
	Guard      int    `json:"guard,omitzero"`
	GuardStart string `json:"guard_start,omitzero"`
}

// Main is the shim in a process that was started as one, and does not return then.
func Main() { MainWith(nil) }

// MainWith is Main for a program whose containers may be Tasks.
func MainWith(tasks Tasks) {
	if os.Args[0] != name && os.Args[0] != guardName || len(os.Args) != 2 {
		return
	}
	// It ends with its container. The signals are not ignored, which its children would inherit.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM, syscall.SIGPIPE)
	syscall.CloseOnExec(fdReady)
	ready := os.NewFile(fdReady, "ready")
	role := func(dir string, ready, starting, console *os.File) error {
		return run(dir, tasks, ready, starting, console)
	}
	if os.Args[0] == guardName {
		role = guard
	}
	err := role(os.Args[1], ready, inherited(envStart, fdStarting), inherited(envConsole, fdConsole))
	if err != nil {
		_, _ = fmt.Fprint(ready, err) // whoever has started it may be gone
		os.Exit(1)
	}
	os.Exit(0)
}

// inherited is the file that a variable announces, or nil.
func inherited(variable string, fd int) *os.File {
	if os.Getenv(variable) == "" {
		return nil
	}
	syscall.CloseOnExec(fd)
	return os.NewFile(uintptr(fd), variable)
}

// errLookedAfter is a container that has a shim.
var errLookedAfter = errors.New("another shim process manages the container")

// run looks after the container of a directory until it has ended. Nothing written to ready, which it closes, means that
// the container runs.
func run(dir string, tasks Tasks, ready, starting, console *os.File) error {
	lock, err := os.OpenFile(path.Join(dir, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }() // not sooner, as would be a file that nothing refers to any more
	if starting != nil {
		err = take(lock) // a late Wait may have sent a shim that finds nothing to adopt
	} else {
		err = unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	}
	if err != nil {
		if errors.Is(err, unix.EWOULDBLOCK) {
			return errLookedAfter
		}
		return fmt.Errorf("lock %s: %w", dir, err)
	}
	if _, err := os.Stat(path.Join(dir, "exit.json")); err == nil {
		return nil // another one has seen its end
	}
	c := Config{tasks: tasks}
	if err := ReadJSON(dir, "shim.json", &c); err != nil {
		return err
	}
	log, err := openLog(dir, c.LogBytes, console)
	if err != nil {
		return err
	}
	p, err := startOrAdopt(dir, c, starting != nil)
	if err != nil || p.wait == nil {
		return err
	}
	if starting != nil {
		unlock(starting)
	}
	_ = ready.Close()
	var expired atomic.Bool
	go enforceDeadline(dir, p.pid, &expired)
	ended := make(chan container.Exit, 1)
	go func() {
		exit := p.wait()
		exit.OOM = exit.OOM || oomKilled(c.OOMFiles)
		exit.Expired = expired.Load()
		exit.At = time.Now().UTC()
		ended <- exit
		log.finish()
	}()
	if err := log.copy(); err != nil {
		fmt.Fprintln(os.Stderr, "log:", err)
	}
	// Until its exit is recorded the container stays unreaped, so that a shim that replaces this one can read it.
	defer reapAll()
	return writeExit(dir, <-ended)
}

// startOrAdopt gets the container's process and records it. It is the zero process when there is nothing to adopt.
func startOrAdopt(dir string, c Config, fresh bool) (p process, err error) {
	var st Status
	if fresh {
		if left, ok := timeLeft(dir); ok && left <= 0 {
			return p, errors.New("the deadline has passed")
		}
		p, err = start(dir, c)
	} else if err = ReadJSON(dir, "status.json", &st); err == nil {
		if p = adopt(st); c.Task != nil && c.tasks != nil {
			p = adoptTask(dir, c, st)
		}
	} else if errors.Is(err, fs.ErrNotExist) {
		return p, nil
	}
	if err != nil {
		return p, err
	}
	st = Status{PID: p.pid, Start: p.start, Boot: bootID(), Shim: os.Getpid(), ShimStart: startOf(os.Getpid())}
	if pid, err := strconv.Atoi(os.Getenv(envGuard)); err == nil {
		st.Guard, st.GuardStart = pid, startOf(pid)
	}
	err = writeJSON(dir, "status.json", st, false)
	if err != nil && fresh { // nobody would ever end it
		_ = unix.Kill(p.pid, unix.SIGKILL)
	} else if st.Guard != 0 {
		err = nil // Wait watches the guard, which is on record
	}
	return p, err
}

// process is the container's first process.
type process struct {
	pid   int
	start string
	wait  func() container.Exit
}

// start runs the command.
func start(dir string, c Config) (process, error) {
	if c.Task != nil {
		return startTask(dir, c)
	}
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return process{}, fmt.Errorf("become a child subreaper: %w", err)
	}
	files := []*os.File{nil, nil, nil}
	var err error
	if files[0], err = os.Open(os.DevNull); err != nil {
		return process{}, err
	}
	for i, pipe := range []string{"stdout", "stderr"} {
		// Not os.OpenFile, whose pipes do not block.
		fd, err := unix.Open(path.Join(dir, pipe), unix.O_RDWR|unix.O_CLOEXEC, 0)
		if err != nil {
			return process{}, fmt.Errorf("open %s: %w", pipe, err)
		}
		files[i+1] = os.NewFile(uintptr(fd), pipe)
	}
	command, err := os.StartProcess(c.Command[0], c.Command, &os.ProcAttr{Dir: c.Dir, Env: c.Env, Files: files, Sys: &syscall.SysProcAttr{Setsid: true}})
	if err != nil {
		return process{}, err
	}
	for _, f := range files {
		_ = f.Close()
	}
	pid := command.Pid
	if c.PIDFile != "" {
		if status := reap(pid); status.ExitStatus() != 0 {
			return process{}, fmt.Errorf("%s", failure(dir, c, status))
		}
		text, err := os.ReadFile(c.PIDFile)
		if err != nil {
			return process{}, err
		}
		if pid, err = strconv.Atoi(strings.TrimSpace(string(text))); err != nil {
			return process{}, fmt.Errorf("%s: %w", c.PIDFile, err)
		}
	}
	return process{pid, startOf(pid), func() container.Exit {
		status := awaitExit(pid)
		_ = unix.Kill(-pid, unix.SIGKILL) // what it has left in its group
		return exitOf(status)
	}}, nil
}

// failure is why a command that starts containers has failed.
func failure(dir string, c Config, status unix.WaitStatus) string {
	text, err := os.ReadFile(c.ErrorFile)
	if reason := lastMessage(string(text)); err == nil && reason != "" {
		return reason
	}
	reason := fmt.Sprintf("%s exited with status %d", c.Command[0], status.ExitStatus())
	// A program that cannot even be loaded writes no log.
	if message := lastMessage(pendingOutput(path.Join(dir, "stderr"))); message != "" {
		reason += ": " + message
	}
	return reason
}

// pendingOutput returns the start of what is waiting in a named pipe.
func pendingOutput(pipe string) string {
	fd, err := unix.Open(pipe, unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return ""
	}
	defer func() { _ = unix.Close(fd) }()
	text := make([]byte, 1024)
	n, _ := unix.Read(fd, text)
	return string(text[:max(n, 0)])
}

// lastMessage is that of the last line of a log of JSON objects, and the text itself when it is none.
func lastMessage(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	last := lines[len(lines)-1]
	var entry struct {
		Message string `json:"msg"`
	}
	if json.Unmarshal([]byte(last), &entry) == nil && entry.Message != "" {
		return entry.Message
	}
	return last
}

func exitOf(status unix.WaitStatus) container.Exit {
	if status.Signaled() {
		return container.Exit{Code: 128 + int(status.Signal()), Signal: status.Signal()}
	}
	return container.Exit{Code: status.ExitStatus()}
}

// adopt looks after a process that another shim has started.
func adopt(st Status) process {
	return process{st.PID, st.Start, func() container.Exit {
		lost := container.Exit{Code: 255, Lost: "the container's shim process was killed"}
		fd, err := unix.PidfdOpen(st.PID, 0)
		if err != nil || startOf(st.PID) != st.Start {
			return lost
		}
		defer func() { _ = unix.Close(fd) }()
		for {
			_, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, -1)
			if err == nil {
				break
			}
			if !errors.Is(err, unix.EINTR) {
				return lost
			}
		}
		// Until the process is reaped its status is in /proc, and afterwards with the pidfd.
		if fields := statOf(st.PID); len(fields) > statExit && fields[statStart] == st.Start {
			if status, err := strconv.Atoi(fields[statExit]); err == nil {
				return exitOf(unix.WaitStatus(status))
			}
		}
		info := unix.PidfdInfo{Mask: unix.PIDFD_INFO_EXIT}
		if unix.IoctlPidfdInfo(fd, &info) != nil || info.Mask&unix.PIDFD_INFO_EXIT == 0 {
			return lost
		}
		return exitOf(unix.WaitStatus(info.Exit_code))
	}}
}

// oomKilled reads whether a process was killed for want of memory.
func oomKilled(files []string) bool {
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			continue
		}
		for line := range strings.Lines(string(text)) {
			if n, ok := strings.CutPrefix(strings.TrimSpace(line), "oom_kill "); ok {
				return n != "0"
			}
		}
	}
	return false
}

// Indexes into statOf.
const (
	statStart = 19
	statExit  = 49
)

// statOf returns the fields of /proc/<pid>/stat after the name, which may contain anything.
func statOf(pid int) []string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)) // a process that is gone has no fields
	return strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))
}

// startOf is when a process began, in ticks since the host's start, "" for none.
func startOf(pid int) string {
	if fields := statOf(pid); len(fields) > statStart {
		return fields[statStart]
	}
	return ""
}

func bootID() string {
	text, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // without it processes are told apart by their start alone
	return strings.TrimSpace(string(text))
}
