package cloudmap

import (
	"github.com/mulgadc/spinifex/domains/admission/quotaapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ecs/ecsapi"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/domains/route53/route53api"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// Module describes Cloud Map.
func Module() domainapi.Module {
	var s Service
	return domainapi.Module{
		Name:       "cloudmap",
		Operations: s.operations(),
		Quotas: []quotaapi.Kind{
			quota(namespacesQuota, kindNamespace, "Namespaces per Region", 50),
			quota(servicesQuota, kindService, "Services per Region", 5000),
		},
		RetireMarkers: []string{Bucket},
	}.WithResources(s.types().Descriptors()...)
}

// Wire creates the daemon's Service.
func Wire(host domainapi.Host, lease *kvsync.Lease, services ecsapi.Services, zones route53api.Zones) *Service {
	return New(Deps{Host: host, Lease: lease, Services: services, Zones: zones})
}

// Domain returns what the daemon runs. Route 53 removes the zones of a deleted account.
func (s *Service) Domain() domainapi.Domain {
	return domainapi.Domain{
		Operations: append(s.operations(), aws.NewResolveOperation(signingName, s.resolveService)),
		Account:    accountapi.Part{Name: "cloudmap", Remove: accountapi.Records(s.deps.Host.Bucket(Bucket))},
		Ignored:    []domainapi.IgnoredFinder{domainapi.FindIgnored(signingName, s.records, ignoredSettings)},
		Loops: []domainapi.Loop{
			{Name: "cloudmap.records", Run: s.records.Run},
			{Name: LeaseKey, Lease: s.deps.Lease, Run: s.publish},
		},
	}.WithResources(s.types().Descriptors()...)
}
