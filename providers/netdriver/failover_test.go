//go:build linux

package netdriver_test

import (
	"net"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit/netlab"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

const (
	sharedPublic  = "198.51.100.21"
	sharedPrivate = "10.1.1.21"
	sharedIPv6    = "2001:db8:10a:1::21"
	// Only one of the two guests listens at each of these ports, so an answer tells who has got a connection.
	ownPort, standbyPort = 8001, 8002
)

// failoverLab has a port on the first host, its standby on the second, and a client on the third.
type failoverLab struct {
	*lab
	standbyHost *host
	// change, if set, edits the VPC.
	change func(*netdriver.VPC)
}

func newFailoverLab(t *testing.T, standbyHost int) *failoverLab {
	l := &failoverLab{lab: newLab(t, linuxSite(), 3)}
	l.standbyHost = l.hosts[standbyHost]
	l.converge(l.vpc(false))
	l.plug()
	l.guests["eni-own"].Serve(ownPort)
	l.guests["eni-standby"].Serve(standbyPort)
	return l
}

func (l *failoverLab) vpc(diverted bool) *netdriver.VPC {
	v := twoSubnets("a", 1)
	v.InternetGateway = "igw-a"
	v.IPv6 = []netip.Prefix{prefix("2001:db8:10a::/56")}
	v.Subnets[0].IPv6 = prefix("2001:db8:10a:1::/64")
	v.Subnets[1].IPv6 = prefix("2001:db8:10a:2::/64")
	v.Groups[0].Rules = append(v.Groups[0].Rules, in(anything(), everywhere6), out(anything(), everywhere6))
	for _, table := range v.RouteTables {
		table.Routes = []netdriver.Route{
			{To: prefix(everywhere), Kind: netdriver.TargetInternet, Target: "igw-a"},
			{To: prefix(everywhere6), Kind: netdriver.TargetInternet, Target: "igw-a"},
		}
	}
	client := port(v, "client", "s1", l.hosts[2], "10.1.1.11")
	client.IPv6 = []netip.Addr{addr("2001:db8:10a:1::11")}
	own := port(v, "own", "s1", l.hosts[0], sharedPrivate)
	own.Public = map[netip.Addr]netip.Addr{addr(sharedPrivate): addr(sharedPublic)}
	own.Standby = "eni-standby"
	own.IPv6 = []netip.Addr{addr(sharedIPv6)}
	own.StandbyIPv6 = true
	own.Diverted = diverted
	standby := port(v, "standby", "s2", l.standbyHost, "10.1.2.22")
	standby.Public = map[netip.Addr]netip.Addr{addr("10.1.2.22"): addr("198.51.100.22")}
	standby.Standby = "eni-own"
	standby.IPv6 = []netip.Addr{addr("2001:db8:10a:2::22")}
	standby.StandbyIPv6 = true
	if l.change != nil {
		l.change(v)
	}
	return v
}

// apply changes only some hosts, as when the others are down or have not noticed yet.
func (l *failoverLab) apply(diverted bool, hosts ...*host) {
	for _, h := range hosts {
		h.converge(l.t, []*netdriver.VPC{l.vpc(diverted)}, netdriver.PlanOptions{Prune: true})
	}
}

// connect opens an IPv4 and an IPv6 connection from the internet, from a node, and from within the VPC.
func (l *failoverLab) connect(port int) []*netlab.Conn {
	l.t.Helper()
	var conns []*netlab.Conn
	for _, client := range []struct {
		*netlab.Space
		to string
	}{
		{l.internet, sharedPublic}, {l.hosts[2].Space, sharedPublic}, {l.guests["eni-client"], sharedPrivate},
		{l.internet, sharedIPv6}, {l.hosts[2].Space, sharedIPv6}, {l.guests["eni-client"], sharedIPv6},
	} {
		_, err := client.Asks(netlab.Probe{Protocol: "udp", To: client.to, Port: port})
		require.NoError(l.t, err)
		conn, err := client.Dial(netlab.Probe{Protocol: "tcp", To: client.to, Port: port})
		require.NoError(l.t, err, client.Name)
		l.t.Cleanup(func() { conn.Close() })
		conns = append(conns, conn)
	}
	l.use(conns)
	return conns
}

func (l *failoverLab) use(conns []*netlab.Conn) {
	l.t.Helper()
	for _, conn := range conns {
		seen, err := conn.Ask(10 * time.Second)
		require.NoError(l.t, err, conn.LocalAddr())
		client := netip.MustParseAddrPort(conn.LocalAddr().String()).Addr()
		require.Equal(l.t, client.String(), seen, "the guest sees the client's address")
	}
}

func TestFailover_KeepsConnections(t *testing.T) {
	for name, standbyHost := range map[string]int{"same host": 0, "two hosts": 1} {
		t.Run(name, func(t *testing.T) {
			l := newFailoverLab(t, standbyHost)
			conns := l.connect(ownPort)
			l.converge(l.vpc(true))
			conns = append(conns, l.connect(standbyPort)...)
			l.use(conns)
			for _, h := range l.hosts {
				h.start(t)
				require.Empty(t, h.converge(t, l.vpcs, netdriver.PlanOptions{Observe: true, Prune: true}))
			}
			l.converge(l.vpc(false))
			l.use(append(conns, l.connect(ownPort)...))
		})
	}
}

func TestFailover_HostLost(t *testing.T) {
	l := newFailoverLab(t, 1)
	l.connect(ownPort) // the clients cache the first host's hardware address
	l.hosts[0].SetLink(netlab.Uplink, false)
	l.apply(true, l.hosts[1:]...)
	l.connect(standbyPort)
}

// A host whose daemon is down still answers for the address that the standby's host has taken.
func TestFailover_BothHostsAnswer(t *testing.T) {
	l := newFailoverLab(t, 1)
	conns := l.connect(ownPort)
	l.apply(true, l.hosts[1:]...)
	conns = append(conns, l.connect(standbyPort)...)
	l.use(conns)

	require.NoError(t, l.hosts[0].driver.(netdriver.Announcer).Announce())
	for _, address := range []string{sharedPublic, sharedIPv6} {
		_, err := l.internet.Asks(netlab.Probe{Protocol: "tcp", To: address, Port: ownPort})
		require.NoError(t, err)
	}
	l.use(conns)
}

func probeIPv6(port int) netlab.Probe {
	return netlab.Probe{Protocol: "tcp", To: sharedIPv6, Port: port}
}

func TestFailover_IPv6Firewall(t *testing.T) {
	l := newFailoverLab(t, 1)
	for name, allowOnlyPort80 := range map[string]func(*netdriver.VPC){
		"security group": func(v *netdriver.VPC) {
			web := &netdriver.Group{ID: "a-web", Rules: []netdriver.GroupRule{in(tcp(80), everywhere6)}}
			v.Groups = append(v.Groups, web)
			v.Ports[2].Groups = []string{web.ID}
		},
		"network ACL": func(v *netdriver.VPC) {
			v.ACLs = []*netdriver.ACL{{ID: "acl-web", Rules: []netdriver.ACLRule{
				rule(100, "in", true, tcp(80), everywhere6), rule(100, "out", true, anything(), everywhere6),
			}}}
			v.Subnets[1].ACL = "acl-web"
		},
	} {
		l.change = nil
		l.converge(l.vpc(true))
		l.connect(standbyPort)
		l.change = allowOnlyPort80
		l.converge(l.vpc(true))
		for _, client := range []*netlab.Space{l.internet, l.guests["eni-client"]} {
			_, err := client.Asks(probeIPv6(80))
			require.NoError(t, err, name)
			require.False(t, client.Hears(probeIPv6(standbyPort)), "%s passes the %s", client.Name, name)
		}
	}
}

func TestFailover_IPv6PrivateSubnet(t *testing.T) {
	l := newFailoverLab(t, 1)
	l.change = func(v *netdriver.VPC) { v.RouteTables[1].Routes = nil }
	l.converge(l.vpc(true))
	l.reaches("eni-client", probeIPv6(standbyPort))
	_, err := l.internet.Asks(probeIPv6(ownPort))
	require.NoError(t, err, "a standby that cannot reply does not take the address")

	l.change = func(v *netdriver.VPC) { v.RouteTables[0].Routes = nil }
	l.converge(l.vpc(true))
	l.reaches("eni-client", probeIPv6(standbyPort))
	require.False(t, l.internet.Hears(probeIPv6(80)), "a public standby does not expose a private address")
}

// StandbyIPv6 is set at the end of an upgrade, while connections are open.
func TestFailover_IPv6EnabledLater(t *testing.T) {
	l := newFailoverLab(t, 1)
	l.change = func(v *netdriver.VPC) {
		for _, p := range v.Ports {
			p.StandbyIPv6 = false
		}
	}
	l.converge(l.vpc(false))
	conns := l.connect(ownPort)
	l.converge(l.vpc(true))
	l.reaches("eni-client", probeIPv6(ownPort))
	_, err := l.internet.Asks(probeIPv6(ownPort))
	require.NoError(t, err)

	l.change = nil
	l.converge(l.vpc(true))
	l.use(append(conns, l.connect(standbyPort)...))
}

// Hosts forward invalid segments to nodes for the sake of moved addresses, so the VPC must drop a guest's own.
func TestFailover_InvalidSegmentsStayOffNodes(t *testing.T) {
	l := newFailoverLab(t, 1)
	l.change = func(v *netdriver.VPC) { v.Ports[1].Forwards = true }
	l.converge(l.vpc(false))
	node := l.hosts[2]
	_, err := node.Asks(netlab.Probe{Protocol: "udp", To: sharedIPv6, Port: ownPort}) // resolves the neighbours
	require.NoError(t, err)
	rawSocket := func(space *netlab.Space) (conn net.PacketConn) {
		space.Do(func() (err error) {
			conn, err = net.ListenPacket("ip6:tcp", "::")
			return err
		})
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	receiver := rawSocket(node.Space)
	ackWithoutChecksum := []byte{1: 80, 3: 80, 12: 5 << 4, 13: 0x10, 19: 0}
	_, err = rawSocket(l.guests["eni-own"]).WriteTo(ackWithoutChecksum, &net.IPAddr{IP: node.ipv6.AsSlice()})
	require.NoError(t, err)
	require.NoError(t, receiver.SetDeadline(time.Now().Add(250*time.Millisecond)))
	_, _, err = receiver.ReadFrom(make([]byte, 64))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
}
