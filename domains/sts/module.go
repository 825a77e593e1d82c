package sts

import "github.com/mulgadc/spinifex/domains/domainapi"

// Module describes STS.
func Module() domainapi.Module {
	return domainapi.Module{Name: "sts", Operations: Operations(new(Service))}
}

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain {
	return domainapi.Domain{Operations: Operations(s)}
}
