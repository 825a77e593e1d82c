package iam

import (
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
)

// AccountsLeaseKey elects the daemon that sets up new accounts and removes deleted ones.
const AccountsLeaseKey = "iam.accounts"

// Module describes IAM.
func Module() domainapi.Module {
	var s Service
	return domainapi.Module{
		Name:          "iam",
		Operations:    Operations(&s),
		Taggable:      Taggable(&s),
		Rights:        map[rpc.Role]func(*rpc.Rights){rpc.Gateway: gatewayRights},
		RetireMarkers: []string{Bucket},
	}
}

// gatewayRights lets a gateway authenticate and authorize callers, and record when their keys were last used.
func gatewayRights(r *rpc.Rights) {
	r.AllowRead(Bucket)
	r.AllowWrite(Bucket, UsedKeys)
}

// Domain returns what the daemon runs.
func (s *Service) Domain(keeper *AccountKeeper) domainapi.Domain {
	return domainapi.Domain{
		Operations: Operations(s),
		Taggable:   Taggable(s),
		Loops:      []domainapi.Loop{{Name: AccountsLeaseKey, Run: keeper.Run}},
	}
}
