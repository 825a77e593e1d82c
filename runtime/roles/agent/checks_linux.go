package agent

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/providers/machine"
	"github.com/mulgadc/spinifex/providers/machine/container"
	"github.com/mulgadc/spinifex/providers/volume/rbd"
	"github.com/mulgadc/spinifex/runtime/roles/agent/checks"
	"github.com/mulgadc/spinifex/runtime/roles/agent/functions"
	"github.com/mulgadc/spinifex/runtime/roles/agent/tasks"
)

const (
	containerRemedy = "repair or reinstall runc on the node (apt-get install --reinstall runc), " +
		"and look for denials in its kernel log (journalctl -k)"
	// diskReserve is the free space below which a failed check is blamed on the disk.
	diskReserve = 64 << 20
)

func containerPrograms() []string { return []string{"runc", "nsenter", "unshare"} }

// probes returns the checks of machines and volumes. A host without drivers has none: Offer.Fault says what it lacks.
func (h Host) probes(host domainapi.Host, pool *rbd.Pool) []checks.Probe {
	if len(h.Offer.Drivers) == 0 {
		return nil
	}
	var probes []checks.Probe
	if slices.Contains(h.Offer.Drivers, "container") {
		probes = append(probes, volumeProbe(), instanceProbe(h.Drivers["container"].(*container.Driver)))
	}
	if h.Offer.Tasks != nil {
		probes = append(probes, taskProbe(h.Drivers[machinesapi.TaskDriver].(*tasks.Driver)))
	}
	return append(probes, h.encryptedProbe(), replicatedProbe(host, pool, h.Mapper))
}

// removeCheckLeftovers removes the containers of checks that a killed agent has left. Their disks are among the
// Mapper's.
func (h Host) removeCheckLeftovers(ctx context.Context) error {
	probes := []checks.Probe{{Work: machinesapi.WorkFunctions, Clean: functions.CleanCheck}}
	if d, ok := h.Drivers["container"].(*container.Driver); ok {
		probes = append(probes, instanceProbe(d))
	}
	if d, ok := h.Drivers[machinesapi.TaskDriver].(*tasks.Driver); ok {
		probes = append(probes, taskProbe(d))
	}
	var err error
	for _, p := range probes {
		err = errors.Join(err, p.RemoveLeftovers(ctx, h.checksDir))
	}
	return err
}

// exhausted reports whether the host is out of memory, or of space in the agent's directory.
func (h Host) exhausted() bool {
	if free, err := FreeMemory(); err == nil && free < memoryReserve {
		return true
	}
	var disk syscall.Statfs_t
	return syscall.Statfs(filepath.Dir(h.checksDir), &disk) == nil && disk.Bavail*uint64(disk.Bsize) < diskReserve
}

func taskProbe(d *tasks.Driver) checks.Probe {
	return checks.Probe{
		Work:     machinesapi.WorkTasks,
		Programs: containerPrograms(),
		Remedy:   containerRemedy,
		Try:      d.Check,
		Clean:    d.CleanCheck,
	}
}

func functionProbe(d *functions.RuncDriver) checks.Probe {
	return checks.Probe{
		Work:     machinesapi.WorkFunctions,
		Programs: containerPrograms(),
		Remedy:   containerRemedy,
		Try:      d.Check,
		Clean:    functions.CleanCheck,
	}
}

func instanceProbe(d *container.Driver) checks.Probe {
	return checks.Probe{
		Work:     machinesapi.WorkInstances,
		Programs: append(containerPrograms(), "mkfs.ext4"),
		Remedy:   containerRemedy,
		Try: func(ctx context.Context, dir string) error {
			own, err := d.In(dir)
			if err != nil {
				return checks.Inconclusive(err)
			}
			return bootOnce(ctx, own, filepath.Join(dir, "root"))
		},
		Clean: func(ctx context.Context, dir string) error {
			own, err := d.In(dir)
			if err != nil {
				return err
			}
			if _, err := own.Stop(ctx, checks.Name, 0); err != nil && !errors.Is(err, machine.ErrNotFound) {
				return err
			}
			return own.Delete(ctx, checks.Name)
		},
	}
}

// bootOnce runs a machine whose image it creates at root.
func bootOnce(ctx context.Context, d machine.Driver, root string) error {
	if err := checks.WriteRoot(ctx, root); err != nil {
		return err
	}
	spec := machine.Spec{ID: checks.Name, Image: machine.Image{Root: root}, RootSize: machine.MinRootSize}
	if err := d.Create(ctx, spec); err != nil {
		return err
	}
	if err := d.Start(ctx, spec.ID, machine.Boot{CPU: 1, Memory: 128 << 20, Command: checks.Command()}); err != nil {
		return err
	}
	exit, err := d.Wait(ctx, spec.ID)
	if err != nil {
		return err
	}
	if exit.Reason == machine.ReasonLost {
		return checks.Suspect(errors.New(exit.Detail))
	}
	return checks.Verify(exit.Code)
}
