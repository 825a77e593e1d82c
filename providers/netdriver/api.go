package netdriver

import "net/netip"

// APIAddr is where guests find the cloud's AWS APIs. To a VPC it is an address of the internet: packets need a route to
// the internet gateway and a public source address. They never leave the host that would send them out, though.
func APIAddr() netip.Addr { return netip.AddrFrom4([4]byte{169, 254, 171, 2}) }

// APILink is the id of the link on which a VPC's host answers at APIAddr.
func (v *VPC) APILink() string { return v.ID + "-api" }

// APIPort describes that link for Driver.Plug.
func (v *VPC) APIPort() (*VPC, *Port) { return v.servicePort(v.APILink(), APIAddr()) }

// ServesAPI reports whether the host answers at APIAddr in a VPC.
func (h *Host) ServesAPI(v *VPC) bool { return h.GuestAPI && v.InternetGateway != "" }

// RoutesToAPI reports whether a table sends packets for APIAddr to the VPC's internet gateway.
func (v *VPC) RoutesToAPI(t *RouteTable) bool {
	r, ok := v.route(&Subnet{RouteTable: t.ID}, APIAddr())
	return ok && r.Kind == TargetInternet && r.Target == v.InternetGateway
}

// Prober checks which HTTPS servers the ports of one VPC can reach. It indexes the VPC once for all checks, and is not
// safe for concurrent use.
type Prober struct {
	vpc    *VPC
	tracer *tracer
}

// NewProber creates the Prober of a VPC. It does not follow peerings.
func NewProber(v *VPC) *Prober { return &Prober{v, newTracer([]*VPC{v})} }

// HTTPS reports whether routes, groups and ACLs allow a connection from an address of a port. public is its source
// address behind the internet gateway. That is not valid if the connection stays in the VPC or goes to a forwarding
// guest.
func (p *Prober) HTTPS(port *Port, from, to netip.Addr) (reaches bool, public netip.Addr) {
	const ephemeralPort = 50000 // within the range of Linux and of Windows
	t := &tracer{vpcs: p.tracer.vpcs, checkers: p.tracer.checkers, passed: map[string]bool{}}
	packet := Packet{Protocol: ProtocolTCP, From: from, To: to, Port: 443, SourcePort: ephemeralPort}
	if !t.leave(p.vpc, port, packet, nil) {
		return false, netip.Addr{}
	}
	return true, t.public
}
