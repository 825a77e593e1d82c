package quota

import (
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
)

// ReconcileLeaseKey elects the one gateway that counts.
const ReconcileLeaseKey = "quota.reconcile"

// Domain is what the service is to the daemons; the gateways have RunReconciler and Gate. Its counters are taken down
// after what they count.
func (s *Service) Domain() domainapi.Domain {
	d := domainapi.Domain{Operations: Operations(s)}
	if s != nil {
		d.Account = accountapi.Part{Name: "quota", Remove: accountapi.Records(s.deps.Open(UsageBucket), s.deps.Open(LimitsBucket))}
	}
	return d
}
