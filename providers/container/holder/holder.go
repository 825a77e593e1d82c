package holder

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"
)

// Name is the first argument of a program that is started as a holder.
const Name = "spinifex-sandbox"

// The files that a holder inherits. It reads a Plan from its standard input.
const (
	// EventsFD receives Events as JSON.
	EventsFD = 3 + iota
	// OutputFD becomes the standard output and error of the sandbox's processes.
	OutputFD
	// UsersFD and NetworkFD are namespaces.
	UsersFD
	NetworkFD
	// DiskFD is an optional block device.
	DiskFD
	// SidecarOutputFD is optional. See Command.Sidecar.
	SidecarOutputFD
)

// Plan is what a holder does.
type Plan struct {
	Steps []Step
	// OpenFiles limits each process.
	OpenFiles uint64
	// Commands run in order, each to its end. A JSON number on the input is a signal for the first one's process.
	Commands []Command
	// ErrorFile is where a failed Command leaves its reason.
	ErrorFile string
}

// Step creates a directory or a file, and may mount something on it.
type Step struct {
	Path string
	// File makes Path a file with this Content.
	File    bool   `json:",omitzero"`
	Content []byte `json:",omitzero"`
	// Source, Type, Flags and Options are the arguments of mount, which is skipped without a Source. A bind mount is
	// read-only. Relative paths in Options start at Dir.
	Source, Type, Options, Dir string  `json:",omitzero"`
	Flags                      uintptr `json:",omitzero"`
	// Scratch empties the new file system and lets everybody write to it.
	Scratch bool `json:",omitzero"`
}

// Command is a call of runc.
type Command struct {
	// Args starts with the program's absolute path.
	Args []string
	// PIDFile, if set, is where the command leaves the ID of a process whose end also ends the sandbox.
	PIDFile string
	// Paused makes the holder send Ready, and wait for a JSON true on its input, before it runs the command.
	Paused bool
	// Sidecar makes the command write to SidecarOutputFD.
	Sidecar bool
	// Dispensable lets other watched processes outlive the command's, once all commands have run.
	Dispensable bool
}

// Event is a holder's report. It is the last one, unless Ready or Continues is set.
type Event struct {
	// Ready is sent before a paused command, and after the last command.
	Ready bool `json:",omitzero"`
	// Continues is set for the end of a dispensable process.
	Continues bool `json:",omitzero"`
	// Command is the index of the command that failed, or whose process ended. It is -1 if a Step failed.
	Command int
	// Failure is why a Step or a Command failed. Without it, Status is how the process ended.
	Failure string `json:",omitzero"`
	Status  syscall.WaitStatus
}

// Main does not return in a holder, and does nothing in other processes.
func Main() {
	hold := run
	if len(os.Args) > 0 && os.Args[0] == RootlessName {
		hold = runRootless
	} else if len(os.Args) == 0 || os.Args[0] != Name || os.Getpid() != 1 {
		return
	}
	runtime.LockOSThread() // children inherit the network namespace and the capabilities of this thread
	for fd := EventsFD; fd <= SidecarOutputFD; fd++ {
		syscall.CloseOnExec(fd)
	}
	events := json.NewEncoder(os.NewFile(EventsFD, "events"))
	_ = events.Encode(hold(events))
	os.Exit(0)
}

func run(events *json.Encoder) Event {
	input := json.NewDecoder(os.Stdin)
	var plan Plan
	if input.Decode(&plan) != nil {
		os.Exit(0)
	}
	resume := make(chan struct{}, 1)
	var mainPID atomic.Int64
	go followInput(input, resume, &mainPID)
	if err := prepare(&plan); err != nil {
		return Event{Command: -1, Failure: err.Error()}
	}
	output := os.NewFile(OutputFD, "output")
	sidecarOutput := sync.OnceValue(func() *os.File { return os.NewFile(SidecarOutputFD, "sidecar output") })
	commandByPID := map[int]int{}
	for i, command := range plan.Commands {
		if command.Paused {
			_ = events.Encode(Event{Ready: true})
			if event, ended := awaitResume(resume, commandByPID); ended {
				return event
			}
		}
		target := output
		if command.Sidecar {
			target = sidecarOutput()
		}
		pid, err := command.run(target, plan.ErrorFile)
		if err != nil {
			return Event{Command: i, Failure: err.Error()}
		}
		if pid != 0 {
			commandByPID[pid] = i
		}
		if i == 0 {
			mainPID.Store(int64(pid))
		}
	}
	_ = events.Encode(Event{Ready: true})
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, 0, nil)
		if err != nil && !errors.Is(err, syscall.EINTR) {
			return Event{Command: -1, Failure: "wait for the sandbox: " + err.Error()}
		}
		i, watched := commandByPID[pid]
		if !watched {
			continue
		}
		if !plan.Commands[i].Dispensable || len(commandByPID) == 1 {
			return Event{Command: i, Status: status}
		}
		delete(commandByPID, pid)
		mainPID.CompareAndSwap(int64(pid), 0)
		_ = events.Encode(Event{Command: i, Status: status, Continues: true})
	}
}

