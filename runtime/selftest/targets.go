package selftest

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"

	"github.com/mulgadc/spinifex/domains/ceph/cephapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/status"
)

// surveys is how often a node may miss the survey's half second before it counts as down.
const surveys = 4

// target is a node to check.
type target struct {
	status.NodeStatus
	// local is true for the node on which the command runs.
	local bool
	// agent is nil if the node has none.
	agent *machinesapi.Node
}

func (s *session) findTargets(ctx context.Context) error {
	ceph, err := cephapi.ReadState(ctx, kvstore.Open(s.conn.JetStream(), cephapi.Bucket))
	if err != nil {
		return err
	}
	s.hasCeph = ceph.Enabled
	agents, err := s.machines.Nodes(ctx)
	if err != nil {
		return err
	}
	for range surveys {
		cloud, err := status.InspectCluster(ctx, s.cfg, s.conn)
		if err != nil {
			return err
		}
		s.targets = mergeTargets(cloud.Nodes, agents, s.cfg.Node.Name)
		if len(s.targets) > 0 && !slices.ContainsFunc(s.targets, func(t *target) bool { return !t.Up }) {
			break
		}
	}
	if len(s.targets) == 0 {
		return errors.New("no node responds")
	}
	return nil
}

// mergeTargets returns the nodes that are members, respond or have had an agent, sorted by name.
func mergeTargets(nodes []status.NodeStatus, agents []machinesapi.Node, self string) []*target {
	var targets []*target
	for _, n := range nodes {
		targets = append(targets, &target{NodeStatus: n, local: n.Node == self})
	}
	for _, agent := range agents {
		i := slices.IndexFunc(targets, func(t *target) bool { return t.Node == agent.Name })
		if i < 0 {
			i = len(targets)
			targets = append(targets, &target{NodeStatus: status.NodeStatus{Node: agent.Name}})
		}
		targets[i].agent = &agent
	}
	slices.SortFunc(targets, func(a, b *target) int { return cmp.Compare(a.Node, b.Node) })
	return targets
}

func hasMixedReleases(targets []*target) bool {
	versions := map[string]bool{}
	for _, t := range targets {
		if t.Up {
			versions[t.Version] = true
		}
	}
	return len(versions) > 1
}

// inService returns an error if no check can run on the node.
func (t *target) inService() error {
	switch {
	case t.Drained || t.agent != nil && t.agent.Draining:
		return skip("the node is drained")
	case !t.Up:
		return withRemedy(errors.New("the node does not respond"),
			"start spinifex on it, or remove it from the cloud (docs/ops/nodes.md)")
	}
	return nil
}

// dialAddress returns where this host reaches a role of the node, given the role's listen address.
func (t *target) dialAddress(role node.Role, listen string) (string, error) {
	if !slices.Contains(t.Roles, string(role)) {
		return "", skip("the node does not run the role %s", role)
	}
	if listen == "" {
		return "", skip("the node runs a version before 0.4, which does not report its addresses")
	}
	host, port, err := net.SplitHostPort(listen)
	if err != nil {
		return "", err
	}
	sameHost := t.local || isLoopback(t.Address)
	everywhere := host == "" || net.ParseIP(host).IsUnspecified()
	clusterHost, _, _ := net.SplitHostPort(t.Address) // empty without a cluster
	switch {
	case everywhere && sameHost:
		return net.JoinHostPort("127.0.0.1", port), nil
	case everywhere && clusterHost != "":
		return net.JoinHostPort(clusterHost, port), nil
	case everywhere, isLoopback(listen) && !sameHost:
		return "", skip("%s.listen is %s: run spinifex selftest on that node", role, listen)
	}
	return listen, nil
}

func isLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address) // an invalid address is not a loopback address
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}
