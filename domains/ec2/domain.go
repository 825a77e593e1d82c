package ec2

import (
	"github.com/mulgadc/spinifex/domains/domainapi"
)

// Domain is what the service is to the cloud.
func (s *Service) Domain() domainapi.Domain {
	return domainapi.Domain{
		Operations: Operations(s), Quotas: Quotas(), Taggable: Taggable(s), Account: s.AccountPart(), Names: s.Names(),
		Garbage: s.storageGarbage(),
		Health:  s.healthChecks(),
		Loops:   []domainapi.Loop{{Name: "ec2.records", Run: s.Run}, {Name: InstanceLeaseKey, Run: s.runInstanceLoop}},
		Leases:  []string{InstanceLeaseKey},
	}
}
