package network

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

// observed is what a pass of the leader looks at.
type observed struct {
	gateways []gateway
	hosts    []networkapi.Host // those that are alive
	placed   map[string]string // node of each NAT gateway that has one
	// statuses are those that there are, by id.
	statuses map[string]status
	// network is ec2api.NetworkStatus.
	network *ec2api.Status
}

// gateway is a NAT gateway that is wanted.
type gateway struct {
	account, id string
	addressed   bool // it has its elastic IP, or needs none
}

type status struct {
	account string
	ec2api.Status
}

// step is one write of the leader, in the order in which they are made.
type step struct {
	// place puts a gateway on a node, "" for taking it from every one.
	gateway, node string
	// status is written for a resource; nil deletes the one that there is. Both are of account.
	id, account string
	status      *ec2api.Status
}

func (s step) String() string {
	switch {
	case s.gateway != "" && s.node == "":
		return "remove placement of " + s.gateway
	case s.gateway != "":
		return fmt.Sprintf("place %s on %s", s.gateway, s.node)
	case s.status == nil:
		return "remove status of " + s.id
	}
	return fmt.Sprintf("status of %s: %s %s", s.id, s.status.State, s.status.Reason)
}

// plan says what is to be written. A gateway stays where it is while that host lives and is not drained: its flows
// would break. Without prune nothing is removed.
func plan(o observed, prune bool, now time.Time) []step {
	load := map[string]int{}
	for _, node := range o.gatewayNodes() {
		load[node] = 0
	}
	wanted := map[string]bool{}
	for _, g := range o.gateways {
		wanted[g.id] = true
		if _, alive := load[o.placed[g.id]]; alive {
			load[o.placed[g.id]]++
		}
	}
	var steps []step
	realised := false
	if next := networkStatus(o.hosts); next != nil {
		realised = next.State == ec2api.StateAvailable
		if old := o.network; old == nil || old.State != next.State ||
			!slices.Equal(old.Capabilities, next.Capabilities) {
			next.Since = now
			steps = append(steps, step{id: ec2api.NetworkStatus, account: ec2api.SystemAccount, status: next})
		}
	}
	slices.SortFunc(o.gateways, func(a, b gateway) int { return cmp.Compare(a.id, b.id) })
	for _, g := range o.gateways {
		node := o.placed[g.id]
		if _, alive := load[node]; !alive {
			if node = leastLoaded(load); node != "" {
				load[node]++
				steps = append(steps, step{gateway: g.id, node: node})
			}
		}
		old := o.statuses[g.id]
		if s := o.statusOf(g, node, realised); s.State != old.State || s.Reason != old.Reason {
			if s.Since = now; s.State == old.State {
				s.Since = old.Since
			}
			steps = append(steps, step{id: g.id, account: g.account, status: &s})
		}
	}
	if !prune {
		return steps
	}
	for _, id := range slices.Sorted(maps.Keys(o.placed)) {
		if !wanted[id] {
			steps = append(steps, step{gateway: id})
		}
	}
	for _, id := range slices.Sorted(maps.Keys(o.statuses)) {
		if !wanted[id] {
			steps = append(steps, step{id: id, account: o.statuses[id].account})
		}
	}
	return steps
}

// gatewayNodes are the nodes that may run NAT gateways. Drained ones count only if there are no others.
func (o observed) gatewayNodes() []string {
	var able, undrained []string
	for _, h := range o.hosts {
		if !slices.Contains(h.Capabilities, string(netdriver.CapInternet)) {
			continue
		}
		able = append(able, h.Node)
		if !h.Draining {
			undrained = append(undrained, h.Node)
		}
	}
	if len(undrained) > 0 {
		return undrained
	}
	return able
}

func leastLoaded(load map[string]int) string {
	best := ""
	for _, node := range slices.Sorted(maps.Keys(load)) {
		if best == "" || load[node] < load[best] {
			best = node
		}
	}
	return best
}

// networkStatus is what the nodes that are alive can do together: of those whose packets flow, what each can. It is nil
// when no node is there that could say it.
func networkStatus(hosts []networkapi.Host) *ec2api.Status {
	if len(hosts) == 0 {
		return nil
	}
	out := &ec2api.Status{State: ec2api.StateFailed,
		Reason: "no node in this cloud provides networking (network.driver)"}
	for _, h := range hosts {
		switch {
		case !slices.Contains(h.Capabilities, string(netdriver.CapForwarding)):
		case out.State == ec2api.StateFailed:
			out = &ec2api.Status{State: ec2api.StateAvailable,
				Capabilities: slices.Sorted(slices.Values(h.Capabilities))}
		default:
			out.Capabilities = slices.DeleteFunc(out.Capabilities,
				func(c string) bool { return !slices.Contains(h.Capabilities, c) })
		}
	}
	return out
}

// statusOf is the status of a gateway. Where no packet flows everything is said to be there: the status of the network
// says that nothing is.
func (o observed) statusOf(g gateway, node string, realised bool) ec2api.Status {
	at := slices.IndexFunc(o.hosts, func(h networkapi.Host) bool { return h.Node == node })
	switch {
	case !g.addressed:
		return ec2api.Status{State: ec2api.StatePending, Reason: "it has no elastic IP yet"}
	case len(o.hosts) > 0 && !realised:
		return ec2api.Status{State: ec2api.StateAvailable}
	case at >= 0 && o.hosts[at].Gateways != nil && !slices.Contains(o.hosts[at].Gateways, g.id):
		return ec2api.Status{State: ec2api.StatePending,
			Reason: "the assigned node has not created the NAT gateway yet"}
	case node == "" && len(o.hosts) > 0:
		return ec2api.Status{State: ec2api.StateFailed,
			Reason: "the networks of this cloud have no internet gateways (network.ovn_gateway)"}
	case node == "":
		return ec2api.Status{State: ec2api.StatePending, Reason: "no node is available to run the NAT gateway"}
	}
	return ec2api.Status{State: ec2api.StateAvailable}
}
