package route53

import "github.com/mulgadc/spinifex/domains/domainapi"

const (
	// RealizeLeaseKey elects the one publisher of hosted zones.
	RealizeLeaseKey = "route53.realize"
	// VerifyLeaseKey elects the one that asks parents about delegations.
	VerifyLeaseKey = "route53.verify"
)

// Domain is what the service is to the cloud.
func (s *Service) Domain() domainapi.Domain {
	return domainapi.Domain{
		Operations: Operations(s), Quotas: quotas(), Taggable: taggable(s), Account: s.accountPart(),
		Leases: []string{RealizeLeaseKey, VerifyLeaseKey},
		Loops:  []domainapi.Loop{{Name: RealizeLeaseKey, Run: s.RunRealizer}, {Name: VerifyLeaseKey, Run: s.RunVerifier}},
	}
}
