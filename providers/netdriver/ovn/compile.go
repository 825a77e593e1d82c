package ovn

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"

	"github.com/ovn-kubernetes/libovsdb/model"

	"github.com/mulgadc/spinifex/providers/netdriver"
	"github.com/mulgadc/spinifex/providers/netdriver/ovn/db/northbound"
)

// site is what the VPCs are compiled for.
type site struct {
	// chassis are the names of the hosts in OVN, by underlay address.
	chassis map[netip.Addr]string
	// gateway is the next router of the physical network; not valid: there is no way to the internet.
	gateway netip.Addr
	// elastic are the prefixes of the public addresses.
	elastic []netip.Prefix
}

// compiler turns VPCs into rows of the northbound database.
type compiler struct {
	*site
	tables map[reflect.Type]*table
	all    map[string]*netdriver.VPC
	rows   state
}

// compile returns all rows that the VPCs come to.
func compile(s *site, vpcs []*netdriver.VPC) (state, error) {
	c := &compiler{site: s, tables: map[reflect.Type]*table{}, all: map[string]*netdriver.VPC{}, rows: state{}}
	for _, t := range northboundTables() {
		c.tables[reflect.TypeOf(t.model)] = t
	}
	for _, v := range vpcs {
		if c.all[v.ID] != nil {
			return nil, fmt.Errorf("duplicate vpc %s", v.ID)
		}
		c.all[v.ID] = v
	}
	for _, v := range vpcs {
		newVPCCompiler(c, v).compile()
	}
	if s.gateway.IsValid() && len(vpcs) > 0 {
		c.internet()
	}
	return c.rows, nil
}

// put adds a row. Its name is unique in its table.
func (c *compiler) put(vpc, name string, parent key, content model.Model) key {
	t := c.tables[reflect.TypeOf(content)]
	k := key{table: t.name, name: name}
	ids := idsOf(content)
	ids[ownerID], ids[keyID], ids[vpcID] = owner, name, vpc
	c.rows[k] = row{key: k, vpc: vpc, step: t.step, content: content, spec: describe(content), parent: parent}
	return k
}

// vpcCompiler compiles one VPC.
type vpcCompiler struct {
	*compiler
	*netdriver.VPC
	router key
	ports  map[string]*netdriver.Port
}

func newVPCCompiler(c *compiler, v *netdriver.VPC) *vpcCompiler {
	vc := &vpcCompiler{compiler: c, VPC: v, ports: make(map[string]*netdriver.Port, len(v.Ports))}
	for _, p := range v.Ports {
		vc.ports[p.ID] = p
	}
	return vc
}

func ids() map[string]string { return map[string]string{} }

func (c *vpcCompiler) compile() {
	name := named("vpc", c.ID)
	c.router = c.put(c.ID, name, key{}, &northbound.LogicalRouter{Name: name, ExternalIDs: ids()})
	for _, s := range c.Subnets {
		c.subnet(s)
	}
	c.isolation()
	for _, g := range c.Groups {
		c.group(g)
	}
	for _, p := range c.Ports {
		c.port(p)
	}
	if c.hasInternet() {
		c.internetGateway()
	}
	for _, n := range c.NATGateways {
		if c.translates(n) {
			c.natGateway(n)
		}
	}
	for _, p := range c.Peerings {
		if c.all[p.VPC] != nil {
			c.peering(p)
		}
	}
	for _, t := range c.RouteTables {
		c.routeTable(t)
	}
}

// subnetRouter is the router's port in a subnet, switchPort its other end.
func subnetRouter(id string) string   { return "router-" + named("subnet", id) }
func switchPort(router string) string { return "to-" + router }

func (c *vpcCompiler) subnet(s *netdriver.Subnet) {
	name, port := named("subnet", s.ID), subnetRouter(s.ID)
	sw := c.put(c.ID, name, key{}, &northbound.LogicalSwitch{Name: name, ExternalIDs: ids()})
	c.attach(sw, c.router, port, []string{netip.PrefixFrom(s.Router(), s.CIDR.Bits()).String()}, tableOption(s.RouteTable))
	i := slices.IndexFunc(c.ACLs, func(a *netdriver.ACL) bool { return a.ID == s.ACL })
	if i < 0 {
		return
	}
	inbound := fmt.Sprintf("inport == %s", quote(switchPort(port)))
	for n, rule := range aclRules(c.ACLs[i], false, inbound) {
		c.put(c.ID, fmt.Sprintf("%s %s %d", name, s.ACL, n), sw, &northbound.ACL{
			Direction: "from-lport", Priority: rule.priority, Match: rule.match, Action: rule.verdict("allow-stateless"), ExternalIDs: ids(),
		})
	}
	c.policies(c.router, c.ACLs[i], true, port)
}

// tableOption makes a router port use a route table: "" is one without routes.
func tableOption(id string) map[string]string {
	if id == "" {
		id = "none"
	}
	return map[string]string{"route_table": id}
}

// attach puts a port of a router into a switch.
func (c *compiler) attach(sw, router key, port string, networks []string, options map[string]string) key {
	vpc := c.rows[router].vpc
	k := c.put(vpc, port, router, &northbound.LogicalRouterPort{
		Name: port, MAC: hardwareAddr(port), Networks: networks, Options: options, ExternalIDs: ids(),
	})
	c.put(vpc, switchPort(port), sw, &northbound.LogicalSwitchPort{
		Name: switchPort(port), Type: "router", Addresses: []string{"router"}, Options: map[string]string{"router-port": port}, ExternalIDs: ids(),
	})
	return k
}

