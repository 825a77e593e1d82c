package netdriver

import (
	"fmt"
	"net/netip"
	"slices"
)

// Hop is a place on a packet's way where something decides.
type Hop struct {
	// At is the id of the interface, subnet, route table or gateway.
	At string `json:"at"`
	// Allows says whether the packet goes on.
	Allows bool `json:"allows"`
	// Why names the rule, or what is missing.
	Why string `json:"why"`
	// Answer is set on the way back.
	Answer bool `json:"answer"`
}

// Trace is a packet's way there and that of its answer, up to the first place that stops it.
type Trace struct {
	Reaches bool  `json:"reaches"`
	Hops    []Hop `json:"hops"`
}

// tracer walks through all VPCs.
type tracer struct {
	vpcs     map[string]*VPC
	checkers map[string]*Checker
	hops     []Hop
	answer   bool
	// passed are the ports of guests that have forwarded the packet.
	passed map[string]bool
	// public is the source address that an internet gateway has given the packet.
	public netip.Addr
}

func newTracer(vpcs []*VPC) *tracer {
	t := &tracer{vpcs: map[string]*VPC{}, checkers: map[string]*Checker{}, passed: map[string]bool{}}
	for _, v := range vpcs {
		t.vpcs[v.ID] = v
	}
	return t
}

func (t *tracer) in(v *VPC) *Checker {
	if t.checkers[v.ID] == nil {
		t.checkers[v.ID] = NewChecker(v, t.vpcs)
	}
	return t.checkers[v.ID]
}

// hop notes a decision; an empty reason is not worth a line.
func (t *tracer) hop(at string, allows bool, why string) bool {
	if why != "" || !allows {
		t.hops = append(t.hops, Hop{At: at, Allows: allows, Why: why, Answer: t.answer})
	}
	return allows
}

func (t *tracer) stop(at, format string, args ...any) bool {
	return t.hop(at, false, fmt.Sprintf(format, args...))
}

// TraceFrom says how a packet from a port fares, and its answer: From may be left out. vpcs are all of the cloud.
func TraceFrom(vpcs []*VPC, port string, p Packet) Trace {
	t := newTracer(vpcs)
	for _, v := range vpcs {
		for _, from := range v.Ports {
			if from.ID == port {
				if !p.From.IsValid() && p.To.Is6() && len(from.IPv6) == 0 {
					t.stop(port, "the interface has no IPv6 address")
					return Trace{Hops: t.hops}
				}
				if !p.From.IsValid() && p.To.Is6() {
					p.From = from.IPv6[0]
				}
				if !p.From.IsValid() {
					p.From = from.Addrs[0]
				}
				reaches := t.leave(v, from, p, nil)
				return Trace{Reaches: reaches, Hops: t.hops}
			}
		}
	}
	t.stop(port, "the interface is not on any host")
	return Trace{Hops: t.hops}
}

// TraceInto says how a packet from the internet to a public or IPv6 address fares, and its answer.
func TraceInto(vpcs []*VPC, p Packet) Trace {
	t := newTracer(vpcs)
	reaches := t.arrive(p)
	return Trace{Reaches: reaches, Hops: t.hops}
}

// leave is the way from a port on. back is that of the answer, once it is where the packet came from; nil for the port itself.
func (t *tracer) leave(v *VPC, from *Port, p Packet, back func(Packet) bool) bool {
	c, s := t.in(v), v.Subnet(from.Subnet)
	if s == nil {
		return t.stop(from.ID, "the subnet %s does not exist", from.Subnet)
	}
	if back == nil {
		back = func(answer Packet) bool { return t.home(v, s, answer) }
	}
	if !from.Forwards && !from.Has(p.From) {
		return t.stop(from.ID, "%s is not an address of the interface, and the source check is on", p.From)
	}
	why, ok := c.groupsAllow(from, true, p)
	if !t.hop(from.ID, ok, why) {
		return false
	}
	why, ok = c.aclAllows(s, true, p)
	if !t.hop(s.ID, ok, why) {
		return false
	}
	return t.onward(v, s, from, p, back)
}

// onward is the way that the route table of a subnet has for a packet of a port there.
func (t *tracer) onward(v *VPC, s *Subnet, from *Port, p Packet, back func(Packet) bool) bool {
	r, ok := v.route(s, p.To)
	if !ok && v.contains(p.To) {
		return t.enter(v, p, back, nil)
	}
	if !ok {
		return t.stop(s.RouteTable, "no route to %s", p.To)
	}
	t.hop(s.RouteTable, true, fmt.Sprintf("%s to %s", r.To, cmpOr(r.Target, string(r.Kind))))
	switch r.Kind {
	case TargetInternet:
		return t.throughGateway(v, r, from, p, back)
	case TargetEgressOnly:
		if r.Target != v.EgressOnlyGateway {
			return t.stop(r.Target, "the egress-only internet gateway does not exist")
		}
		return t.withoutNAT(r, from, p, back)
	case TargetNAT:
		return t.throughNAT(v, r, p, back)
	case TargetPeering:
		return t.throughPeering(v, r, p, back)
	case TargetPort:
		return t.throughPort(v, r, p, back)
	case TargetEndpoint:
		return t.toEndpoint(r, p, back)
	}
	return t.stop(s.RouteTable, "%s is a blackhole route", r.To)
}

