package shim

import (
	"errors"
	"os"
	"path"
	"syscall"

	"github.com/mulgadc/spinifex/providers/container"
)

// taskExit keeps the exit of a task from before its removal until the log is complete.
const taskExit = "task-exit.json"

// Task is a container that is registered with containerd. containerd's own shim is then the parent of the process, and
// copies its output to this one's pipes.
type Task struct {
	Socket    string `json:"socket"`
	Namespace string `json:"namespace"`
	ID        string `json:"id"`
}

// Tasks is containerd as a shim needs it. Every call gives up in time.
type Tasks interface {
	// Create makes the process, which writes to two FIFOs and waits for Start.
	Create(t Task, stdout, stderr string) (pid int, err error)
	Start(t Task) error
	// Exit says how a task has ended.
	Exit(t Task) (container.Exit, error)
	// Remove flushes the task's output, and removes it and its container.
	Remove(t Task) error
}

// ForTask reports whether this process was started as the shim of a Task.
func ForTask() bool {
	var c Config
	return os.Args[0] == name && len(os.Args) == 2 && ReadJSON(os.Args[1], "shim.json", &c) == nil && c.Task != nil
}

func startTask(dir string, c Config) (process, error) {
	if c.tasks == nil {
		return process{}, errors.New("this program's main does not call containerd.ShimMain")
	}
	pid, err := c.tasks.Create(*c.Task, path.Join(dir, "stdout"), path.Join(dir, "stderr"))
	if err != nil {
		return process{}, err
	}
	p := adoptTask(dir, c, Status{PID: pid, Start: startOf(pid)})
	if err := c.tasks.Start(*c.Task); err != nil {
		if p.start != "" && startOf(pid) == p.start { // it may run although the answer was lost
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
		return process{}, err
	}
	return p, nil
}

func adoptTask(dir string, c Config, st Status) process {
	return process{st.PID, st.Start, func() container.Exit {
		// The kernel says when, so that no failure of containerd is taken for the end of the container.
		exit := adopt(st).wait()
		if saved := new(container.Exit); ReadJSON(dir, taskExit, saved) == nil {
			exit = *saved
		} else {
			// Only the parent learns that an init has rebooted or powered off; to others it looks killed.
			if told, err := c.tasks.Exit(*c.Task); err == nil && (exit.Lost != "" || told.Code != exit.Code) {
				exit = told
			}
			exit.OOM = oomKilled(c.OOMFiles)          // the cgroup goes with the task
			_ = writeJSON(dir, taskExit, exit, false) // only a shim that replaces this one needs it
		}
		_ = c.tasks.Remove(*c.Task) // the driver repeats it before the next start
		return exit
	}}
}