// followInput exits when the input closes. mainPID is 0 unless the main process is running.
func followInput(input *json.Decoder, resume chan<- struct{}, mainPID *atomic.Int64) {
	for {
		var value any
		if input.Decode(&value) != nil {
			os.Exit(0)
		}
		if number, isSignal := value.(float64); !isSignal {
			resume <- struct{}{}
		} else if pid := mainPID.Load(); pid > 0 {
			_ = syscall.Kill(int(pid), syscall.Signal(number)) // it may have just ended
		}
	}
}

// awaitResume returns early, with its Event, if a watched process has ended. No Command may be running.
func awaitResume(resume <-chan struct{}, commandByPID map[int]int) (_ Event, ended bool) {
	exits := make(chan os.Signal, 1)
	signal.Notify(exits, syscall.SIGCHLD)
	defer signal.Stop(exits)
	for {
		var status syscall.WaitStatus
		if pid, _ := syscall.Wait4(-1, &status, syscall.WNOHANG, nil); pid > 0 {
			if i, watched := commandByPID[pid]; watched {
				return Event{Command: i, Status: status}, true
			}
			continue
		}
		select {
		case <-resume:
			return Event{}, false
		case <-exits:
		}
	}
}

func prepare(plan *Plan) error {
	unix.Umask(0o022)
	if err := unix.Setns(NetworkFD, unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("enter the network namespace: %w", err)
	}
	// As a slave, the namespace does not keep what the host unmounts.
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
		return fmt.Errorf("detach the mounts from the host's: %w", err)
	}
	for _, step := range plan.Steps {
		if err := step.apply(); err != nil {
			return fmt.Errorf("prepare %s: %w", step.Path, err)
		}
	}
	return errors.Join(
		syscall.Setrlimit(unix.RLIMIT_NOFILE, &syscall.Rlimit{Cur: plan.OpenFiles, Max: plan.OpenFiles}),
		syscall.Setrlimit(unix.RLIMIT_CORE, &syscall.Rlimit{}),
		os.Chdir("/"))
}

func (s Step) apply() error {
	var err error
	if s.File {
		err = os.WriteFile(s.Path, s.Content, 0o644)
	} else if _, missing := os.Stat(s.Path); missing != nil {
		err = os.MkdirAll(s.Path, 0o755)
	}
	if err == nil && s.Dir != "" {
		err = os.Chdir(s.Dir)
	}
	if err != nil || s.Source == "" {
		return err
	}
	if err := unix.Mount(s.Source, s.Path, s.Type, s.Flags, s.Options); err != nil {
		return err
	}
	switch {
	case s.Flags&unix.MS_BIND != 0:
		return unix.Mount("", s.Path, "", s.Flags|unix.MS_REMOUNT|unix.MS_RDONLY, "")
	case s.Scratch:
		return errors.Join(unix.Rmdir(s.Path+"/lost+found"), unix.Chmod(s.Path, 0o1777))
	}
	return nil
}

// run returns the ID in the PIDFile, or 0 without one.
func (c Command) run(output *os.File, errorFile string) (pid int, err error) {
	if err := runProgram(c.Args, output); err != nil {
		return 0, fmt.Errorf("runc: %w: %s", err, lastMessage(errorFile))
	}
	if c.PIDFile == "" {
		return 0, nil
	}
	text, err := os.ReadFile(c.PIDFile)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(string(bytes.TrimSpace(text)))
}

// runProgram runs a program without input, and returns an error unless it exits with status 0.
func runProgram(args []string, output *os.File) error {
	input, err := os.Open(os.DevNull)
	if err != nil {
		return err
	}
	defer func() { _ = input.Close() }()
	process, err := os.StartProcess(args[0], args, &os.ProcAttr{Files: []*os.File{input, output, output}})
	if err != nil {
		return err
	}
	state, err := process.Wait()
	if err == nil && !state.Success() {
		return errors.New(state.String())
	}
	return err
}

// lastMessage returns the last message of runc's log.
func lastMessage(file string) string {
	text, _ := os.ReadFile(file)
	var entry struct{ Msg string }
	for line := range bytes.Lines(text) {
		_ = json.Unmarshal(line, &entry)
	}
	return entry.Msg
}
