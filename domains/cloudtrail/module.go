package cloudtrail

import "github.com/mulgadc/spinifex/domains/domainapi"

// Module describes CloudTrail.
func Module() domainapi.Module {
	return domainapi.Module{Name: "cloudtrail", Operations: Operations(new(Service))}
}

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain {
	return domainapi.Domain{Operations: Operations(s)}
}
