package rds

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// strayServers finds what a deposed leader has made for a server after its successor removed it.
func (s *Service) strayServers(ctx context.Context) (garbage []machinesapi.Garbage, err error) {
	// Records are written before what they name, so they are read after it.
	accounts, err := s.providedServers(ctx)
	if err != nil {
		return nil, err
	}
	all, err := s.records.ReadAll(ctx)
	for _, account := range all {
		err = errors.Join(err, account.Fault())
		for d := range records.Each[database](account) {
			for _, server := range d.Servers {
				delete(accounts, server.Name)
			}
		}
	}
	for name, account := range accounts {
		garbage = append(garbage, machinesapi.Garbage{
			Kind: "database server", ID: name, Reason: "not owned by any database", Manual: true,
			Remove: func(ctx context.Context) error {
				_, err := s.removeServer(ctx, account, name)
				return err
			},
		})
	}
	return garbage, err
}

// providedServers returns the account of each server that has a machine, a volume or an interface.
func (s *Service) providedServers(ctx context.Context) (map[string]string, error) {
	accounts := map[string]string{}
	machines, machinesErr := s.Machines.List(ctx, signingName)
	for _, m := range machines {
		if m.State != machinesapi.Terminated {
			accounts[m.Spec.Name] = m.Account
		}
	}
	disks, disksErr := s.Storage.Disks(ctx)
	for name, v := range disks.Volumes {
		if v.Service == signingName && !v.Deleted {
			accounts[name] = v.Account
		}
	}
	interfaces, interfacesErr := s.Networks.Provided(ctx, signingName)
	for _, nic := range interfaces {
		if nic.Attachment != nil {
			accounts[nic.Attachment.Instance] = nic.Account
		}
	}
	return accounts, errors.Join(machinesErr, disksErr, interfacesErr)
}

// removeAccount deletes the databases, without snapshots, and then the other records.
func (s *Service) removeAccount(ctx context.Context, account string) (int, error) {
	now, err := s.records.Read(ctx, account)
	if err != nil {
		return 0, err
	}
	left := slices.Collect(records.Each[database](now))
	for _, old := range left {
		_, err := records.Change(ctx, s.records, func(tx *records.Tx) (none, error) {
			if d := records.Edit[database](tx, account, old.ID); d != nil && !value(d.Deletion).Committed {
				d.Deletion, d.Upgrade = &deletion{}, nil
				d.enterAll(deleting, time.Now())
				d.commitDeletion(tx)
				d.save(tx)
			}
			return none{}, nil
		}, account)
		if err != nil {
			return len(left), err
		}
	}
	if len(left) > 0 {
		return len(left), nil
	}
	return accountapi.Records(s.Bucket(Bucket))(ctx, account)
}
