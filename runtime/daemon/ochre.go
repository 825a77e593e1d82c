package daemon

import (
	"cmp"
	"context"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/iam"
	"github.com/mulgadc/spinifex/domains/ochre"
	"github.com/mulgadc/spinifex/domains/ochre/engine"
	"github.com/mulgadc/spinifex/domains/ochre/fleet"
	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/roles/agent"
)

// ochreInDaemon makes the service of models with this node's engines. logged has the tags of log groups.
func (p *process) ochreInDaemon(host domainapi.Host, identities *iam.Service, sessions stsapi.Sessions,
	logged domainapi.Domains) domainapi.Domain {
	c := p.cfg.Ochre
	_, size, err := agent.Capacity(config.Machines{MemoryMiB: c.MemoryMiB})
	if err != nil {
		p.log.Warn("this node serves no models until ochre.memory_mib is set", "error", err)
	}
	return p.newOchre(host, &ochre.Daemon{
		Local: fleet.Local{
			Dir: cmp.Or(c.Dir, p.cfg.Node.DataDir), MemoryMiB: size.Memory >> 20, GPUs: c.GPUs, User: c.User,
			Settings: engine.Settings{LlamaServer: c.LlamaServer, VLLM: c.VLLM, Threads: int(c.Threads)},
			Blobs:    host.Blobs, Drained: p.drain.isDrained,
		},
		AsRole: func(ctx context.Context, r stsapi.ServiceRequest) (aws.Permit, error) {
			session, _, err := sessions.AssumeForService(ctx, r)
			if err != nil {
				return nil, err
			}
			return identities.PermitFor(session, host.Region, tagReader(logged.Taggable(), session.Account)), nil
		},
	}).Domain()
}

// newOchre returns the process's one service of models. The daemon, if there is one, asks first.
func (p *process) newOchre(host domainapi.Host, daemon *ochre.Daemon) *ochre.Service {
	if c := p.cfg.Ochre; p.domains.ochre == nil {
		p.domains.ochre = ochre.New(ochre.Deps{
			Host: host, Node: p.cfg.Node.Name, Conn: p.conn, Logs: p.logWriter(), Buckets: p.newS3(host), Daemon: daemon,
			Timing: fleet.Timing{Heartbeat: p.cfg.Machines.Heartbeat, Scrape: c.ScrapeInterval, Idle: c.IdleTimeout,
				Resident: c.MinResidency, Start: c.StartTimeout},
		})
	}
	return p.domains.ochre
}

// servesModels lets a host's gateway place endpoints, reach their engines, and record usage.
func (t *table) servesModels(host string) {
	t.reads(ochre.Bucket)
	t.writes(ochre.Bucket, ochre.GatewayKeys()...)
	t.writesLogs()
	in, out := messaging.StreamSubjects(fleet.Address("*", host))
	t.asks(node.Link{Own: in})
	t.hears(out)
}
