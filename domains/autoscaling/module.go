package autoscaling

import (
	"github.com/mulgadc/spinifex/domains/autoscaling/autoscalingapi"
	"github.com/mulgadc/spinifex/domains/cloudwatch/cloudwatchapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// LeaseKey elects the node that launches and terminates the instances of groups.
	LeaseKey = "autoscaling.groups"

	signingName      = "autoscaling"
	servicePrincipal = "autoscaling.amazonaws.com"
)

// Deps is what the Service needs of other services, besides their public APIs.
type Deps struct {
	Work   sqsapi.WorkQueues
	Alarms cloudwatchapi.Alarms
	// Managed are the node groups of EKS. It may be nil.
	Managed autoscalingapi.ManagedGroups
}

// Module describes the service to every process.
func Module() domainapi.Module {
	var s Service
	return domainapi.Module{
		Name:          "autoscaling",
		Operations:    s.operations(),
		RetireMarkers: []string{Bucket},
	}.WithResources(s.groups().Descriptor())
}

// Wire creates the daemon's Service.
func Wire(host domainapi.Host, lease *kvsync.Lease, deps Deps) *Service {
	options := records.Options{Bucket: host.Bucket(Bucket), Kinds: kinds(), Events: host.Events, Log: host.Log}
	return &Service{host: host, lease: lease, deps: deps, records: records.New(options)}
}

// Groups returns the groups as their policies see them.
func (s *Service) Groups() autoscalingapi.Groups { return resizer{s} }

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain {
	return s.withManagedGroups(domainapi.Domain{
		Operations: s.operations(),
		Account:    accountapi.Part{Name: signingName, Remove: s.removeAccount},
		Health: []domainapi.HealthCheck{
			domainapi.CheckAccounts("autoscaling.groups", s.records, findProblems),
			domainapi.CheckEventRelay("autoscaling.events", s.records),
		},
		Ignored: []domainapi.IgnoredFinder{domainapi.FindIgnored(signingName, s.records, findIgnored)},
		Loops: []domainapi.Loop{
			{Name: "autoscaling.records", Run: s.records.Run},
			{Name: "autoscaling.notices", Run: s.runDeliveries},
			{Name: LeaseKey, Lease: s.lease, Run: s.runWorkers},
		},
	}.WithResources(s.groups().Descriptor()))
}
