package netdriver

import (
	"fmt"
	"net/netip"
	"slices"
)

// Packet is the first one of a flow, as its sender has made it.
type Packet struct {
	// Protocol is a number of IANA's.
	Protocol int
	From, To netip.Addr
	// Port is the destination's, SourcePort the sender's; of ICMP they are the type and the code.
	Port, SourcePort int
}

// answer is the packet that comes back.
func (p Packet) answer() Packet {
	back := Packet{Protocol: p.Protocol, From: p.To, To: p.From, Port: p.SourcePort, SourcePort: p.Port}
	if p.Protocol == ProtocolICMP {
		back.Port, back.SourcePort = 0, 0 // an echo reply
	}
	if p.Protocol == ProtocolICMPv6 {
		back.Port, back.SourcePort = 129, 0
	}
	return back
}

// asIPv4 is the packet that the host of an address of NAT64 gets; ok is false for one of IPv6 to anybody else.
func (p Packet) asIPv4() (out Packet, ok bool) {
	if p.To.Is4() {
		return p, true
	}
	p.To, ok = FromNAT64(p.To)
	if p.Protocol == ProtocolICMPv6 {
		p.Protocol, p.Port = ProtocolICMP, 8
	}
	return p, ok
}

func (p Packet) String() string {
	switch p.Protocol {
	case ProtocolICMP:
		return fmt.Sprintf("icmp type %d", p.Port)
	case ProtocolICMPv6:
		return fmt.Sprintf("icmpv6 type %d", p.Port)
	case ProtocolTCP:
		return fmt.Sprintf("tcp port %d", p.Port)
	case ProtocolUDP:
		return fmt.Sprintf("udp port %d", p.Port)
	}
	return fmt.Sprintf("protocol %d", p.Protocol)
}

// Fits reports whether a packet is one that the rule speaks of.
func (m Match) Fits(p Packet) bool {
	if m.Protocol == ProtocolAny {
		return true
	}
	if m.Protocol != p.Protocol {
		return false
	}
	switch p.Protocol {
	case ProtocolICMP, ProtocolICMPv6:
		return (m.From < 0 || m.From == p.Port) && (m.To < 0 || m.To == p.SourcePort)
	case ProtocolTCP, ProtocolUDP:
		return m.From < 0 || m.From <= p.Port && p.Port <= m.To
	}
	return true
}

func (m Match) String() string {
	names := map[int]string{ProtocolAny: "all", ProtocolICMP: "icmp", ProtocolICMPv6: "icmpv6", ProtocolTCP: "tcp", ProtocolUDP: "udp"}
	name, ok := names[m.Protocol]
	switch {
	case !ok:
		return fmt.Sprintf("protocol %d", m.Protocol)
	case m.Protocol == ProtocolAny || m.From < 0:
		return name
	case m.Protocol == ProtocolICMP, m.Protocol == ProtocolICMPv6:
		return fmt.Sprintf("%s type %d", name, m.From)
	case m.From == m.To:
		return fmt.Sprintf("%s %d", name, m.From)
	}
	return fmt.Sprintf("%s %d-%d", name, m.From, m.To)
}

// owned is a port with its VPC.
type owned struct {
	*Port
	vpc *VPC
}

// Checker answers what the rules of a VPC say about packets. Make one with NewChecker.
type Checker struct {
	vpc   *VPC
	ports map[netip.Addr]owned // of the VPC and its peers
}

// NewChecker makes the Checker of a VPC; all are the VPCs that its peerings may name.
func NewChecker(vpc *VPC, all map[string]*VPC) *Checker {
	c := &Checker{vpc: vpc, ports: make(map[netip.Addr]owned, len(vpc.Ports))}
	add := func(v *VPC) {
		for _, p := range v.Ports {
			for _, a := range p.Addrs {
				c.ports[a] = owned{p, v}
			}
			for _, a := range p.IPv6 {
				c.ports[a] = owned{p, v}
			}
		}
	}
	for _, p := range vpc.Peerings {
		if other := all[p.VPC]; other != nil {
			add(other)
		}
	}
	add(vpc)
	return c
}

// port returns the VPC's port with an address, nil when there is none.
func (c *Checker) port(a netip.Addr) *Port {
	if o, ok := c.ports[a]; ok && o.vpc == c.vpc {
		return o.Port
	}
	return nil
}

// Established reports whether the security groups still allow a flow that was allowed once. What no port of the
// VPC takes part in is none of their business.
func (c *Checker) Established(p Packet) bool {
	switch p.Protocol { // of these nothing but echoes has flows
	case ProtocolICMP:
		p.Port, p.SourcePort = 8, 0
	case ProtocolICMPv6:
		p.Port, p.SourcePort = 128, 0
	}
	for _, end := range []struct {
		port *Port
		out  bool
	}{{c.port(p.From), true}, {c.port(p.To), false}} {
		if end.port == nil {
			continue
		}
		if _, ok := c.groupsAllow(end.port, end.out, p); !ok {
			return false
		}
	}
	return true
}

