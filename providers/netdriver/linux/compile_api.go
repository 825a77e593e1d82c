//go:build linux

package linux

import (
	"net/netip"
	"slices"

	"github.com/google/nftables"

	"github.com/mulgadc/spinifex/providers/netdriver"
)

// compileAPI adds the link to the cloud's APIs. It resembles a gateway endpoint's, but translates like the internet
// gateway: the server sees public addresses, and a port without one is dropped.
func (c *vpcCompiler) compileAPI() {
	if !c.host.ServesAPI(c.vpc) {
		return
	}
	c.put("api", true, func() []item {
		own, port := c.vpc.APIPort()
		link := to(device(portPrefix, port.ID))
		snat := &chain{hookEgress(), []rule{newRule(link, translate(false, setPrivate))}}
		private := &chain{filter(nftables.ChainHookPostrouting, 110), []rule{
			newRule(link, untranslated(), drop()),
			newRule(link, tracked("invalid", stateInvalid), drop()),
		}}
		return slices.Concat(c.subnetItems(own.Subnets[0], nil), c.endpointItems(port), []item{
			c.chain(netdriver.StepPort, "api_snat", snat),
			c.chain(netdriver.StepPort, "api_private", private),
		})
	})
}

// withAPIRoute returns a table's routes, with one to the API's link if the internet gateway would get its packets.
func (c *vpcCompiler) withAPIRoute(t *netdriver.RouteTable) []netdriver.Route {
	if !c.host.ServesAPI(c.vpc) || !c.vpc.RoutesToAPI(t) {
		return t.Routes
	}
	api := netip.PrefixFrom(netdriver.APIAddr(), 32)
	routes := slices.DeleteFunc(slices.Clone(t.Routes), func(r netdriver.Route) bool { return r.To == api })
	return append(routes, netdriver.Route{To: api, Kind: netdriver.TargetEndpoint, Target: c.vpc.APILink()})
}
