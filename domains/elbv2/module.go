package elbv2

import (
	"context"
	"io"
	"log/slog"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
	"github.com/mulgadc/spinifex/domains/elbv2/supervisor"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	api "github.com/mulgadc/spinifex/foundation/aws/api/elbv2"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/metrics/periodic"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// Module describes Elastic Load Balancing.
func Module() domainapi.Module {
	var s Service
	return domainapi.Module{
		Name:          "elbv2",
		Operations:    s.operations(),
		Quotas:        quotas(),
		Commands:      []domainapi.Command{{Name: dataplane.Command, InitOnly: true, Run: superviseAppliance}},
		Gateway:       publicKeysInGateway,
		RetireMarkers: []string{Bucket},
	}.WithResources(s.types().Descriptors()...)
}

// superviseAppliance runs inside a load balancer's machine. It changes the firewall and the kernel's settings there.
func superviseAppliance(ctx context.Context, _ []string, console io.Writer) error {
	appliance := supervisor.New(dataplane.Dir, slog.New(slog.NewTextHandler(console, nil)))
	appliance.TuneNetwork()
	return appliance.Run(ctx)
}

// Wire creates the daemon's Service. deps names the other services; Wire adds the rest from the host.
func Wire(host domainapi.Host, lease *kvsync.Lease, deps Deps) (*Service, error) {
	deps.Host = host
	deps.Lease = lease
	deps.Publisher = periodic.Publisher{Reporter: host.Metrics, Interval: host.Config.ReportInterval()}
	deps.Node = host.Config.Node.Name
	deps.RepairInterval = host.Config.ELBv2.RepairInterval
	deps.CPUs = host.Config.ELBv2.CPUs
	deps.RoutedByHand = host.Config.Network.Uplink == "" && host.Config.Network.Driver != config.NetworkOVN
	s := New(deps)
	return s, s.Measure(host.Meter("domains/elbv2"))
}

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain {
	return domainapi.Domain{
		Operations: s.operations(),
		Account:    accountapi.Part{Name: owner, Remove: s.removeAccount},
		Names:      names{s},
		Health:     s.healthChecks(),
		Drain:      s.remainingOn,
		Ignored:    []domainapi.IgnoredFinder{domainapi.FindIgnored(api.Service, s.records, ignoredSettings)},
		Loops: []domainapi.Loop{
			{Name: "elbv2.records", Run: s.records.Run},
			{Name: LeaseKey, Lease: s.deps.Lease, Run: s.runDataPath},
		},
	}.WithResources(s.types().Descriptors()...)
}
