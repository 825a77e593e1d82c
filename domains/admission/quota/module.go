package quota

import (
	"github.com/mulgadc/spinifex/domains/admission/quotaapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// ReconcileLeaseKey elects the gateway that recounts usage.
const ReconcileLeaseKey = "quota.reconcile"

// Module describes Service Quotas.
func Module() domainapi.Module {
	return domainapi.Module{
		Name:          "quota",
		Operations:    Operations(new(Service)),
		Calls:         []rpc.Declaration{countMethod()},
		Rights:        map[rpc.Role]func(*rpc.Rights){rpc.Gateway: gatewayRights},
		RetireMarkers: []string{LimitsBucket, UsageBucket},
	}
}

func gatewayRights(r *rpc.Rights) {
	r.AllowRead(UsageBucket, LimitsBucket)
	r.AllowWrite(UsageBucket, ">")
	r.AllowWrite(kvstore.SyncBucket, "quota.>")
}

// Wire creates the Service of a daemon or a gateway. Only RunReconciler, which gateways run, needs the lease.
func Wire(host domainapi.Host, lease *kvsync.Lease, kinds []quotaapi.Kind) (*Service, error) {
	return New(Deps{
		Node:    host.Config.Node.Name,
		Kinds:   kinds,
		Open:    host.Bucket,
		RPC:     host.RPC,
		Enforce: host.Config.Quota.Mode == config.QuotaEnforce,
		Limits:  host.Config.Quota.Limits,
		Sealer:  host.Sealer,
		Lease:   lease,
		Log:     host.Log,
		Observe: host.Observe,

		FormatEnabled: host.FormatEnabled,
	})
}

// Domain returns what the daemon runs. It must come first in the wiring list, so that an account's counters are
// removed after the resources that they count.
func (s *Service) Domain() domainapi.Domain {
	removeCounters := accountapi.Records(s.deps.Open(UsageBucket), s.deps.Open(LimitsBucket))
	return domainapi.Domain{
		Operations: Operations(s),
		Account:    accountapi.Part{Name: "quota", Remove: removeCounters},
		Loops:      s.countingLoops(),
	}
}