func cmpOr(a, b string) string {
	if a != "" {
		return a
	}
	return b
}

// home is the last border that an answer crosses; the port itself remembers the flow.
func (t *tracer) home(v *VPC, s *Subnet, answer Packet) bool {
	t.answer = true
	why, ok := t.in(v).aclAllows(s, false, answer)
	return t.hop(s.ID, ok, why)
}

// enter is the way to a port of a VPC and of the answer out of its subnet. route checks that the answer finds the way out of the
// VPC; nil when it need not leave it.
func (t *tracer) enter(v *VPC, p Packet, back func(Packet) bool, route func(*Subnet) bool) bool {
	c := t.in(v)
	to := c.port(p.To)
	if to == nil || !to.Placed() {
		return t.stop(v.ID, "no interface on a host has the address %s", p.To)
	}
	s := v.Subnet(to.Subnet)
	if s == nil {
		return t.stop(to.ID, "the subnet %s does not exist", to.Subnet)
	}
	why, ok := c.aclAllows(s, false, p)
	if !t.hop(s.ID, ok, why) {
		return false
	}
	why, ok = c.groupsAllow(to, false, p)
	if !t.hop(to.ID, ok, why) {
		return false
	}
	t.answer = true
	if route != nil && !route(s) {
		return false
	}
	why, ok = c.aclAllows(s, true, p.answer())
	return t.hop(s.ID, ok, why) && (route != nil || t.returns(v, s, p.answer())) && back(p.answer())
}

// returns is the way of an answer from a subnet to another one, where a route leads it through a guest.
func (t *tracer) returns(v *VPC, s *Subnet, answer Packet) bool {
	for passed := map[string]bool{}; ; {
		r, ok := v.route(s, answer.To)
		if !ok {
			return true
		}
		t.hop(s.RouteTable, true, fmt.Sprintf("%s to %s", r.To, cmpOr(r.Target, string(r.Kind))))
		port := t.forwarder(v, r)
		if port == nil {
			return false
		}
		if passed[port.ID] {
			return t.stop(port.ID, "the reply is in a routing loop")
		}
		passed[port.ID] = true
		c := t.in(v)
		if s = v.Subnet(port.Subnet); s == nil {
			return t.stop(port.ID, "the subnet %s does not exist", port.Subnet)
		}
		for _, out := range []bool{false, true} {
			if why, ok := c.aclAllows(s, out, answer); !t.hop(s.ID, ok, why) {
				return false
			}
			if why, ok := c.groupsAllow(port, out, answer); !t.passed[port.ID] && !t.hop(port.ID, ok, why) {
				return false
			}
		}
		t.hop(port.ID, true, forwards)
	}
}

func (t *tracer) throughGateway(v *VPC, r Route, from *Port, p Packet, back func(Packet) bool) bool {
	if r.Target != v.InternetGateway {
		return t.stop(r.Target, "the internet gateway is not attached to %s", v.ID)
	}
	if p.From.Is6() {
		return t.withoutNAT(r, from, p, back)
	}
	public, ok := from.Public[p.From]
	if !ok {
		return t.stop(r.Target, "%s has no public address", p.From)
	}
	t.hop(r.Target, true, fmt.Sprintf("%s becomes %s", p.From, public))
	t.public = public
	return t.world(p, public, back)
}

// withoutNAT is the way of IPv6 through a gateway: what leaves keeps its address.
func (t *tracer) withoutNAT(r Route, from *Port, p Packet, back func(Packet) bool) bool {
	if !from.Has(p.From) {
		return t.stop(r.Target, "%s is not an address of %s", p.From, from.ID)
	}
	return t.world(p, p.From, back)
}

// throughNAT goes on as a packet of the gateway, by the route table of its subnet.
func (t *tracer) throughNAT(v *VPC, r Route, p Packet, back func(Packet) bool) bool {
	i := slices.IndexFunc(v.NATGateways, func(n *NATGateway) bool { return n.ID == r.Target })
	if i < 0 || !v.NATGateways[i].Placed() || v.Subnet(v.NATGateways[i].Subnet) == nil {
		return t.stop(r.Target, "the NAT gateway is not on any host")
	}
	n := v.NATGateways[i]
	if t.passed[n.ID] {
		return t.stop(n.ID, again)
	}
	t.passed[n.ID] = true
	s, c := v.Subnet(n.Subnet), t.in(v)
	// cross is the way of a packet into the gateway's subnet, and out of it with another address.
	cross := func(in, out Packet) bool {
		why, ok := c.aclAllows(s, false, in)
		if !t.hop(s.ID, ok, why) {
			return false
		}
		t.hop(n.ID, true, fmt.Sprintf("%s to %s becomes %s to %s", in.From, in.To, out.From, out.To))
		why, ok = c.aclAllows(s, true, out)
		return t.hop(s.ID, ok, why)
	}
	sent, ok := p.asIPv4()
	if !ok {
		return t.stop(n.ID, "the NAT gateway forwards IPv6 only to %s", NAT64())
	}
	gateway := &Port{ID: n.ID, Subnet: n.Subnet, Addrs: []netip.Addr{n.Private}, Public: map[netip.Addr]netip.Addr{}}
	sent.From = n.Private
	if n.Public.IsValid() {
		gateway.Public[n.Private] = n.Public
	}
	return cross(p, sent) && t.onward(v, s, gateway, sent, func(answer Packet) bool {
		t.answer = true
		home := answer
		if home.To = p.From; p.From.Is6() {
			home = p.answer()
		}
		return cross(answer, home) && t.returns(v, s, home) && back(home)
	})
}

