package eks

import (
	"context"
	"errors"
	"strings"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// namesInUse are those of the stores, edges, security groups, machines and owners of interfaces that records have.
func namesInUse(all []*records.Snapshot) map[string]bool {
	used := map[string]bool{}
	for _, account := range all {
		for c := range records.Each[cluster](account) {
			used[c.ID], used[c.edgeAccount()] = true, true
			used[c.securityGroupName()] = true
			for _, p := range c.Planes {
				used[p.Name], used[p.Machine], used[p.Retired] = true, true, true
			}
		}
		for n := range records.Each[node](account) {
			used[n.ID] = true
		}
	}
	return used
}

// strays finds what a deposed reconciler has made after its successor or a teardown had looked for it.
func (s *Service) strays(ctx context.Context) (garbage []machinesapi.Garbage, err error) {
	machines, machinesErr := s.listMachines(ctx)
	interfaces, interfacesErr := s.Networks.Provided(ctx, owner)
	stores, storesErr := s.Stores.List(ctx)
	all, err := s.readAll(ctx) // records are written before what they name, so they are read after it
	if err = errors.Join(err, machinesErr, interfacesErr, storesErr); err != nil {
		return nil, err
	}
	used := namesInUse(all)
	found := func(kind, id string, manual bool, remove func(context.Context) error) {
		garbage = append(garbage, machinesapi.Garbage{Kind: kind, ID: id, Reason: "not owned by any EKS cluster",
			Manual: manual, Remove: remove})
	}
	for name, m := range machines {
		if !used[name] && !gone(m) {
			found("machine", name, false, func(ctx context.Context) error { return s.retire(ctx, m, true) })
		}
	}
	for _, nic := range interfaces {
		inStrayEdge := strings.HasPrefix(nic.Account, edgePrefix) && !used[nic.Account] // it goes with the edge
		if !inStrayEdge && !used[value(nic.Attachment).Instance] {
			withdraw := func(ctx context.Context) error { return s.interfaces().Withdraw(ctx, nic.Account, nic.ID) }
			found("network interface", nic.ID, false, withdraw)
		}
	}
	for _, id := range stores {
		if !used[id] {
			found("Kubernetes store", id, true, func(ctx context.Context) error { return s.Stores.Delete(ctx, id) })
		}
	}
	return garbage, nil
}
