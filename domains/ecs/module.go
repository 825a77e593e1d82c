package ecs

import (
	"context"

	"github.com/mulgadc/spinifex/domains/admission/quotaapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ecs/ecsapi"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/ssm/sessionapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ecs"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/metrics/periodic"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// Module describes ECS.
func Module() domainapi.Module {
	var s Service
	return domainapi.Module{
		Name:       "ecs",
		Operations: s.operations(),
		Quotas: []quotaapi.Kind{{
			Dimension: clustersQuota, Service: signingName, Code: "L-21C621EB", Title: "Clusters per account",
			Default: 10_000, Bucket: Bucket, Token: kindCluster, Amount: countCluster,
			Denied: func(limit int64) *aws.Error {
				return aws.Errorf(api.CodeClientException, "The account can have at most %d clusters.", limit)
			},
		}},
		Gateway:       execInGateway,
		Calls:         []rpc.Declaration{ecsapi.CredentialsCall, ecsapi.TagsCall},
		RetireMarkers: []string{Bucket},
	}.WithResources(s.types().Descriptors()...)
}

// execInGateway completes the stream URL of ExecuteCommand with the address at which the client reached the gateway.
func execInGateway(domainapi.Host) hosted.Service {
	completeURL := func(caller hosted.Caller, out *api.ExecuteCommandResponse) {
		out.Session.StreamUrl = new(sessionapi.URL(caller, *out.Session.StreamUrl))
	}
	return hosted.Service{Operations: []aws.Operation{hosted.Completing(new(Service).execOperation(), completeURL)}}
}

// Wire creates the daemon's Service. deps names the other services; Wire adds the rest from the host.
func Wire(host domainapi.Host, lease *kvsync.Lease, deps Deps) *Service {
	deps.Host = host
	deps.Lease = lease
	deps.Metrics = periodic.Publisher{Reporter: host.Metrics, Interval: host.Config.ReportInterval()}
	deps.ImageVolumesEnabled = func() bool { return host.FormatEnabled(formats.TaskImageVolumes) }
	return New(deps)
}

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain {
	return domainapi.Domain{
		Operations: s.operations(),
		Account:    accountapi.Part{Name: signingName, Remove: s.removeAccount},
		Garbage:    []machinesapi.Collector{{Name: "ecs.tasks", Find: s.findGarbage}},
		Health:     s.healthChecks(),
		Ignored:    []domainapi.IgnoredFinder{domainapi.FindIgnored(signingName, s.records, ignoredSettings)},
		Drain:      s.reportDrain,
		Loops: []domainapi.Loop{
			{Name: "ecs.records", Run: s.records.Run},
			{Name: SchedulerLeaseKey, Lease: s.deps.Lease, Run: s.schedule},
		},
	}.WithResources(s.types().Descriptors()...)
}

// ServeAgents returns the loops that serve the calls of agents. The handlers refuse a task of another node.
func (s *Service) ServeAgents() domainapi.Domain {
	credentials := func(ctx context.Context, node string, r ec2api.CredentialRequest) (*ec2api.Credentials, error) {
		return s.TaskCredentials(ctx, node, r.Account, r.Instance)
	}
	tags := func(ctx context.Context, node string, r ecsapi.TagsRequest) (map[string]string, error) {
		return s.TaskTags(ctx, node, r.Account, r.Task)
	}
	return domainapi.Domain{Loops: []domainapi.Loop{
		domainapi.Serve("ecs.credentials", s.deps.Host.RPC, ecsapi.CredentialsCall, credentials),
		domainapi.Serve("ecs.tags", s.deps.Host.RPC, ecsapi.TagsCall, tags),
	}}
}
