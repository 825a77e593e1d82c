//go:build linux

package linux

import (
	"maps"
	"net/netip"

	"github.com/google/nftables"

	"github.com/mulgadc/spinifex/providers/netdriver"
)

// egressDevice is the egress-only internet gateway's end in the VPC.
const egressDevice = "out"

// Addresses at which guests find the services of their network by IPv6.
var (
	metadataAddr6 = netip.MustParseAddr("fd00:ec2::254")
	resolverAddr6 = netip.MustParseAddr("fd00:ec2::253")
)

// fixedSets6 are the sets and maps that every VPC with IPv6 has for it.
func fixedSets6() map[string]setType {
	sets := map[string]setType{}
	for _, name := range []string{setForwarders, setTables, setACLFrom, setACLTo, setEgress, setIngress, setRates} {
		sets[ipv6.name(name)] = fixedSets()[name]
	}
	sets[ipv6.name(setSources)] = setType{key: dataDeviceSource6}
	sets[ipv6.name(setEnded)] = setType{dataAnswer6, dataWhile}
	return sets
}

// baseChains6 are for IPv6 what baseChains are for IPv4.
func baseChains6() map[string]*chain {
	forward, port := nftables.ChainHookForward, from(portPrefix+"*")
	input := filter(nftables.ChainHookInput, 0)
	input.drops = true
	icmp := func(typ int) part {
		return matching(netdriver.Match{Protocol: netdriver.ProtocolICMPv6, From: typ, To: -1})
	}
	listen := func(protocol, at int) part { return matching(netdriver.Match{Protocol: protocol, From: at, To: at}) }
	resolver, metadata := within(true, netip.PrefixFrom(resolverAddr6, 128)), within(true, netip.PrefixFrom(metadataAddr6, 128))
	chains := borderChains(ipv6)
	maps.Copy(chains, map[string]*chain{
		// The kernel forwards nothing that comes from a link-local address, or from none: it is for the router alone.
		"spoofing": {filter(nftables.ChainHookPrerouting, -300), []rule{
			newRule(from(tunnelDevice), accept()),
			newRule(markByDevice(ipv6.name(setTables))),
			newRule(sourceIn(ipv6.name(setSources), false), accept()),
			newRule(deviceIn(ipv6.name(setForwarders), false, false), accept()),
			newRule(port, within(false, netip.MustParsePrefix("fe80::/10")), accept()),
			newRule(port, within(false, netip.MustParsePrefix("::/128")), icmp(-1), accept()),
			newRule(port, drop()),
			newRule(from(gatewayDevice), jump(ipv6.name(outsideChain))),
			newRule(from(egressDevice), jump(ipv6.name(outsideChain))),
			newRule(from(peeringPrefix+"*"), jump(ipv6.name(peersChain))),
		}},
		// Guests find their router (types 133, 135 and 136), their address, and the services of their network.
		"input": {input, []rule{
			newRule(from("lo"), accept()),
			newRule(port, fasterThan(askRate, ipv6.name(setRates)), drop()),
			newRule(port, icmp(133), accept()),
			newRule(port, icmp(135), accept()),
			newRule(port, icmp(136), accept()),
			newRule(port, listen(netdriver.ProtocolUDP, 547), accept()),
			newRule(port, resolver, listen(netdriver.ProtocolUDP, 53), accept()),
			newRule(port, resolver, listen(netdriver.ProtocolTCP, 53), accept()),
			newRule(port, metadata, listen(netdriver.ProtocolTCP, 80), accept()),
		}},
		// Only the own addresses of a port leave the VPC, and nobody opens a flow through the egress-only gateway from outside.
		"gateways": {filter(forward, -40), []rule{
			newRule(from(egressDevice), tracked("new,untracked", stateNew), drop()),
			newRule(to(egressDevice), answering(), drop()),
			// The host passes such segments on to the nodes, see nodeItems. Only a port that forwards can send them.
			newRule(to(egressDevice), tracked("invalid", stateInvalid), midstream(), drop()),
			newRule(to(gatewayDevice), tracked("invalid", stateInvalid), midstream(), drop()),
			newRule(to(egressDevice), sourceIn(ipv6.name(setSources), false), accept()),
			newRule(to(gatewayDevice), sourceIn(ipv6.name(setSources), false), accept()),
			newRule(to(egressDevice), drop()),
			newRule(to(gatewayDevice), drop()),
		}},
	})
	return chains
}

// vpcItems6 are what a VPC with IPv6 has besides.
func (c *vpcCompiler) vpcItems6() []item {
	step := netdriver.StepVPC
	first := policyRule{priority: mainFirst, table: mainTable, family: ipv6}
	items := []item{
		c.item(step, kindTable, ipv6.name(tableName), string(ipv6), nil),
		c.item(step, kindRule, first.name(), first.spec(), first),
	}
	for name, typ := range fixedSets6() {
		items = append(items, c.item(step, kindSet, name, typ.spec(), typ))
	}
	for name, ch := range baseChains6() {
		items = append(items, c.chain(step, ipv6.name(name), ch))
	}
	for _, a := range []netip.Addr{metadataAddr6, resolverAddr6} {
		items = append(items, c.item(step, kindAddr, a.String(), "lo", a))
	}
	return append(items, c.rangeItems(ipv6)...)
}

// wayIn is the device by which the world reaches the IPv6 addresses of ports whose subnet has a route table, "" when it does
// not: through the gateway that the answers leave by.
func wayIn(v *netdriver.VPC, t *netdriver.RouteTable) string {
	way := ""
	for _, r := range t.Routes {
		switch {
		case !r.To.Addr().Is6() || r.Target == "":
		case r.Kind == netdriver.TargetInternet && r.Target == v.InternetGateway:
			return gatewayDevice
		case r.Kind == netdriver.TargetEgressOnly && r.Target == v.EgressOnlyGateway:
			way = egressDevice
		}
	}
	return way
}

// waysIn are those of all route tables.
func waysIn(v *netdriver.VPC) map[string]string {
	ways := make(map[string]string, len(v.RouteTables))
	for _, t := range v.RouteTables {
		ways[t.ID] = wayIn(v, t)
	}
	return ways
}

// farDevice is the host's end of a gateway.
func (c *vpcCompiler) farDevice(gateway string) string {
	if gateway == egressDevice {
		return device(uplinkPrefix, c.vpc.EgressOnlyGateway)
	}
	return device(uplinkPrefix, c.vpc.ID)
}

// hostItems6 are what the host's own namespace has when a VPC with IPv6 has a gateway here.
func hostItems6(cfg *Options, nodes []netip.Addr) []item {
	step := netdriver.StepEgress
	ch := &chain{hook: hookEgress()}
	items := []item{
		hostItem(step, kindSpace, ipv6.name(""), spaceWith4, "", nil),
	}
	for _, pool := range cfg.IPv6 {
		if cfg.Uplink == "" { // nobody out there knows the way back to the guests
			ch.rules = append(ch.rules, newRule(through(true, uplinkPrefix+"*", true), within(false, pool), masquerade()))
			continue
		}
		r := route{table: mainTable, to: pool.Masked(), dev: cfg.Uplink}
		items = append(items, hostItem(step, kindRoute, r.name(), r.spec(), "", r))
	}
	items = append(items, nodeItems(ipv6, nodes)...)
	return append(items, hostItem(step, kindChain, ipv6.name(chainMasquerade), ch.spec(), "", ch))
}

// hasGateway6 reports whether IPv6 leaves a VPC.
func hasGateway6(v *netdriver.VPC) bool {
	return len(v.IPv6) > 0 && v.InternetGateway+v.EgressOnlyGateway != ""
}