// Balanced is Established for a flow that a balancer's port has opened from its client's address.
func (c *Checker) Balanced(by *Port, p Packet) bool {
	_, sends := c.groupsAllow(by, true, p)
	target := c.port(p.To)
	if target == nil || !sends {
		return sends
	}
	_, takesClient := c.groupsAllow(target, false, p)
	return takesClient || slices.ContainsFunc(c.vpc.Groups, func(g *Group) bool {
		return slices.Contains(target.Groups, g.ID) && slices.ContainsFunc(g.Rules, func(r GroupRule) bool {
			return !r.Egress && r.Fits(p) && slices.Contains(by.Groups, r.Group)
		})
	})
}

// groupsAllow returns the rule of a port's groups that allows a packet.
func (c *Checker) groupsAllow(port *Port, out bool, p Packet) (why string, ok bool) {
	far, way := p.From, "ingress"
	if out {
		far, way = p.To, "egress"
	}
	for _, g := range c.vpc.Groups {
		if !slices.Contains(port.Groups, g.ID) {
			continue
		}
		for _, r := range g.Rules {
			if r.Egress != out || !r.Fits(p) {
				continue
			}
			if r.Group != "" {
				if peer, known := c.ports[far]; known && slices.Contains(peer.Groups, r.Group) {
					return fmt.Sprintf("%s: %s rule %s, members of %s", g.ID, way, r.Match, r.Group), true
				}
			}
			for _, prefix := range r.Peers {
				if prefix.Contains(far) {
					return fmt.Sprintf("%s: %s rule %s, %s", g.ID, way, r.Match, prefix), true
				}
			}
		}
	}
	return fmt.Sprintf("no %s rule of %v allows %s and %s", way, port.Groups, p, far), false
}

// aclAllows asks the ACL of a subnet at its border; out is out of the subnet.
func (c *Checker) aclAllows(s *Subnet, out bool, p Packet) (why string, ok bool) {
	far, way := p.From, "inbound"
	if out {
		far, way = p.To, "outbound"
	}
	i := slices.IndexFunc(c.vpc.ACLs, func(a *ACL) bool { return a.ID == s.ACL })
	if i < 0 || s.Contains(far) {
		return "", true
	}
	for _, r := range c.vpc.ACLs[i].Rules {
		if r.Egress == out && r.Fits(p) && r.Peer.Contains(far) {
			return fmt.Sprintf("%s: %s rule %d", s.ACL, way, r.Number), r.Allow
		}
	}
	return fmt.Sprintf("%s: no %s rule matches", s.ACL, way), false
}

// Subnet returns the subnet with an id, nil when there is none.
func (v *VPC) Subnet(id string) *Subnet {
	if i := slices.IndexFunc(v.Subnets, func(s *Subnet) bool { return s.ID == id }); i >= 0 {
		return v.Subnets[i]
	}
	return nil
}

func (v *VPC) contains(a netip.Addr) bool { return v.Inner(netip.PrefixFrom(a, a.BitLen())) }

// Inner reports whether a range is within one of the VPC's: a route for it takes packets off their direct way.
func (v *VPC) Inner(to netip.Prefix) bool {
	has := func(p netip.Prefix) bool { return p.Bits() <= to.Bits() && p.Contains(to.Addr()) }
	return slices.ContainsFunc(v.CIDRs, has) || slices.ContainsFunc(v.IPv6, has)
}

// route returns the most exact route of a subnet for an address. There is none for what goes directly.
func (v *VPC) route(s *Subnet, to netip.Addr) (best Route, ok bool) {
	inner := v.contains(to)
	if s.Contains(to) {
		return best, false
	}
	for _, t := range v.RouteTables {
		if t.ID != s.RouteTable {
			continue
		}
		for _, r := range t.Routes {
			if r.To.Contains(to) && (!ok || r.To.Bits() > best.To.Bits()) && (!inner || v.Inner(r.To)) {
				best, ok = r, true
			}
		}
	}
	return best, ok
}

// LeadsOut reports whether a NAT gateway translates for the internet: it has a host and a public address, and its own subnet leads
// there.
func (n *NATGateway) LeadsOut(v *VPC) bool {
	s := v.Subnet(n.Subnet)
	if s == nil || !n.Host.IsValid() || !n.Public.IsValid() || v.InternetGateway == "" {
		return false
	}
	r, ok := v.route(s, netip.IPv4Unspecified())
	return ok && r.To.Bits() == 0 && r.Kind == TargetInternet && r.Target == v.InternetGateway
}
