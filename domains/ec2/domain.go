package ec2

import (
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ec2/instance"
)

// InstanceLeaseKey names the lease whose holder reconciles instances with their machines.
const InstanceLeaseKey = instance.LeaseKey

// Domain describes the service to the runtime. On a nil Service it returns only the metadata.
func (s *Service) Domain() domainapi.Domain {
	if s == nil {
		s = &Service{}
	}
	return domainapi.Domain{
		Operations: Operations(s),
		Quotas:     Quotas(),
		Taggable:   Taggable(s),
		Account:    s.AccountPart(),
		Names:      s.Names(),
		Garbage:    s.StorageGarbage(),
		Health:     []domainapi.HealthCheck{s.InstanceHealth(), s.VolumeHealth()},
		Loops: []domainapi.Loop{
			{Name: "ec2.records", Run: s.Run},
			{Name: InstanceLeaseKey, Run: s.RunInstanceLoop},
		},
		Leases: []string{InstanceLeaseKey},
	}
}
