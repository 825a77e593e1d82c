//go:build linux

package linux

import (
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/mulgadc/spinifex/providers/netdriver"
)

// A balancer's port sends from its clients' addresses, and the replies must return to it, whatever the route tables say.
// So each host marks such a flow with the number of the port's own table, and routes the replies by that mark. Other
// hosts recognise the flow by its source MAC in the tunnel, that of the port's target device, which no guest can forge.
const (
	chainBalanced = "balanced" // marks flows
	chainSteer    = "steer"    // chooses their route tables
)

// compileBalancers makes nothing in a VPC without balancers.
func (c *vpcCompiler) compileBalancers() {
	if len(c.balancers) == 0 {
		return
	}
	// This runs after the egress chain, whose mark for forwarded flows it replaces, and before the ingress chain.
	marks := &chain{hook: filter(nftables.ChainHookForward, 0)}
	steer := &chain{hook: filter(nftables.ChainHookPrerouting, -140)}
	var items []item
	for _, p := range c.balancers {
		number, port := c.tables[p.ID], from(device(portPrefix, p.ID))
		steer.rules = append(steer.rules, newRule(flowMarked(number), from(portPrefix+"*"), answering(), useTable(number)))
		if p.Host != c.host.Underlay {
			marks.rules = append(marks.rules,
				newRule(begins(), from(tunnelDevice), sentBy(hardwareAddr("target "+p.ID)), markFlow(number)))
			items = append(items, c.detour(number, tunnelDevice, ipv4.targetHop(number))...)
			continue
		}
		marks.rules = append(marks.rules, newRule(begins(), port, sourceIn(setSources, true), markFlow(number)))
		for _, h := range c.otherHosts() {
			table, dev := c.tables[detourID(p, h)], device(targetPrefix, p.ID)
			steer.rules = append(steer.rules, newRule(port, sourceIn(setSources, true), member(true, hostSet(h)), useTable(table)))
			items = append(items, c.neigh(netdriver.StepEgress, neigh{dev: dev, addr: ipv4.tunnelHop(h), mac: tunnelHardwareAddr(h)}))
			items = append(items, c.detour(table, dev, ipv4.tunnelHop(h))...)
		}
	}
	items = append(items, c.chain(netdriver.StepEgress, chainBalanced, marks), c.chain(netdriver.StepEgress, chainSteer, steer))
	c.put("balancers", marks.spec()+steer.spec(), func() []item { return items })
	if slices.ContainsFunc(c.balancers, func(p *netdriver.Port) bool { return p.Host == c.host.Underlay }) {
		c.compileHostSets()
	}
}

// compileHostSets keeps the addresses of each other host's ports in a set.
func (c *vpcCompiler) compileHostSets() {
	typ := setType{key: dataAddr}
	for _, h := range c.otherHosts() {
		c.put(hostSet(h), h, func() []item { return []item{c.item(netdriver.StepSubnet, kindSet, hostSet(h), typ.spec(), typ)} })
	}
	for _, p := range c.vpc.Ports {
		if !p.Host.IsValid() || p.Host == c.host.Underlay {
			continue
		}
		c.put("host of "+p.ID, p, func() (items []item) {
			for _, a := range p.Addrs {
				items = append(items, c.element(netdriver.StepPort, element{hostSet(p.Host), typ, elem(addrKey(a), nil)}))
			}
			return items
		})
	}
}

func (c *vpcCompiler) otherHosts() []netip.Addr {
	return slices.DeleteFunc(slices.Clone(c.hosts), func(h netip.Addr) bool { return h == c.host.Underlay })
}

func hostSet(h netip.Addr) string { return fmt.Sprintf("host-%x-ports", h.AsSlice()) }

// detourID names the table by which a balancer on this host sends to another host.
func detourID(p *netdriver.Port, to netip.Addr) string { return p.ID + " " + to.String() }

func (c *vpcCompiler) detourIDs() (ids []string) {
	for _, p := range c.balancers {
		if p.Host == c.host.Underlay {
			for _, h := range c.otherHosts() {
				ids = append(ids, detourID(p, h))
			}
		}
	}
	return ids
}

// detour sends all packets with a table's mark to one hop.
func (c *vpcCompiler) detour(table uint32, dev string, via netip.Addr) []item {
	f := familyOf(via)
	rule := policyRule{priority: targetsFirst, table: table, mark: table, family: f}
	return []item{
		c.route(netdriver.StepEgress, route{table: table, to: f.everything(), dev: dev, via: via}),
		c.item(netdriver.StepEgress, kindRule, rule.name(), rule.spec(), rule),
	}
}

// balancedRules let in the flows of the balancers whose groups a group's ingress rules name.
func (c *vpcCompiler) balancedRules(g *netdriver.Group) *chain {
	ch := &chain{}
	for _, p := range c.balancers {
		for _, r := range g.Rules {
			if !r.Egress && slices.Contains(p.Groups, r.Group) {
				ch.rules = append(ch.rules, newRule(flowMarked(c.tables[p.ID]), matching(r.Match), accept()))
			}
		}
	}
	return ch
}

func sentBy(mac net.HardwareAddr) part {
	return part{"ether saddr " + mac.String(), []expr.Any{
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseLLHeader, Offset: 6, Len: 6},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: mac},
	}}
}

func markFlow(mark uint32) part {
	return part{fmt.Sprint("ct mark set ", mark), []expr.Any{
		&expr.Immediate{Register: 1, Data: markValue(mark)}, &expr.Ct{Key: expr.CtKeyMARK, Register: 1, SourceRegister: true},
	}}
}

func flowMarked(mark uint32) part {
	return part{fmt.Sprint("ct mark ", mark), []expr.Any{
		&expr.Ct{Key: expr.CtKeyMARK, Register: 1}, &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: markValue(mark)},
	}}
}

func useTable(number uint32) part {
	return part{fmt.Sprint("meta mark set ", number), []expr.Any{
		&expr.Immediate{Register: 1, Data: markValue(number)}, &expr.Meta{Key: expr.MetaKeyMARK, SourceRegister: true, Register: 1},
	}}
}
