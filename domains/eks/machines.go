package eks

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

// fleet is the service's machines by name.
type fleet map[string]*machinesapi.Machine

func (s *Service) listMachines(ctx context.Context) (fleet, error) {
	all, err := s.Machines.List(ctx, owner)
	byName := fleet{}
	for _, m := range all {
		byName[m.Spec.Name] = m
	}
	return byName, err
}

func gone(m *machinesapi.Machine) bool { return m == nil || m.State == machinesapi.Terminated }

// errPreparing marks the progress of an image's build, which a resource that is being created shows immediately.
var errPreparing = errors.New("its machine has not started yet")

// checkRunning says why a machine cannot be spoken to.
func checkRunning(m *machinesapi.Machine) error {
	switch {
	case m == nil:
		return errors.New("its machine has not been created")
	case m.Unreachable:
		return machinesapi.ErrUnreachable
	case m.Preparing():
		return fmt.Errorf("%w: %s", errPreparing, m.Message)
	case m.State != machinesapi.Running:
		return fmt.Errorf("its machine is %s %s", m.State, m.Message)
	}
	return nil
}

// runMachine makes a machine, old if it exists, with those interfaces as eth0, eth1, and writes nothing if it has them.
func (s *Service) runMachine(ctx context.Context, account string, old *machinesapi.Machine, spec machinesapi.Spec,
	nics ...*ec2api.Interface) (m *machinesapi.Machine, err error) {
	for i, nic := range nics {
		spec.Ports = append(spec.Ports, machinesapi.Port{Interface: nic.ID, Device: fmt.Sprint("eth", i)})
	}
	if m = old; m != nil { // it may be an earlier release's
		spec.Image, spec.Resources, spec.ScratchSize = m.Spec.Image, m.Spec.Resources, m.Spec.ScratchSize
	}
	if m == nil || !slices.Equal(m.Spec.Ports, spec.Ports) || !slices.Equal(m.Spec.Volumes, spec.Volumes) {
		if m, err = s.Machines.Ensure(ctx, account, spec); err != nil {
			return old, err
		}
	}
	for _, nic := range nics {
		if value(nic.Attachment).Host != m.Node {
			err = errors.Join(err, s.Networks.Place(ctx, nic.Account, nic.ID, m.Node))
		}
	}
	return m, err
}

// retire has a machine deleted. With force, or if its host is lost, it does not get to shut down.
func (s *Service) retire(ctx context.Context, m *machinesapi.Machine, force bool) (err error) {
	if gone(m) {
		return nil
	}
	if m.State != machinesapi.ShuttingDown {
		err = s.Machines.Retire(ctx, m.Account, m.Spec.Name)
	}
	if spec := m.Spec; err == nil && !spec.Force && (force || m.Unreachable) {
		spec.Force = true
		_, err = s.Machines.Ensure(ctx, m.Account, spec)
	}
	return err
}

// unplug deletes the interface of a node or a control plane whose machine is gone.
func (s *Service) unplug(ctx context.Context, account, name string) error {
	networks, err := s.networks(ctx, account)
	if err != nil {
		return err
	}
	if nic := ec2api.PrimaryInterface(networks, name); nic != nil {
		return s.interfaces().Withdraw(ctx, account, nic.ID)
	}
	return nil
}