// policies are the rules of an ACL for what comes into a router through a port.
func (c *vpcCompiler) policies(router key, acl *netdriver.ACL, out bool, port string) {
	for n, rule := range aclRules(acl, out, fmt.Sprintf("inport == %s", quote(port))) {
		c.put(c.ID, fmt.Sprintf("%s %s %d", port, acl.ID, n), router, &northbound.LogicalRouterPolicy{
			Priority: rule.priority, Match: rule.match, Action: rule.verdict("allow"), ExternalIDs: ids(),
		})
	}
}

// aclRule is a rule of a network ACL with its place in the order.
type aclRule struct {
	priority int
	match    string
	allow    bool
}

func (r aclRule) verdict(allow string) string {
	if r.allow {
		return allow
	}
	return "drop"
}

// highest is the priority of an ACL's first rule. The one that drops the rest has 1.
const highest = 20000

// aclRules returns the rules of one direction, as matches that begin with where.
func aclRules(acl *netdriver.ACL, out bool, where string) []aclRule {
	var rules []aclRule
	for _, r := range acl.Rules {
		if r.Egress != out {
			continue
		}
		if end, ok := far(out, r.Peer); ok {
			rules = append(rules, aclRule{highest - len(rules), where + " && " + match(r.Match) + end, r.Allow})
		}
	}
	return append(rules, aclRule{1, where + " && ip", false})
}

// Priorities of the rules of groups. Groups only allow; the VPC's own group drops the rest.
const (
	priorityDrop  = 1000
	priorityAllow = 2000
)

// isolation drops what no group allows, at all ports of the VPC.
func (c *vpcCompiler) isolation() {
	name := symbol("vpc", c.ID)
	group := c.put(c.ID, name, key{}, &northbound.PortGroup{Name: name, ExternalIDs: ids()})
	for _, out := range []bool{true, false} {
		direction, port := direction(out)
		c.put(c.ID, name+" "+direction, group, &northbound.ACL{
			Direction: direction, Priority: priorityDrop, Match: port + " == @" + name + " && ip", Action: "drop", ExternalIDs: ids(),
		})
	}
}

// direction is the way of packets out of a port or into it, and the field that has the port then.
func direction(out bool) (name, field string) {
	if out {
		return "from-lport", "inport"
	}
	return "to-lport", "outport"
}

func (c *vpcCompiler) group(g *netdriver.Group) {
	name := symbol("sg", g.ID)
	group := c.put(c.ID, name, key{}, &northbound.PortGroup{Name: name, ExternalIDs: ids()})
	for _, r := range g.Rules {
		end, ok := far(r.Egress, r.Peers...)
		if r.Group != "" {
			end, ok = fmt.Sprintf(" && %s == $%s_ip4", field(r.Egress), symbol("sg", r.Group)), c.knows(r.Group)
		}
		if !ok {
			continue
		}
		direction, port := direction(r.Egress)
		text := port + " == @" + name + " && " + match(r.Match) + end
		// Named by what it says: a rule that comes or goes leaves the others as they are.
		c.put(c.ID, text, group, &northbound.ACL{
			Direction: direction, Priority: priorityAllow, Match: text, Action: "allow-related", ExternalIDs: ids(),
		})
	}
}

// knows reports whether a group is one of the VPC or of its peers: others may have members with the same addresses.
func (c *vpcCompiler) knows(group string) bool {
	is := func(g *netdriver.Group) bool { return g.ID == group }
	return slices.ContainsFunc(c.Groups, is) || slices.ContainsFunc(c.Peerings, func(p *netdriver.Peering) bool {
		return c.all[p.VPC] != nil && slices.ContainsFunc(c.all[p.VPC].Groups, is)
	})
}

func (c *vpcCompiler) port(p *netdriver.Port) {
	s := c.Subnet(p.Subnet)
	if s == nil || !p.Host.IsValid() {
		return
	}
	words := []string{p.MAC}
	for _, a := range p.Addrs {
		words = append(words, a.String())
	}
	lsp := &northbound.LogicalSwitchPort{
		Name: PortName(p.ID), Addresses: []string{strings.Join(words, " ")}, PortSecurity: []string{strings.Join(words, " ")}, ExternalIDs: ids(),
	}
	if p.Forwards {
		lsp.PortSecurity = []string{p.MAC}
	}
	if chassis, ok := c.chassis[p.Host]; ok {
		lsp.Options = map[string]string{"requested-chassis": chassis} // not the host that it is leaving
	}
	c.put(c.ID, lsp.Name, key{table: northbound.LogicalSwitchTable, name: named("subnet", s.ID)}, lsp)
	groups := []string{symbol("vpc", c.ID)}
	for _, g := range c.Groups {
		if slices.Contains(p.Groups, g.ID) {
			groups = append(groups, symbol("sg", g.ID))
		}
	}
	for _, g := range groups {
		k := key{table: northbound.PortGroupTable, name: g, column: "ports", member: lsp.Name}
		c.rows[k] = row{key: k, vpc: c.ID, step: netdriver.StepPort}
	}
}
