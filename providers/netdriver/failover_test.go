//go:build linux

package netdriver_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit/netlab"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

const (
	sharedPublic  = "198.51.100.21"
	sharedPrivate = "10.1.1.21"
	// Only one of the two guests listens at each of these ports, so an answer tells who has got a connection.
	ownPort, standbyPort = 8001, 8002
)

// failoverLab has a port on the first host, its standby on the second, and a client on the third.
type failoverLab struct {
	*lab
	standbyHost *host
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
	for _, table := range v.RouteTables {
		table.Routes = []netdriver.Route{{To: prefix("0.0.0.0/0"), Kind: netdriver.TargetInternet, Target: "igw-a"}}
	}
	port(v, "client", "s1", l.hosts[2], "10.1.1.11")
	own := port(v, "own", "s1", l.hosts[0], sharedPrivate)
	own.Public = map[netip.Addr]netip.Addr{addr(sharedPrivate): addr(sharedPublic)}
	own.Standby = "eni-standby"
	own.Diverted = diverted
	standby := port(v, "standby", "s2", l.standbyHost, "10.1.2.22")
	standby.Public = map[netip.Addr]netip.Addr{addr("10.1.2.22"): addr("198.51.100.22")}
	standby.Standby = "eni-own"
	return v
}

// apply changes only some hosts, as when the others are down or have not noticed yet.
func (l *failoverLab) apply(diverted bool, hosts ...*host) {
	for _, h := range hosts {
		h.converge(l.t, []*netdriver.VPC{l.vpc(diverted)}, netdriver.PlanOptions{Prune: true})
	}
}

// connect opens a connection from the internet, from a node, and from within the VPC.
func (l *failoverLab) connect(port int) []*netlab.Conn {
	l.t.Helper()
	var conns []*netlab.Conn
	for _, client := range []struct {
		*netlab.Space
		to string
	}{{l.internet, sharedPublic}, {l.hosts[2].Space, sharedPublic}, {l.guests["eni-client"], sharedPrivate}} {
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
		require.Contains(l.t, conn.LocalAddr().String(), seen+":", "the guest sees the client's address")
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
	_, err := l.internet.Asks(netlab.Probe{Protocol: "tcp", To: sharedPublic, Port: ownPort})
	require.NoError(t, err)
	l.use(conns)
}
