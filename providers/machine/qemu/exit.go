package qemu

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/providers/container"
	"github.com/mulgadc/spinifex/providers/container/shim"
	"github.com/mulgadc/spinifex/providers/machine"
)

const (
	// askPause is the time between two requests to shut down: a guest that is booting misses them.
	askPause = 3 * time.Second
	// tailBytes is how much of the end of the events and of the log says why a boot has ended.
	tailBytes = 4 << 10
	// codeUnknown is the exit code of a guest that has none.
	codeUnknown = 255
)

// commandExit is the helper's last line on the console.
var commandExit = regexp.MustCompile(`(?s).*spinifex: the command exited with code ([0-9]{1,3})`)

// Wait implements machine.Driver.
func (d *Driver) Wait(ctx context.Context, id string) (machine.Exit, error) {
	// Connecting repairs what a dead caller has left. It must not hold up the replacement of a shim.
	defer alongside(ctx, func(ctx context.Context) {
		_ = d.control(ctx, id, func(*vm, *monitor) error { return nil })
	})()
	defer alongside(ctx, d.vm(id).limitEvents)()
	ended, err := d.set.Wait(ctx, id)
	if err != nil {
		return machine.Exit{}, err
	}
	m := d.vm(id)
	if err := m.load(); err != nil {
		return machine.Exit{}, err
	}
	return m.exit(ended), nil
}

// alongside runs do until stop is called.
func alongside(ctx context.Context, do func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { do(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

// Stop implements machine.Driver.
func (d *Driver) Stop(ctx context.Context, id string, grace time.Duration) (machine.Exit, error) {
	m, err := d.running(id)
	if errors.Is(err, machine.ErrNotRunning) {
		status, err := d.Status(ctx, id)
		return status.Exit, err
	}
	if err != nil {
		return machine.Exit{}, err
	}
	if grace > 0 {
		m.mark(machine.ReasonStopped)
		polite, cancel := context.WithTimeout(ctx, grace)
		defer cancel()
		defer alongside(polite, func(ctx context.Context) { d.askToStop(ctx, m) })()
		if exit, err := d.Wait(polite, id); err == nil || ctx.Err() != nil {
			return exit, err
		}
	}
	if err := d.kill(m, machine.ReasonKilled); err != nil && !errors.Is(err, machine.ErrNotRunning) {
		return machine.Exit{}, err
	}
	return d.Wait(ctx, id)
}

// askToStop asks the helper or presses the power button, until ctx ends. If neither works the guest is killed anyway.
func (d *Driver) askToStop(ctx context.Context, m *vm) {
	for ctx.Err() == nil {
		if !m.Direct || m.ask(ctx, courtesyTimeout, "shut_down") != nil {
			_ = d.control(ctx, m.id, func(_ *vm, q *monitor) error { return q.run(ctx, "system_powerdown", nil) })
		}
		_ = retry.Sleep(ctx, askPause)
	}
}

func (d *Driver) kill(m *vm, why machine.Reason) error {
	m.mark(why)
	return d.set.Kill(m.id, unix.SIGKILL)
}

// mark notes why the driver ends a boot. A full disk must not keep it from doing so.
func (m *vm) mark(why machine.Reason) { _ = os.WriteFile(m.file("ended-"+string(why)), nil, 0o600) }

func (m *vm) marked(why machine.Reason) bool {
	_, err := os.Stat(m.file("ended-" + string(why)))
	return err == nil
}

// exit says how a boot has ended. The answer is kept, as it may take reading the log.
func (m *vm) exit(ended container.Exit) machine.Exit {
	var exit machine.Exit
	if shim.ReadJSON(m.dir, "exit.json", &exit) != nil || !exit.At.Equal(ended.At) {
		exit = m.explain(ended)
		exit.At = ended.At
		_ = shim.WriteJSON(m.dir, "exit.json", exit)
	}
	return exit
}

func (m *vm) explain(ended container.Exit) machine.Exit {
	exit := machine.Exit{Reason: machine.ReasonExited, Code: ended.Code}
	switch cause := m.shutdownCause(); {
	case cause == "guest-panic":
		exit.Code, exit.Detail = codeUnknown, "the guest's kernel panicked"
	case strings.HasPrefix(cause, "guest-"):
		return m.guestExit(cause)
	case ended.Expired:
		exit.Reason = machine.ReasonExpired
	case m.marked(machine.ReasonKilled):
		exit.Reason = machine.ReasonKilled
	case m.marked(machine.ReasonLost):
		exit.Reason, exit.Detail = machine.ReasonLost, "the start was interrupted"
	case ended.Lost != "":
		exit.Reason, exit.Detail = machine.ReasonLost, ended.Lost
	default:
		exit.Detail = strings.TrimSuffix("QEMU exited: "+m.lastOutput(true), ": ")
		if exit.Code == 0 { // as after SIGTERM, which is no success of the guest
			exit.Code = codeUnknown
		}
	}
	return exit
}

// guestExit explains a boot that the guest has ended.
func (m *vm) guestExit(cause string) machine.Exit {
	exit := machine.Exit{Reason: machine.ReasonPowerOff}
	if cause == "guest-reset" {
		exit.Reason = machine.ReasonReboot
	} else if len(m.Command) > 0 {
		if found := commandExit.FindStringSubmatch(m.lastOutput(false)); found != nil {
			exit.Reason = machine.ReasonExited
			exit.Code, _ = strconv.Atoi(found[1])
		}
	}
	if m.marked(machine.ReasonStopped) {
		exit.Reason = machine.ReasonStopped
	}
	return exit
}

// lastOutput is the end of this boot's console, or of QEMU's messages.
func (m *vm) lastOutput(stderr bool) string {
	var text []byte
	for line, err := range container.ReadLog(filepath.Dir(m.dir), m.Started, nil) {
		if err != nil || line.Stderr != stderr {
			continue
		}
		if text = append(text, line.Text...); !line.Partial {
			text = append(text, '\n')
		}
		text = text[max(len(text)-tailBytes, 0):]
	}
	return strings.TrimSpace(string(text))
}
