package daemon

import (
	"context"
	"slices"

	"github.com/mulgadc/spinifex/domains/ceph"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
)

// startCeph starts this node's Ceph daemons before NATS, because guests need their disks even without the store.
func (p *process) startCeph(ctx context.Context) error {
	if p.runs(node.RoleDaemon) {
		p.ceph = ceph.NewChildren(p.cfg.Node.DataDir, p.log)
		p.newGroup(ctx, "stop Ceph", ceph.StopTimeout).run("ceph.children", p.ceph.Run)
	}
	return nil
}

// wireCeph adds the pool of replicated volumes.
func (w *wiring) wireCeph() error {
	p := w.p
	deps := ceph.Deps{Children: p.ceph, Address: p.advertisedAddr(), Nodes: p.cephNodes}
	service, err := ceph.Wire(w.host, w.locks.ceph, deps)
	if err != nil {
		return err
	}
	w.add(service.Domain())
	return nil
}

func (p *process) cephNodes(ctx context.Context) ([]ceph.Node, error) {
	names, err := p.nodeNames(ctx)
	if err != nil {
		return nil, err
	}
	drained := map[string]bool{}
	for entry, err := range p.domains.nodes.List(ctx, cluster.DrainedPrefix) {
		if err != nil {
			return nil, err
		}
		drained[entry.Key] = true
	}
	names = append(names, p.cfg.Node.Name) // a node outside a cluster is not registered
	slices.Sort(names)
	var nodes []ceph.Node
	for _, name := range slices.Compact(names) {
		nodes = append(nodes, ceph.Node{Name: name, Drained: drained[cluster.DrainedKey(name)]})
	}
	return nodes, nil
}
