package rds

import (
	"context"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/aws"
)

// MachinesOf returns the machines of an account's DB instance, the one behind its endpoint first, and nil if
// it has no such instance.
func (s *Service) MachinesOf(ctx context.Context, account, instance string) ([]machinesapi.Member, error) {
	now, err := s.read(ctx, &aws.Call{Account: account})
	if err != nil {
		return nil, err
	}
	d, i := findInstance(now, instance)
	if i == nil {
		return nil, nil
	}
	members := []machinesapi.Member{}
	for _, server := range d.serversOf(i) {
		role := "Standby"
		if server.Name == d.Primary {
			role = "Primary"
		}
		members = append(members, machinesapi.Member{Name: server.Name, Label: role + " in " + server.zone()})
	}
	return members, nil
}
