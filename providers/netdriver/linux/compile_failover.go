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
const (
	chainHandover = "handover" // passes packets of unknown connections to the other host
	chainDiverted = "diverted" // leads new flows for a private address to the standby
)

// failoverPair is a port with its standby, which is nil while it is on no host.
type failoverPair struct{ port, standby *netdriver.Port }

func failoverPairs(v *netdriver.VPC) []failoverPair {
	var pairs []failoverPair
	for _, p := range v.Ports {
		if p.Standby == "" || !p.Host.IsValid() || len(p.Addrs) == 0 {
			continue
		}
		pair := failoverPair{port: p}
		if s := v.StandbyOf(p); s != nil && s.Host.IsValid() && len(s.Addrs) > 0 {
			pair.standby = s
		}
		pairs = append(pairs, pair)
	}
	return pairs
}

func (f failoverPair) diverted() bool { return f.port.Diverted && f.standby != nil }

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

// compileFailovers makes nothing in a VPC without standbys.
func (c *vpcCompiler) compileFailovers() {
	if len(c.failovers) == 0 {
		return
	}
	handover := &chain{filter(nftables.ChainHookPrerouting, -135), []rule{
		newRule(tracked("established,related,new,untracked", stateKnown|stateNew), accept()),
	}}
	diverted := c.divertedChain()
	var items []item
	for _, pair := range c.failovers {
		private := pair.port.Addrs[0]
		if pair.diverted() {
			diverted.rules = append(diverted.rules, newRule(sentTo(private), redirectTo(pair.standby.Addrs[0])))
		}
		public, ok := pair.port.Public[private]
		if !ok || c.vpc.InternetGateway == "" {
			continue
		}
		items = append(items, c.sharedAddressItems(pair, public)...)
		if other, ok := pair.otherHost(c.host.Underlay); ok {
			table := c.tables[handoverID(other)]
			handover.rules = append(handover.rules, newRule(from(gatewayDevice), sentTo(public), useTable(table)))
			route := c.detour(table, tunnelDevice, ipv4.tunnelHop(other))
			items = append(items, inStep(netdriver.StepElasticIP, route)...)
		}
	}
	items = append(items,
		c.chain(netdriver.StepElasticIP, chainHandover, handover),
		c.chain(netdriver.StepElasticIP, chainDiverted, diverted))
	var text strings.Builder
	for _, it := range items {
		fmt.Fprintln(&text, it.key, it.spec)
	}
	c.put("failovers", text.String(), func() []item { return items })
}

// divertedChain starts with the packets that keep their destination. The sender's host has decided about those from the
// tunnel, and a balancer's packets are already marked for the host of their target.
func (c *vpcCompiler) divertedChain() *chain {
	ch := &chain{hook: &hook{at: nftables.ChainHookPrerouting, priority: -110, typ: nftables.ChainTypeNAT}}
	for _, dev := range []string{tunnelDevice, targetPrefix + "*", gatewayDevice} {
		ch.rules = append(ch.rules, newRule(from(dev), accept()))
	}
	for _, p := range c.balancers {
		if p.Host == c.host.Underlay {
			ch.rules = append(ch.rules, newRule(from(device(portPrefix, p.ID)), accept()))
		}
	}
	return ch
}

// sharedAddressItems translate a pair's public address to its port on this host, and announce it if that port serves.
func (c *vpcCompiler) sharedAddressItems(pair failoverPair, public netip.Addr) []item {
	serving, idle := pair.port, pair.standby
	if pair.diverted() {
		serving, idle = idle, serving
	}
	local := serving
	if serving.Host != c.host.Underlay {
		local = idle
	}
	if local == nil || local.Host != c.host.Underlay {
		return nil
	}
	inbound := element{setPublic, setType{dataAddr, dataAddr}, elem(addrKey(public), addrKey(local.Addrs[0]))}
	items := []item{c.element(netdriver.StepElasticIP, inbound)}
	// Without an uplink, clients have their own route to the port's host, which no announcement can change.
	if local != serving && (c.cfg.Uplink != "" || local != pair.port) {
		return items
	}
	for _, it := range c.publicAddr(netdriver.StepRoute, public, device(uplinkPrefix, c.vpc.ID)) {
		if it.kind == kindNeigh {
			it.step = netdriver.StepEgress // the announcement comes last
		}
		items = append(items, it)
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
		&expr.NAT{Type: expr.NATTypeDestNAT, Family: unix.NFPROTO_IPV4, RegAddrMin: 1},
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
