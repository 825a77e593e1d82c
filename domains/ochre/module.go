package ochre

import (
	"cmp"
	"context"
	"slices"

	"github.com/mulgadc/spinifex/domains/admission/quotaapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/domains/ochre/catalog"
	"github.com/mulgadc/spinifex/domains/ochre/engine"
	"github.com/mulgadc/spinifex/domains/ochre/fleet"
	"github.com/mulgadc/spinifex/domains/s3/s3api"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/bedrock"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

// LeaseKey elects the node that monitors the endpoints and reclaims idle ones.
const LeaseKey = fleet.ReaperLease

// Module describes Ochre, the service behind the Bedrock APIs.
func Module() domainapi.Module {
	var s Service
	return domainapi.Module{
		Name:       "ochre",
		Operations: s.allOperations(),
		Quotas: []quotaapi.Kind{
			quota(kindGuardrail, "Guardrails", 100),
			quota(kindProfile, "Inference profiles", 1000),
			quota(kindThroughput, "Provisioned throughputs", 2),
		},
		Rights:        map[rpc.Role]func(*rpc.Rights){rpc.Gateway: gatewayRights},
		RetireMarkers: []string{Bucket},
	}.WithResources(s.types().Descriptors()...)
}

// gatewayRights lets a gateway place endpoints, reach their engines and record usage.
func gatewayRights(r *rpc.Rights) {
	r.AllowRead(Bucket)
	r.AllowWrite(Bucket, GatewayKeys()...)
	r.AllowOpenStreams(fleet.Address("*", r.Node))
}

// Wire creates the Service that a process's daemon and gateway share. lease and daemon are nil without a daemon.
// Otherwise Wire completes daemon.Local, whose MemoryMiB and Drained the caller sets, from the settings.
func Wire(
	host domainapi.Host, lease *kvsync.Lease, logs logsapi.Writer, buckets s3api.Buckets, daemon *Daemon,
) *Service {
	settings := host.Config.Ochre
	if daemon != nil {
		daemon.Lease = lease
		daemon.Local.Dir = cmp.Or(settings.Dir, host.Config.Node.DataDir)
		daemon.Local.GPUs = settings.GPUs
		daemon.Local.User = settings.User
		daemon.Local.Blobs = host.Blobs
		daemon.Local.Settings = engine.Settings{
			LlamaServer: settings.LlamaServer,
			VLLM:        settings.VLLM,
			Threads:     int(settings.Threads),
		}
	}
	return New(Deps{
		Host:    host,
		Node:    host.Config.Node.Name,
		Conn:    host.RPC.Conn,
		Logs:    logs,
		Buckets: buckets,
		Daemon:  daemon,
		Timing: fleet.Timing{
			Heartbeat: host.Config.Machines.Heartbeat,
			Scrape:    settings.ScrapeInterval,
			Idle:      settings.IdleTimeout,
			Resident:  settings.MinResidency,
			Start:     settings.StartTimeout,
		},
	})
}

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain {
	return domainapi.Domain{
		Operations: s.allOperations(),
		Account:    accountapi.Part{Name: "ochre", Remove: s.removeAccount},
		BlobOwners: []objectstore.Owner{{Prefix: catalog.BlobPrefix, Named: s.namedBlobs}},
		Health:     s.healthChecks(),
		Ignored:    []domainapi.IgnoredFinder{domainapi.FindIgnored("bedrock", s.records, ignoredSettings)},
		Loops: []domainapi.Loop{
			{Name: "ochre.records", Run: s.fleet.Run},
			{Name: "ochre.engines", Run: s.runner.Run},
			{Name: LeaseKey, Lease: s.deps.Daemon.Lease, Run: s.reap},
		},
	}.WithResources(s.types().Descriptors()...)
}

// Hosted returns what the gateway runs.
func (s *Service) Hosted() hosted.Service {
	loops := map[string]func(context.Context) error{
		"ochre.meter":  s.meter.Run,
		"ochre.log":    s.toLogs.Run,
		"ochre.log.s3": s.toS3.Run,
	}
	if s.deps.Daemon == nil {
		loops["ochre.records"] = s.fleet.Run // otherwise Domain has it
	}
	return hosted.Service{
		Operations: s.runtimeOperations(),
		Mounts:     s.openAIMounts(),
		BodyLimits: map[string]int64{api.Service: bodyLimit},
		Loops:      loops,
	}
}

func (s *Service) allOperations() []aws.Operation {
	return slices.Concat(s.modelOperations(), s.guardrailOperations(), s.accountOperations(), s.runtimeOperations())
}
