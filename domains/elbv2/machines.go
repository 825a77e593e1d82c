package elbv2

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// owner marks the appliances' machines.
	owner = "elbv2"
	// orphanAge is how long an interface may exist without a record: a call that makes both has ended by then.
	orphanAge = 2 * time.Minute
)

func newMachineName() string { return "elb-" + newID() }

func (s *Service) machineSpec(b *balancer, z zone, a appliance) machinesapi.Spec {
	return machinesapi.Spec{
		Name: a.Machine, Owner: owner, Starts: a.Starts, Revision: a.Starts,
		Driver: "container", Image: machinesapi.Image{Packages: elbv2api.Packages()},
		Helper: true, Command: []string{machinesapi.HelperPath, dataplane.Command},
		Resources:   machinesapi.Resources{MilliCPU: int64(s.deps.CPUs) * 1000, Memory: int64(s.deps.CPUs) * 512 << 20},
		ScratchSize: 512 << 20, StopTimeout: 5 * time.Second,
		Ports: []machinesapi.Port{{Interface: z.Interface, Device: "eth0"}},
		// It is not relocatable, because such a machine is killed when its node loses the store.
		Placement: machinesapi.Placement{Strategy: machinesapi.Spread, Group: "elb-" + b.ID},
	}
}

// ensureMachine makes the machine that a stored appliance calls for. It returns nil while an earlier machine still has
// the zone's interface.
func (p *pass) ensureMachine(ctx context.Context, b *balancer, z zone, a appliance) (*machinesapi.Machine, error) {
	spec := p.s.machineSpec(b, z, a)
	switch m := p.machines[a.Machine]; {
	case m != nil && m.Spec.Revision >= spec.Revision:
		return m, nil
	case m != nil:
		spec.Image, spec.Resources, spec.Placement = m.Spec.Image, m.Spec.Resources, m.Spec.Placement
		started, err := p.s.deps.Machines.Ensure(ctx, b.Account, spec)
		if errors.Is(err, machinesapi.ErrNoCapacity) {
			return m, nil // the next repair moves it
		}
		return started, err
	case p.plugged[z.Interface]:
		return nil, nil
	case a.Avoid != "":
		spec.Placement.Node = p.otherNode(ctx, spec, a.Avoid)
	}
	return p.s.deps.Machines.Ensure(ctx, b.Account, spec)
}

// otherNode returns a node with room for a replacement, if possible one without an appliance of the same balancer. With
// "" placement is free to choose.
func (p *pass) otherNode(ctx context.Context, spec machinesapi.Spec, avoid string) string {
	siblings := map[string]int{}
	for _, m := range p.machines {
		if m.Spec.Placement.Group == spec.Placement.Group && !m.State.AtRest() {
			siblings[m.Node]++
		}
	}
	nodes, _ := p.s.deps.Machines.Nodes(ctx) // Ensure reports a store that fails
	for _, n := range slices.SortedStableFunc(slices.Values(nodes), func(a, b machinesapi.Node) int {
		return cmp.Or(siblings[a.Name]-siblings[b.Name], a.Machines-b.Machines)
	}) {
		spec.Placement.Node = n.Name
		if _, err := p.s.deps.Machines.Fits(ctx, spec, 1); err == nil && n.Name != avoid {
			return n.Name
		}
	}
	return ""
}

// sweep removes the machines and interfaces that no record names. They were listed before the records were read, and
// names are never used again, so even a deposed leader removes nothing that is wanted.
func (p *pass) sweep(ctx context.Context, accounts []*records.Snapshot, interfaces []*ec2api.Interface) (err error) {
	keep := map[string]bool{} // machines, interfaces, and accounts that cannot be read
	for _, account := range accounts {
		keep[account.Account] = account.Fault() != nil
		v := newView(account)
		for b := range records.Each[balancer](account) {
			for _, z := range b.Zones {
				keep[z.Interface], keep[v.appliances(b)[z.ID].Machine] = true, true
			}
		}
	}
	for name, m := range p.machines {
		if !keep[name] && !keep[m.Account] && m.State != machinesapi.Terminated {
			err = errors.Join(err, p.retire(ctx, m))
		}
	}
	for _, eni := range interfaces {
		if keep[eni.ID] || keep[eni.Account] {
			continue
		}
		if p.due(eni.Created.Add(orphanAge)) {
			err = errors.Join(err, p.s.interfaces().Withdraw(ctx, eni.Account, eni.ID))
		}
	}
	for name, l := range p.links {
		if !keep[name] {
			l.stop()
			delete(p.links, name)
		}
	}
	return err
}

// retire does not wait for a node that is lost.
func (p *pass) retire(ctx context.Context, m *machinesapi.Machine) error {
	if m.State != machinesapi.ShuttingDown {
		return p.s.deps.Machines.Retire(ctx, m.Account, m.Spec.Name)
	}
	if !m.Unreachable || m.Spec.Force {
		return nil
	}
	spec := m.Spec
	spec.Force = true
	_, err := p.s.deps.Machines.Ensure(ctx, m.Account, spec)
	return err
}
