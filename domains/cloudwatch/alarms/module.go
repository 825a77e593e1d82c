package alarms

import (
	"time"

	"github.com/mulgadc/spinifex/domains/cloudwatch/cloudwatchapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// LeaseKey elects the node that evaluates alarms.
const LeaseKey = "cloudwatch.alarms"

// Targets are the services that carry out actions. They are created after the alarms, which some of them read.
type Targets struct {
	// GroupPolicies belong to EC2 Auto Scaling, and ApplicationPolicies to Application Auto Scaling.
	GroupPolicies, ApplicationPolicies cloudwatchapi.ScalingPolicies
}

// Module describes the service to every process.
func Module() domainapi.Module {
	var s Service
	return domainapi.Module{
		Name:          "alarms",
		Operations:    s.operations(),
		RetireMarkers: []string{Bucket, HistoryBucket},
	}.WithResources(s.alarms().Descriptor(), s.dashboards().Descriptor())
}

// Wire creates the daemon's Service.
func Wire(host domainapi.Host, lease *kvsync.Lease, metrics cloudwatchapi.Metrics) *Service {
	options := records.Options{
		Bucket:      host.Bucket(Bucket),
		Kinds:       kinds(),
		Events:      host.Events,
		GroupCommit: true,
		Log:         host.Log,
	}
	started := time.Now().Truncate(time.Millisecond)
	return &Service{host: host, lease: lease, metrics: metrics, records: records.New(options), started: started}
}

// States returns the reader for other services.
func (s *Service) States() cloudwatchapi.Alarms { return s }

// Domain returns what the daemon runs.
func (s *Service) Domain(targets Targets) domainapi.Domain {
	s.targets = targets
	return domainapi.Domain{
		Operations: s.operations(),
		Account:    accountapi.Part{Name: "alarms", Remove: s.removeAccount},
		Health: []domainapi.HealthCheck{
			domainapi.CheckAccounts("cloudwatch.alarms", s.records, findProblems),
			domainapi.CheckEventRelay("cloudwatch.events", s.records),
		},
		Loops: []domainapi.Loop{
			{Name: "alarms.records", Run: s.records.Run},
			{Name: LeaseKey, Lease: s.lease, Run: s.runWorkers},
		},
	}.WithResources(s.alarms().Descriptor(), s.dashboards().Descriptor())
}
