package daemon

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/markers"
	"github.com/mulgadc/spinifex/foundation/telemetry"
	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/runtime/blobadmin"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/objects"
)

// bucket returns the process's shared handle of a bucket.
func (p *process) bucket(name string) *kvstore.Bucket {
	p.bucketsMu.Lock()
	defer p.bucketsMu.Unlock()
	if p.buckets[name] == nil {
		p.buckets[name] = p.openBucket(name)
	}
	return p.buckets[name]
}

func (p *process) openBucket(name string) *kvstore.Bucket {
	js := node.GuardReads(p.conn.JetStream())
	return kvstore.Open(js, name, kvstore.WithSize(p.size), kvstore.WithLogger(p.log), kvstore.WithLocks(p.sync))
}

// refused returns the buckets that this process refuses to use because they have lost data, with the reason for each.
func (p *process) refused() map[string]string {
	p.bucketsMu.Lock()
	defer p.bucketsMu.Unlock()
	reasons := map[string]string{}
	for name, bucket := range p.buckets {
		if reason := bucket.Refused(); reason != "" {
			reasons[name] = reason
		}
	}
	return reasons
}

// retireMarkers removes delete markers while this daemon holds the lease. A bucket keeps its markers unless its module
// opts in: ADR 0022 says what to check first.
func (p *process) retireMarkers(ctx context.Context) error {
	recorder, err := telemetry.NewMarkerRecorder(p.tel.Meter("foundation/state/markers"))
	if err != nil {
		return err
	}
	retire := []*kvstore.Bucket{p.bucket(objects.Bucket)}
	keep := []*kvstore.Bucket{
		p.sync,          // a revision is a generation, and a marker rejects a late create
		p.domains.nodes, // it has few keys, and revisions identify the object store's layout
	}
	for _, module := range p.domains.modules {
		for _, name := range module.RetireMarkers {
			retire = append(retire, p.bucket(name))
		}
		for _, name := range module.KeepMarkers {
			keep = append(keep, p.bucket(name))
		}
	}
	return markers.Run(ctx, markers.Options{
		Retire:   retire,
		Keep:     keep,
		Lease:    p.locks.markers,
		Enabled:  func() bool { return p.formats.Enabled(formats.RetireMarkers) },
		Recorder: recorder,
		Log:      p.log,
		Observe:  p.loopRec.Pass,
	})
}

// blobStore is the process's access to the object store.
type blobStore struct {
	store *objects.Store
	node  *objects.Node // only in a daemon
}

// openBlobs creates the process's object store. It is usable once the loops run.
func (p *process) openBlobs() *objects.Store {
	if p.runs(node.RoleDaemon) {
		p.objects.node = objects.NewNode(p.cfg, p.data.NodeID(), p.bucket, p.log)
		p.objects.store = p.objects.node.Store
	} else {
		p.objects.store = objects.New(p.cfg, p.bucket)
	}
	p.objects.store.FrameWhen(func() bool { return p.formats.Enabled(formats.FramedBlobs) })
	p.objects.store.EncryptWhen(func() bool { return p.formats.Enabled(formats.EncryptedBlobs) })
	return p.objects.store
}

// blobSweep collects the blobs that their owners no longer need, and scrubs the others.
func (p *process) blobSweep(scrubLease *kvsync.Lease, owners []objectstore.Owner) domainapi.Domain {
	scrubber := objects.NewScrubber(p.objects.node, owners)
	if err := scrubber.Measure(p.tel.Meter("runtime/objects")); err != nil {
		p.log.Warn("cannot register the metrics of the object store", "error", err)
	}
	scrub := func(ctx context.Context) error { return scrubber.Run(ctx, scrubLease, p.loopRec.Pass) }
	inventory := func(ctx context.Context) error { return blobadmin.ServeInventories(ctx, p.conn, p.name, scrubber) }
	return domainapi.Domain{
		Garbage: p.objects.store.Collectors(owners),
		Loops: []domainapi.Loop{
			{Name: objects.ScrubLease, Lease: scrubLease, Run: scrub},
			{Name: "objects.inventory", Run: inventory},
		},
	}
}

// startBlobs serves the node's blobs. It runs after constructDomains, which rejects another cloud's sealing key,
// because the object store waits for a registered node until an operator removes it.
func (p *process) startBlobs(ctx context.Context) error {
	server := p.objects.node
	if server == nil {
		return nil
	}
	if err := server.Listen(ctx, p.advertisedAddr()); err != nil {
		return err
	}
	g := p.newGroup(ctx, "stop the object store", 15*time.Second)
	g.run("objects port", server.Serve)
	var badSettings error
	err := p.settle(ctx, "the object store does not know this node yet", func(ctx context.Context) error {
		err := server.Register(ctx)
		if errors.Is(err, objects.ErrSettings) {
			badSettings = err
			return nil // waiting does not help
		}
		return err
	})
	if err := errors.Join(badSettings, err); err != nil {
		return err
	}
	g.run("objects", server.Maintain)
	return nil
}

// advertisedAddr returns the address at which the cloud's other processes reach this node.
func (p *process) advertisedAddr() netip.Addr {
	addr := p.cfg.NATS.Listen
	if p.member.state != nil {
		self, _ := p.member.state.Member(p.cfg.Node.Name)
		addr = self.Route
	} else if p.cfg.NATS.URL != "" {
		addr = p.conn.Raw().LocalAddr()
	}
	if addrs := listenAddrs(addr); len(addrs) == 1 {
		return addrs[0]
	}
	return netip.AddrFrom4([4]byte{127, 0, 0, 1})
}
