package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/machines"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/netdriver"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/roles/agent"
	"github.com/mulgadc/spinifex/runtime/roles/agent/volumes"
	"github.com/mulgadc/spinifex/runtime/roles/vpcd"
)

// parallelRequests bounds the commands and console reads that an agent serves at once.
const parallelRequests = 64

// wireAgent wires what runs this host's machines and keeps their volumes.
func (p *process) wireAgent(context.Context) (domainapi.Domains, error) {
	var a *agent.Agent
	var disks *volumes.Manager
	name, bucket := p.cfg.Node.Name, p.bucket(machinesapi.Bucket)
	view := records.New(records.Options{
		Bucket: bucket, Kinds: machinesapi.Kinds(), Log: p.log,
		Changed: func(scope string) {
			a.Changed(scope)
			if _, report := machinesapi.ScopeNode(scope); !report {
				disks.Changed()
			}
		},
	})
	disks = volumes.New(volumes.Options{
		Node: name, Dir: p.data.Path(agent.Dir, "volumes"), Records: view, Blobs: p.blobs(), Log: p.log,
		Claim: p.volumeClaim,
		Pause: func(ctx context.Context, machine string, do func() error) error { return a.Pause(ctx, machine, do) },
	})
	host, plug := p.machineHost()
	host.ConnectTasks(p.taskServices(plug))
	images := agent.NewImageCache(p.data.Path(agent.Dir), p.cfg.Machines.DebianMirror, p.blobs())
	a, err := agent.New(agent.Options{
		Node: name, Bucket: bucket, Records: view, Locks: p.sync, Relays: p.relays(),
		Sealer:  func() (*seal.Sealer, error) { return seal.Load(p.cfg.Node.SealingKey) },
		Drivers: host.Drivers, Images: images, Volumes: disks, Plug: plug, FreeMemory: agent.FreeMemory,
		Programs: p.programs().Dir,
		Offer: func() machinesapi.Offer {
			offer := host.Offer
			offer.Draining = p.drain.isDrained()
			return offer
		},
		Heartbeat: p.cfg.Machines.Heartbeat, StopTimeout: p.cfg.Machines.StopTimeout,
		Log: p.log, Meter: p.tel.Meter("runtime/roles/agent"),
	})
	if err != nil {
		return nil, err
	}
	p.domains.agent = a
	return domainapi.Domains{{
		Garbage: []machinesapi.Collector{
			{Name: "agent.machines", Local: true, Find: a.FindOrphans}, images.Collector(a), disks.Collector(),
			{Name: "agent.tasks", Local: true, Find: a.FindTaskGarbage},
		},
		Loops: []domainapi.Loop{
			{Name: "agent.records", Run: view.Run}, {Name: "agent.machines", Run: a.Run},
			{Name: "agent.heartbeat", Run: a.RunHeartbeat}, {Name: "agent.drain", Run: p.announceDrain},
			{Name: "agent.volumes", Run: disks.Run}, {Name: "agent.streams", Run: p.serveStreams},
			{Name: "agent.usage", Run: func(ctx context.Context) error {
				return p.conn.AnswerParallel(ctx, machinesapi.UsageSubject(name), 1, a.AnswerUsage)
			}},
			{Name: "agent.requests", Run: func(ctx context.Context) error {
				return p.conn.AnswerParallel(ctx, machinesapi.AgentSubject(name), parallelRequests, a.Answer)
			}},
		},
	}}, nil
}

// volumeClaim makes a claim for one use. kvsync allows a key once per store value, and the holder of a volume changes
// with its machine, so each claim gets a value of its own.
func (p *process) volumeClaim(key, holder string) *kvsync.Claim {
	return kvsync.NewClaim(&struct{ *kvstore.Bucket }{p.sync}, key, holder)
}

// machineHost opens the drivers and finds the way to the host's networks, without which it offers nothing.
func (p *process) machineHost() (agent.Host, vpcd.PlugFunc) {
	host := agent.OpenHost(p.cfg, p.log)
	plug, network := vpcd.RemotePlug(p.cfg.Node.DataDir), vpcd.Capabilities(p.cfg)
	if p.network != nil {
		plug, network = p.network.service.Plug, p.network.driver.Capabilities()
	}
	if len(host.Offer.Drivers) > 0 && !network.Has(netdriver.CapForwarding) {
		host.Offer.Drivers, host.Offer.Tasks, host.Offer.Fault = nil, nil, "network.driver is none"
	}
	p.log.Info("machines", "machine_drivers", host.Offer.Drivers, "missing", host.Offer.Fault)
	return host, plug
}

// announceDrain has the agent say at once that its node is drained, or no longer.
func (p *process) announceDrain(ctx context.Context) error {
	for drained := true; ; drained = !drained {
		if err := p.drain.await(ctx, drained); err != nil {
			return err
		}
		p.domains.agent.Announce()
	}
}

// waitAgent waits until machines can be placed on this node.
func (p *process) waitAgent(ctx context.Context) error {
	return p.settle(ctx, "the agent has not announced this node yet", func(context.Context) error {
		if a := p.domains.agent; a != nil && !a.Announced() {
			return errors.New("no heartbeat is written")
		}
		return nil
	})
}

// agent lets the agent of a host report on its own node, but not decide what runs where.
func (t *table) agent(host string) {
	t.usesBlobs()
	t.reads(kvstore.SyncBucket, messaging.NodesBucket, machinesapi.Bucket)
	t.writes(machinesapi.Bucket, machinesapi.NodeScope(host)+".>")
	t.writesChecked(host, kvstore.SyncBucket, machines.ClaimPrefix, machinesapi.VolumeClaims)
	t.writesChecked(host, machinesapi.Bucket, machinesapi.StorageScope+".")
	t.hears(machinesapi.AgentSubject(host), machinesapi.UsageSubject(host))
	t.asks(node.Link{Own: taskCredentialsPrefix + host}, node.Link{Own: taskTagsPrefix + host})
	t.writesLogs()
	t.servesStreams(host)
}

// HaltMachines shuts down this host's machines and returns their names. It is refused while the agent runs.
func HaltMachines(ctx context.Context, cfg *config.Config, grace time.Duration, remove bool,
	log *slog.Logger) ([]string, error) {
	if _, err := os.Stat(cfg.Node.DataDir); err != nil {
		return nil, fmt.Errorf("node.data_dir: %w", err)
	}
	data, err := node.OpenDataDir(cfg.Node.DataDir, node.RoleAgent)
	if err != nil {
		return nil, fmt.Errorf("the machines cannot be halted, stop spinifex first: %w", err)
	}
	defer data.Close()
	host := agent.OpenHost(cfg, log)
	if len(host.Drivers) == 0 {
		return nil, fmt.Errorf("no machine driver works: %s", host.Offer.Fault)
	}
	return host.Halt(ctx, grace, remove)
}
