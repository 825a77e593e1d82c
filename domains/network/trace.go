package network

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

// networkInterface returns the record of an interface, nil when there is none.
func (s *Snapshot) networkInterface(id string) *ec2api.Interface {
	for _, b := range s.accounts {
		if i := records.Find[ec2api.Interface](b, id); i != nil {
			return i
		}
	}
	return nil
}

// Trace says how a packet from a network interface fares and which rule, route or gate decides. Its From is the
// interface's primary address unless it is set.
func (s *Snapshot) Trace(id string, p netdriver.Packet) (netdriver.Trace, error) {
	if s.networkInterface(id) == nil {
		return netdriver.Trace{}, fmt.Errorf("network interface %q does not exist", id)
	}
	hosts := s.hosts()
	if n := networkStatus(hosts); n != nil && n.State == ec2api.StateFailed {
		return netdriver.Trace{Hops: []netdriver.Hop{{At: id, Why: "no traffic flows: " + n.Reason}}}, nil
	}
	trace := netdriver.TraceFrom(s.VPCs, id, p)
	for i, hop := range trace.Hops {
		_, port := findPort(s.VPCs, hop.At)
		at := slices.IndexFunc(hosts, func(h networkapi.Host) bool {
			return port != nil && h.Underlay == port.Host &&
				!slices.Contains(h.Capabilities, string(netdriver.CapForwarding))
		})
		if at >= 0 {
			why := fmt.Sprintf("no traffic flows on node %s, whose network.driver is %s", hosts[at].Node,
				hosts[at].Driver)
			return netdriver.Trace{Hops: append(trace.Hops[:i],
				netdriver.Hop{At: hop.At, Why: why, Answer: hop.Answer})}, nil
		}
	}
	return trace, nil
}

// hosts are all nodes that have said that they have networks.
func (s *Snapshot) hosts() []networkapi.Host {
	var out []networkapi.Host
	for _, e := range s.entries {
		if h, ok := e.record.(networkapi.Host); ok {
			out = append(out, h)
		}
	}
	return out
}

// ReadOnce makes a snapshot for a command, which has no View that runs.
func ReadOnce(ctx context.Context, v *View) (*Snapshot, error) {
	running, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = v.Run(running) // its end is ours
	}()
	defer func() { cancel(); <-done }()
	return v.Read(ctx)
}

// HostState is a node that has networks, as it says of itself.
type HostState struct {
	networkapi.Host
	// Interfaces and NATGateways are how many it has.
	Interfaces  int `json:"interfaces"`
	NATGateways int `json:"nat_gateways"`
}

// Hosts lists the nodes, ordered by name.
func (s *Snapshot) Hosts() []HostState {
	hosts := []HostState{}
	for _, h := range s.hosts() {
		state := HostState{Host: h}
		for _, v := range s.VPCs {
			for _, p := range v.Ports {
				if p.Host == h.Underlay {
					state.Interfaces++
				}
			}
			for _, n := range v.NATGateways {
				if n.Host == h.Underlay {
					state.NATGateways++
				}
			}
		}
		hosts = append(hosts, state)
	}
	slices.SortFunc(hosts, func(a, b HostState) int { return strings.Compare(a.Node, b.Node) })
	return hosts
}
