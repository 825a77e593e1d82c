package daemon

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/providers/objectstore/seaweed"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/objects"
	"github.com/mulgadc/spinifex/runtime/operator"
)

// blobStore is the process's access to the object store; node is set in a daemon.
type blobStore struct {
	store *objects.Store
	node  *objects.Node
}

// blobs returns the cloud's object store, for any role of this process. It is usable once the loops run.
func (p *process) blobs() *objects.Store {
	switch {
	case p.objects.store != nil:
		return p.objects.store
	case p.runs(node.RoleDaemon):
		p.objects.node = objects.NewNode(p.cfg, p.data.NodeID(), p.bucket, p.log)
		p.objects.store = p.objects.node.Store
	default:
		p.objects.store = objects.New(p.cfg, p.bucket)
	}
	p.objects.store.FrameWhen(func() bool { return p.formats.Enabled(formats.FramedBlobs) })
	return p.objects.store
}

// blobSweep collects the blobs that the services no longer name, and scrubs the others.
func (p *process) blobSweep(services domainapi.Domains) domainapi.Domain {
	owners := services.BlobOwners()
	garbage := p.blobs().Collectors(owners)
	scrubber := objects.NewScrubber(p.objects.node, owners)
	if err := scrubber.Measure(p.tel.Meter("runtime/objects")); err != nil {
		p.log.Warn("cannot register the metrics of the object store", "error", err)
	}
	scrub := func(ctx context.Context) error {
		return scrubber.Run(ctx, p.locks.lease(objects.ScrubLease), p.loopRec.Pass)
	}
	answer := func(ctx context.Context) error { return operator.AnswerInventories(ctx, p.conn, p.name, scrubber) }
	return domainapi.Domain{
		Garbage: garbage,
		Loops:   []domainapi.Loop{{Name: objects.ScrubLease, Run: scrub}, {Name: "objects.inventory", Run: answer}},
	}
}

// startBlobs serves the node's blobs. It comes after the domains, which refuse another cloud's sealing key: a node
// that has registered is waited for until it is removed.
func (p *process) startBlobs(ctx context.Context) error {
	n := p.objects.node
	if n == nil {
		return nil
	}
	if err := n.Listen(ctx, p.reachableAt()); err != nil {
		return err
	}
	g := p.newGroup(ctx, "stop the object store", 15*time.Second)
	g.run("objects port", n.Serve)
	var fatal error
	err := p.settle(ctx, "the object store does not know this node yet", func(ctx context.Context) error {
		err := n.Register(ctx)
		if errors.Is(err, objects.ErrSettings) {
			fatal, err = err, nil
		}
		return err
	})
	if err := errors.Join(fatal, err); err != nil {
		return err
	}
	g.run("objects", n.Maintain)
	return nil
}

// reachableAt is this node's address for the other processes of the cloud.
func (p *process) reachableAt() netip.Addr {
	addr := p.cfg.NATS.Listen
	if p.member.state != nil {
		self, _ := p.member.state.Member(p.cfg.Node.Name)
		addr = self.Route
	} else if p.cfg.NATS.URL != "" {
		addr = p.conn.Raw().LocalAddr()
	}
	if own := listenAddrs(addr); len(own) == 1 {
		return own[0]
	}
	return netip.AddrFrom4([4]byte{127, 0, 0, 1})
}

// usesBlobs lets a role find, write and delete blobs and report bad copies, but not change where they go.
func (t *table) usesBlobs() {
	t.reads(messaging.NodesBucket, objects.Bucket)
	t.writes(objects.Bucket, seaweed.RecordKeys()...)
	t.writes(messaging.NodesBucket, objects.DamageKeys)
}
