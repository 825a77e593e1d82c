//go:build linux

package linux

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/netdriver"
)

// A port with a standby shares its public address with the standby's host. Both hosts always translate the address,
// each to its own port, and Diverted only decides which of them announces it. A host that gets a packet of a connection
// that it does not know passes it to the other host through the tunnel. So the address can move at any moment without
// breaking a connection, even while the hosts disagree about who has it.
//
// The private address is translated on the client's host, whose connection tracking keeps older flows where they are.
//
// An IPv6 address is public and private at once, and is handled in both ways, depending on where a packet comes from.
const (
	chainHandover = "handover" // passes packets of unknown connections to the other host
	chainDiverted = "diverted" // leads new flows for a private or IPv6 address to the standby
)

// failoverPair is a port with its standby, for one family. The standby is nil while it is on no host or has no address.
type failoverPair struct {
	family        family
	port, standby *netdriver.Port
}

// failsOver reports whether a port's first address of a family can be diverted.
func failsOver(f family, p *netdriver.Port) bool {
	return p.Standby != "" && p.Host.IsValid() && len(f.addrs(p)) > 0 && (f == ipv4 || p.StandbyIPv6)
}

func failoverPairs(v *netdriver.VPC) []failoverPair {
	var pairs []failoverPair
	for _, p := range v.Ports {
		for _, f := range []family{ipv4, ipv6} {
			if !failsOver(f, p) {
				continue
			}
			pair := failoverPair{family: f, port: p}
			if s := v.StandbyOf(p); s != nil && s.Host.IsValid() && len(f.addrs(s)) > 0 {
				pair.standby = s
			}
			pairs = append(pairs, pair)
		}
	}
	return pairs
}

func (f failoverPair) portAddr() netip.Addr    { return f.family.addrs(f.port)[0] }
func (f failoverPair) standbyAddr() netip.Addr { return f.family.addrs(f.standby)[0] }

func (f failoverPair) diverted() bool { return f.port.Diverted && f.standby != nil }

// serving returns the port that gets new flows.
func (f failoverPair) serving() *netdriver.Port {
	if f.diverted() {
		return f.standby
	}
	return f.port
}

// portOn returns the pair's port on a host, or nil. If the host has both, it returns the one that serves.
func (f failoverPair) portOn(host netip.Addr) *netdriver.Port {
	for _, p := range []*netdriver.Port{f.serving(), f.port, f.standby} {
		if p != nil && p.Host == host {
			return p
		}
	}
	return nil
}

// otherHost returns the pair's second host, if it has two and here is one of them.
func (f failoverPair) otherHost(here netip.Addr) (netip.Addr, bool) {
	switch {
	case f.standby == nil || f.standby.Host == f.port.Host:
		return netip.Addr{}, false
	case f.port.Host == here:
		return f.standby.Host, true
	}
	return f.port.Host, f.standby.Host == here
}

// handoverID names the route table that leads to another host.
func handoverID(to netip.Addr) string { return "handover " + to.String() }

func (c *vpcCompiler) handoverIDs() []string {
	var ids []string
	for _, pair := range c.failovers {
		if other, ok := pair.otherHost(c.host.Underlay); ok && !slices.Contains(ids, handoverID(other)) {
			ids = append(ids, handoverID(other))
		}
	}
	return ids
}

// compileFailovers creates nothing for a family without standbys.
func (c *vpcCompiler) compileFailovers(f family) {
	pairs := slices.DeleteFunc(slices.Clone(c.failovers), func(pair failoverPair) bool { return pair.family != f })
	if len(pairs) == 0 {
		return
	}
	handover := &chain{filter(nftables.ChainHookPrerouting, -135), []rule{
		newRule(tracked("established,related,new,untracked", stateKnown|stateNew), accept()),
	}}
	var items []item
	var fromOutside, fromInside []rule
	for _, pair := range pairs {
		if pair.diverted() {
			fromInside = append(fromInside, newRule(sentTo(pair.portAddr()), redirectTo(pair.standbyAddr())))
		}
		shared, public := c.publicPair(pair)
		local := shared.portOn(c.host.Underlay)
		if !public.IsValid() || local == nil {
			continue
		}
		target := f.addrs(local)[0]
		if f == ipv4 {
			inbound := element{setPublic, setType{dataAddr, dataAddr}, elem(addrKey(public), addrKey(target))}
			items = append(items, c.element(netdriver.StepElasticIP, inbound))
		} else if target != public {
			fromOutside = append(fromOutside, newRule(from(gatewayDevice), sentTo(public), redirectTo(target)))
		}
		// Without an uplink, clients have their own route to the port's host, which no announcement can change.
		if local == shared.serving() || c.cfg.Uplink == "" && local == shared.port {
			items = append(items, c.announcedItems(public)...)
		}
		if other, ok := shared.otherHost(c.host.Underlay); ok {
			table := c.tables[handoverID(other)]
			handover.rules = append(handover.rules, newRule(from(gatewayDevice), sentTo(public), useTable(table)))
			route := c.detour(table, tunnelDevice, f.tunnelHop(other))
			items = append(items, inStep(netdriver.StepElasticIP, route)...)
		}
	}
	diverted := &chain{
		hook:  &hook{at: nftables.ChainHookPrerouting, priority: -110, typ: nftables.ChainTypeNAT},
		rules: slices.Concat(fromOutside, c.undivertedRules(f), fromInside),
	}
	items = append(items,
		c.chain(netdriver.StepElasticIP, f.name(chainHandover), handover),
		c.chain(netdriver.StepElasticIP, f.name(chainDiverted), diverted))
	var text strings.Builder
	for _, it := range items {
		fmt.Fprintln(&text, it.key, it.spec)
	}
	c.put(f.name("failovers"), text.String(), func() []item { return items })
}

