package agent

import (
	"fmt"
	"log/slog"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/providers/container/containerd"
	"github.com/mulgadc/spinifex/providers/container/runc"
	_ "github.com/mulgadc/spinifex/providers/container/shim/early" // most shims never get as far as main
	"github.com/mulgadc/spinifex/providers/machine"
	"github.com/mulgadc/spinifex/providers/machine/container"
	"github.com/mulgadc/spinifex/providers/machine/qemu"
	"github.com/mulgadc/spinifex/runtime/roles/agent/tasks"
)

// RunShim comes first in main: it does not return in a process that a driver has started as a machine's shim.
func RunShim() { containerd.ShimMain() }

var (
	_ taskDriver   = (*tasks.Driver)(nil)
	_ usersChecker = (*tasks.Driver)(nil)
)

// ConnectTasks gives the host's tasks the cloud's services. It must come before the agent runs.
func (h Host) ConnectTasks(services TaskServices) {
	if d, ok := h.Drivers[machinesapi.TaskDriver].(*tasks.Driver); ok {
		d.Connect(tasks.Services(services))
	}
}

func openDriver(name, dir string, cfg config.Machines, log *slog.Logger) (machine.Driver, error) {
	switch name {
	case "container":
		if err := runc.LoadAppArmorProfile(); err != nil {
			log.Warn("the host's AppArmor profiles will apply to the programs of guests", "error", err)
		}
		if cfg.Containerd != "" {
			return container.NewWithContainerd(dir, cfg.Containerd)
		}
		return container.New(dir)
	case machinesapi.TaskDriver:
		return tasks.Open(dir, cfg.TaskAddress, log)
	case "qemu":
		return qemu.New(dir, qemu.Options{Accel: cfg.QEMUAccel, Kernel: cfg.QEMUKernel, Log: log})
	}
	return nil, fmt.Errorf("unknown driver %q", name)
}
