package dns

import "github.com/mulgadc/spinifex/domains/domainapi"

// ReconcileLeaseKey elects the one writer of the platform's zones.
const ReconcileLeaseKey = "dns.reconcile"

// Domain is what the service is to the cloud.
func (s *Service) Domain() domainapi.Domain {
	return domainapi.Domain{Leases: []string{ReconcileLeaseKey}, Loops: []domainapi.Loop{{Name: ReconcileLeaseKey, Run: s.Run}}}
}
