package cloudformation

import (
	"context"

	"github.com/mulgadc/spinifex/domains/cloudformation/custom"
	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
	"github.com/mulgadc/spinifex/domains/cloudformation/store"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudformation"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// LeaseKey elects the node that runs the operations of stacks.
const LeaseKey = "cloudformation.stacks"

// Module describes CloudFormation to every process.
func Module() domainapi.Module {
	s := Service{store: &store.Store{}}
	return domainapi.Module{
		Name:          api.Service,
		Operations:    s.operations(),
		RetireMarkers: []string{store.Bucket},
	}.WithResources(s.descriptor())
}

// Handlers returns the handler of every resource type. They are only good for Check.
func Handlers() provider.Handlers {
	var s Service
	var responses custom.Service
	return s.handlers(responses.Handlers())
}

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain {
	runEngine := func(ctx context.Context) error { return s.engine.Run(ctx, s.lease) }
	return domainapi.Domain{
		Operations: s.operations(),
		Account:    accountapi.Part{Name: api.Service, Remove: s.removeAccount},
		Health: []domainapi.HealthCheck{
			domainapi.CheckAccounts("cloudformation.stacks", s.store.Records, findStuckStacks),
			domainapi.CheckEventRelay("cloudformation.events", s.store.Records),
		},
		Loops: []domainapi.Loop{
			{Name: "cloudformation.records", Run: s.store.Records.Run},
			{Name: LeaseKey, Lease: s.lease, Run: runEngine},
		},
	}.WithResources(s.descriptor())
}

// removeAccount deletes an account's records. The stacks go first, which stops the engine's writes. Their resources
// are removed by the services that own them.
func (s *Service) removeAccount(ctx context.Context, account string) (left int, err error) {
	left, err = records.Change(ctx, s.store.Records, func(tx *records.Tx) (int, error) {
		for stack := range records.Each[store.Stack](tx.Snapshot(account)) {
			if tx.Room() > 0 {
				tx.Delete(stack)
			}
		}
		for deleted := range records.Each[store.DeletedStack](tx.Snapshot(account)) {
			if deleted.Stack.Notifying() && tx.Room() > 0 {
				tx.Delete(deleted)
			}
		}
		snap := tx.Snapshot(account)
		return max(snap.Len(store.KindStack), len(store.NotifyingStacks(snap))), nil
	}, account)
	if left > 0 || err != nil {
		return left, err
	}
	return accountapi.Records(s.host.Bucket(store.Bucket))(ctx, account)
}
