//go:build linux

package linux

import (
	"net/netip"
	"slices"

	"github.com/google/nftables"

	"github.com/mulgadc/spinifex/providers/netdriver"
)

// hostItem makes one in the host's own namespace.
func hostItem(step netdriver.Step, k kind, name, spec, dev string, make any) item {
	return item{key: key{"", k, name}, step: step, spec: spec, dev: dev, make: make}
}

// hostItems are what the host's own namespace has whatever the VPCs are.
func hostItems(cfg *Options, nodes []netip.Addr) []item {
	if len(cfg.Elastic) == 0 {
		return nil
	}
	ch := &chain{hook: hookEgress()}
	if cfg.Uplink == "" {
		for _, pool := range cfg.Elastic {
			ch.rules = append(ch.rules, newRule(through(true, uplinkPrefix+"*", true), within(false, pool), masquerade()))
		}
	}
	// Who can send to the hosts' tunnels is in every VPC: VXLAN asks nobody who he is. Guests that have a way out could.
	tunnel := &chain{hook: filter(nftables.ChainHookPrerouting, -300), rules: []rule{
		newRule(from(uplinkPrefix+"*"), matching(netdriver.Match{Protocol: netdriver.ProtocolUDP, From: tunnelPort, To: tunnelPort}), drop()),
	}}
	items := append(nodeItems(ipv4, nodes),
		hostItem(netdriver.StepEgress, kindSpace, "", spaceWith4, "", nil),
		hostItem(netdriver.StepEgress, kindChain, chainMasquerade, ch.spec(), "", ch),
		hostItem(netdriver.StepVPC, kindChain, chainTunnel, tunnel.spec(), "", tunnel))
	if cfg.Uplink != "" { // the elastic IPs of other hosts are neighbours there
		for _, pool := range cfg.Elastic {
			r := route{table: mainTable, to: pool.Masked(), dev: cfg.Uplink}
			items = append(items, hostItem(netdriver.StepEgress, kindRoute, r.name(), r.spec(), "", r))
		}
	}
	return items
}

// nodeItems keep guests off the cloud's hosts. They are there before any VPC has a way out, whatever fails or dies in between.
func nodeItems(f family, nodes []netip.Addr) []item {
	addrs, set := setType{key: f.addr()}, f.name(setNodes)
	items := []item{
		hostItem(netdriver.StepVPC, kindTable, f.name(tableName), string(f), "", nil),
		hostItem(netdriver.StepVPC, kindSet, set, addrs.spec(), "", addrs),
	}
	for _, n := range nodes {
		if familyOf(n) == f {
			e := element{set, addrs, elem(addrKey(n), nil)}
			items = append(items, hostItem(netdriver.StepVPC, kindElement, e.name(), e.spec(), "", e))
		}
	}
	toNodes := guestsMayNot(nftables.ChainHookForward, member(true, set))
	// Once an address has moved, this host sees only the replies of its older connections, and finds them invalid.
	// The VPC's namespace sees both directions, and has dropped what is really invalid.
	replies := newRule(from(uplinkPrefix+"*"), tracked("invalid", stateInvalid), midstream(), accept())
	toNodes.rules = slices.Insert(toNodes.rules, 1, replies)
	for name, ch := range map[string]*chain{chainHost: guestsMayNot(nftables.ChainHookInput), chainNodes: toNodes} {
		items = append(items, hostItem(netdriver.StepVPC, kindChain, f.name(name), ch.spec(), "", ch))
	}
	return items
}

// guestsMayNot drops what guests send out of their VPC and where to fits, but for answers. Nodes listen for each other and for
// their operators; what guests are offered is inside of their VPC.
func guestsMayNot(at *nftables.ChainHook, where ...part) *chain {
	guests := from(uplinkPrefix + "*")
	return &chain{filter(at, 0), []rule{
		newRule(guests, tracked("established,related", stateKnown), accept()),
		newRule(append(append([]part{guests}, where...), drop())...),
	}}
}

// cable is a pair of devices between a VPC and the host, with static neighbours at both ends.
func (c *vpcCompiler) cable(step netdriver.Step, near, far, alias string, families ...family) []item {
	items := []item{
		c.link(step, link{
			name: near, typ: "veth", alias: alias, mtu: c.cfg.MTU - tunnelOverhead, mac: hardwareAddr(c.vpc.ID + near),
			peer: &peerLink{name: far, mac: hardwareAddr(c.vpc.ID + near + " host").String(), alias: aliasPrefix + alias, up: true},
		}),
	}
	for _, f := range families {
		hop := neigh{dev: far, addr: f.far(), mac: hardwareAddr(c.vpc.ID + near)}
		items = append(items,
			c.neigh(step, neigh{dev: near, addr: f.near(), mac: hardwareAddr(c.vpc.ID + near + " host")}),
			// The host's end goes and comes with the VPC's, so its neighbour is made after it.
			hostItem(step+1, hop.kind(), hop.name(), hop.spec(), "", hop))
	}
	return items
}

