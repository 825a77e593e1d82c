package tasks

import (
	"context"
	"errors"
	"os"
	"syscall"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/providers/container"
	"github.com/mulgadc/spinifex/providers/container/runc"
	"github.com/mulgadc/spinifex/runtime/roles/agent/checks"
)

// Check runs the container of a small task, with the steps of a real one. Its files are in dir, so the driver never
// lists it. It is the Try of a checks.Probe.
func (d *Driver) Check(ctx context.Context, dir string) error {
	s, err := d.newCheckSupervisor(ctx, dir)
	if err != nil {
		return checks.Inconclusive(err)
	}
	defer func() {
		s.network.Close()
		s.users.Close()
	}()
	if err := s.createUsers(ctx); err != nil {
		return err
	}
	if err := s.createNetwork(ctx); err != nil {
		return err
	}
	if err := s.create(ctx, 0); err != nil {
		return err
	}
	if err := s.startMember(ctx, 0, runc.Membership{Network: s.network.Path()}); err != nil {
		return err
	}
	exit, err := s.runtime.Wait(ctx, s.id(0))
	if err != nil {
		return err
	}
	if exit.Lost != "" {
		return checks.Suspect(errors.New(exit.Lost))
	}
	return checks.Verify(exit.Code)
}

// newCheckSupervisor returns the supervisor of a task whose image is present, under a driver of its own.
func (d *Driver) newCheckSupervisor(ctx context.Context, dir string) (*supervisor, error) {
	containers, err := d.runtime.In(dir)
	if err != nil {
		return nil, err
	}
	image, err := containers.Images().AddLocal(checks.Name, func(root string) error {
		return checks.WriteRoot(ctx, root)
	})
	if err != nil {
		return nil, err
	}
	l := launch{Record: &machinesapi.Record{Spec: machinesapi.Spec{
		Name:      checks.Name,
		Resources: machinesapi.Resources{MilliCPU: 1000, Memory: 128 << 20},
		Task: &machinesapi.Task{
			Network:    machinesapi.NetworkNone,
			Containers: []machinesapi.Container{{Name: checks.Name, Entrypoint: checks.Command()}},
		},
	}}}
	if d.usersFault == nil {
		if l.HostID, err = d.freeHostID(checks.Name); err != nil {
			return nil, err
		}
	}
	t := (&Driver{dir: dir, log: d.log, runtime: containers}).newTask(checks.Name, l)
	t.progress.Images = []string{image}
	s := &supervisor{task: t, runtime: containers, secrets: make([]machinesapi.ContainerSecrets, 1)}
	return s, os.MkdirAll(t.file(""), 0o700)
}

// CleanCheck removes the container of Check. It is the Clean of a checks.Probe.
func (d *Driver) CleanCheck(ctx context.Context, dir string) error {
	containers, err := d.runtime.In(dir)
	if err != nil {
		return err
	}
	id := containerID(checks.Name, 0)
	err = containers.Delete(ctx, id) // it waits for a start that is under way
	if !errors.Is(err, container.ErrRunning) {
		return err
	}
	_ = containers.Kill(ctx, id, syscall.SIGKILL) // it may have ended by now
	if _, err := containers.Wait(ctx, id); err != nil {
		return err
	}
	return containers.Delete(ctx, id)
}