// publicPair returns a pair as clients outside the VPC see it, and its public address, which is zero if it has none.
func (c *vpcCompiler) publicPair(pair failoverPair) (failoverPair, netip.Addr) {
	switch {
	case c.vpc.InternetGateway == "":
		return pair, netip.Addr{}
	case pair.family == ipv4:
		return pair, pair.port.Public[pair.portAddr()]
	case !c.hasPublicIPv6(pair.port):
		return pair, netip.Addr{}
	}
	if pair.standby != nil && !c.hasPublicIPv6(pair.standby) {
		pair.standby = nil // it could not reply, and packets from outside must not enter its subnet
	}
	return pair, pair.portAddr()
}

// hasPublicIPv6 reports whether a port's subnet routes IPv6 to the internet gateway.
func (c *vpcCompiler) hasPublicIPv6(p *netdriver.Port) bool {
	subnet := c.subnets[p.Subnet]
	return subnet != nil && c.ways[subnet.RouteTable] == gatewayDevice
}

// undivertedRules accept the packets that keep their destination. The sender's host has decided about those from the
// tunnel, and a balancer's IPv4 packets are already marked for the host of their target.
func (c *vpcCompiler) undivertedRules(f family) []rule {
	var rules []rule
	for _, dev := range []string{tunnelDevice, targetPrefix + "*", gatewayDevice} {
		rules = append(rules, newRule(from(dev), accept()))
	}
	for _, p := range c.balancers {
		if f == ipv4 && p.Host == c.host.Underlay {
			rules = append(rules, newRule(from(device(portPrefix, p.ID)), accept()))
		}
	}
	return rules
}

// announcedItems route a shared public address into the VPC on this host, and announce it.
func (c *vpcCompiler) announcedItems(public netip.Addr) []item {
	items := c.publicAddr(netdriver.StepRoute, public, device(uplinkPrefix, c.vpc.ID))
	for i := range items {
		if items[i].kind == kindNeigh {
			items[i].step = netdriver.StepEgress // the announcement comes last
		}
	}
	return items
}

func inStep(step netdriver.Step, items []item) []item {
	for i := range items {
		items[i].step = step
	}
	return items
}

func sentTo(a netip.Addr) part { return within(true, netip.PrefixFrom(a, a.BitLen())) }

// redirectTo gives packets a destination address.
func redirectTo(a netip.Addr) part {
	return part{"dnat to " + a.String(), []expr.Any{
		&expr.Immediate{Register: 1, Data: a.AsSlice()},
		&expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(familyOf(a).table().Family), RegAddrMin: 1},
	}}
}

// midstream matches TCP segments that can neither open nor reset a connection.
func midstream() part { return onlyTCPFlag("ack", tcpACK) }

// opening matches the first segment of a TCP connection.
func opening() part { return onlyTCPFlag("syn", tcpSYN) }

const tcpSYN, tcpRST, tcpACK = 0x02, 0x04, 0x10

// onlyTCPFlag matches the segments that have one of SYN, RST and ACK, and neither of the other two.
func onlyTCPFlag(name string, flag byte) part {
	const mask = tcpSYN | tcpRST | tcpACK
	return part{"tcp flags " + name + " / syn,rst,ack", []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{unix.IPPROTO_TCP}},
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Offset: 13, Len: 1},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 1, Mask: []byte{mask}, Xor: []byte{0}},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{flag}},
	}}
}