func (c *vpcCompiler) gatewayItems() []item {
	return c.cable(netdriver.StepInternetGateway, gatewayDevice, device(uplinkPrefix, c.vpc.ID), c.vpc.InternetGateway, c.families...)
}

// elasticItems translate between a port's private and its public address, and lead the world to it.
func (c *vpcCompiler) elasticItems(private, public netip.Addr) []item {
	typ := setType{dataAddr, dataAddr}
	return append([]item{
		c.element(netdriver.StepElasticIP, element{setPublic, typ, elem(addrKey(public), addrKey(private))}),
		c.outboundElement(private, public),
	}, c.publicAddr(netdriver.StepElasticIP, public, device(uplinkPrefix, c.vpc.ID))...)
}

// outboundElement gives the flows that a port opens its public address.
func (c *vpcCompiler) outboundElement(private, public netip.Addr) item {
	e := element{setPrivate, setType{dataAddr, dataAddr}, elem(addrKey(private), addrKey(public))}
	return c.element(netdriver.StepElasticIP, e)
}

// publicAddr leads the host's packets for a public address to a gateway, and answers for it on the uplink.
func (c *vpcCompiler) publicAddr(step netdriver.Step, public netip.Addr, dev string) []item {
	r := route{table: mainTable, to: netip.PrefixFrom(public, public.BitLen()), dev: dev, via: familyOf(public).far()}
	items := []item{hostItem(step, kindRoute, r.name(), r.spec(), "", r)}
	if c.cfg.Uplink != "" {
		n := neigh{dev: c.cfg.Uplink, addr: public, proxy: true}
		items = append(items, hostItem(step, n.kind(), n.name(), n.spec(), "", n))
	}
	return items
}

type foreignObject struct {
	port *netdriver.Port
	six  bool
}

type peeringObject struct {
	id    string
	other string
	six   bool
}

// compilePeering joins the namespaces of two VPCs on this host, and lets the groups of this one name those of
// the other.
func (c *vpcCompiler) compilePeering(p *netdriver.Peering, other *netdriver.VPC) {
	dev := device(peeringPrefix, p.ID)
	c.put("peering "+p.ID, peeringObject{id: p.ID, other: other.ID, six: c.six()}, func() []item {
		here, there := hardwareAddr(p.ID+c.vpc.ID), hardwareAddr(p.ID+other.ID)
		items := []item{
			c.link(netdriver.StepRoute, link{
				name: dev, typ: "veth", alias: p.ID, mtu: c.cfg.MTU - tunnelOverhead, mac: here,
				peer: &peerLink{vpc: other.ID, name: dev, mac: there.String(), alias: p.ID, up: true},
			}),
		}
		for _, f := range c.families {
			items = append(items, c.neigh(netdriver.StepRoute, neigh{dev: dev, addr: f.near(), mac: there}))
		}
		return items
	})
	foreign := c.foreignGroups(other)
	for _, g := range other.Groups {
		if foreign[g.ID] {
			c.put("foreign group "+g.ID, namedObject{g.ID, c.six()}, func() []item {
				var items []item
				for _, f := range c.families {
					typ := setType{key: f.addr()}
					items = append(items, c.item(netdriver.StepSubnet, kindSet, f.name(memberSet(g.ID)), typ.spec(), typ))
				}
				return items
			})
		}
	}
	if len(foreign) == 0 {
		return
	}
	for _, port := range other.Ports {
		c.put("foreign port "+port.ID, foreignObject{port, c.six()}, func() []item {
			var items []item
			for _, g := range port.Groups {
				for _, f := range c.families {
					for _, a := range f.addrs(port) {
						if foreign[g] {
							items = append(items, c.element(netdriver.StepPort, memberOf(g, a)))
						}
					}
				}
			}
			return items
		})
	}
}

// foreignGroups are the other VPC's that the rules of this one name.
func (c *vpcCompiler) foreignGroups(other *netdriver.VPC) map[string]bool {
	theirs, named := map[string]bool{}, map[string]bool{}
	for _, g := range other.Groups {
		theirs[g.ID] = true
	}
	for _, g := range c.vpc.Groups {
		for _, r := range g.Rules {
			if r.Group != "" && theirs[r.Group] {
				named[r.Group] = true
			}
		}
	}
	return named
}