// world is the internet: an address there is reached, one of this cloud is entered from outside.
func (t *tracer) world(p Packet, public netip.Addr, back func(Packet) bool) bool {
	outside := p
	outside.From = public
	if v, _ := t.publicPort(p.To); v != nil && !t.arrive(outside) {
		return false
	}
	return back(p.answer())
}

// publicPort finds the port with an elastic IP, and its private address. An IPv6 address is both.
func (t *tracer) publicPort(public netip.Addr) (*VPC, netip.Addr) {
	for _, v := range t.vpcs {
		for _, p := range v.Ports {
			if slices.Contains(p.IPv6, public) {
				return v, public
			}
			for private, a := range p.Public {
				if a == public {
					return v, private
				}
			}
		}
	}
	return nil, netip.Addr{}
}

// arrive is the way from the internet to an elastic IP or IPv6 address and back.
func (t *tracer) arrive(p Packet) bool {
	v, private := t.publicPort(p.To)
	if v == nil {
		return t.stop(p.To.String(), "no interface has this public address")
	}
	if v.InternetGateway == "" {
		return t.stop(v.ID, "no internet gateway is attached")
	}
	if p.To != private {
		t.hop(v.InternetGateway, true, fmt.Sprintf("%s becomes %s", p.To, private))
	}
	p.To = private
	return t.enter(v, p, func(Packet) bool { return true }, func(s *Subnet) bool {
		r, ok := v.route(s, p.From)
		if !ok || r.Kind != TargetInternet || r.Target != v.InternetGateway {
			return t.stop(s.RouteTable, "no return route to %s through %s", p.From, v.InternetGateway)
		}
		return true
	})
}

func (t *tracer) throughPeering(v *VPC, r Route, p Packet, back func(Packet) bool) bool {
	i := slices.IndexFunc(v.Peerings, func(x *Peering) bool { return x.ID == r.Target })
	if i < 0 || t.vpcs[v.Peerings[i].VPC] == nil {
		return t.stop(r.Target, "the peering is not active")
	}
	other := t.vpcs[v.Peerings[i].VPC]
	if !other.contains(p.To) {
		return t.stop(r.Target, "%s is not in %s, and peering is not transitive", p.To, other.ID)
	}
	return t.enter(other, p, back, func(s *Subnet) bool {
		if home, ok := other.route(s, p.From); !ok || home.Kind != TargetPeering || home.Target != r.Target {
			return t.stop(s.RouteTable, "no return route to %s through %s", p.From, r.Target)
		}
		return true
	})
}

const (
	forwards = "delivered to the guest, which may forward it"
	again    = "routing loop: this hop's subnet needs a different route table"
)

// throughPort leads to a guest that forwards. What it does with the packet is its own affair; within the VPC the trace goes on as if
// it sent the packet on as it is.
func (t *tracer) throughPort(v *VPC, r Route, p Packet, back func(Packet) bool) bool {
	port := t.forwarder(v, r)
	if port == nil {
		return false
	}
	if t.passed[port.ID] {
		return t.stop(port.ID, again)
	}
	t.passed[port.ID] = true
	c := t.in(v)
	if s := v.Subnet(port.Subnet); s != nil {
		if why, ok := c.aclAllows(s, false, p); !t.hop(s.ID, ok, why) {
			return false
		}
	}
	why, ok := c.groupsAllow(port, false, p)
	return t.hop(port.ID, ok, why) && t.hop(port.ID, true, forwards) && (!v.contains(p.To) || t.leave(v, port, p, back))
}

// forwarder is the port that a route leads to, nil when it takes no packets for others.
func (t *tracer) forwarder(v *VPC, r Route) *Port {
	i := slices.IndexFunc(v.Ports, func(x *Port) bool { return x.ID == r.Target })
	switch {
	case r.Kind == TargetNAT:
		t.stop(r.Target, "the NAT gateway drops replies to packets that it did not send")
	case r.Kind != TargetPort:
		t.stop(cmpOr(r.Target, string(r.Kind)), "%s is a blackhole route", r.To)
	case i < 0 || !v.Ports[i].Host.IsValid():
		t.stop(r.Target, "the interface is not on any host")
	case !v.Ports[i].Forwards:
		t.stop(r.Target, "the interface accepts only packets for its own addresses: its source/destination check is on")
	default:
		return v.Ports[i]
	}
	return nil
}
