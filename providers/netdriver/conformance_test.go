//go:build linux

package netdriver_test

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"

	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testkit/netlab"
	"github.com/mulgadc/spinifex/providers/netdriver"
	"github.com/mulgadc/spinifex/providers/netdriver/linux"
	"github.com/mulgadc/spinifex/providers/netdriver/none"
)

// sites are all drivers that make networks.
func sites() []site { return append([]site{linuxSite()}, moreSites()...) }

func linuxSite() site { return linuxSiteWith(func(*linux.Options) {}) }

// linuxSiteWith has other options.
func linuxSiteWith(change func(*linux.Options)) site {
	return site{name: "linux", prepare: func(*lab) func(*host) (netdriver.Driver, error) {
		return func(h *host) (netdriver.Driver, error) {
			opts := linuxOptions(h)
			change(&opts)
			return linux.New(opts)
		}
	}}
}

func linuxOptions(h *host) linux.Options {
	return linux.Options{
		HostSpace: h.Path, Spaces: filepath.Dir(h.Path) + "/vpcs", Prefix: h.Name + "-", Uplink: netlab.Uplink,
		Elastic: []netip.Prefix{netip.MustParsePrefix(elasticPool)}, IPv6: []netip.Prefix{netip.MustParsePrefix(pool6)},
	}
}

func noneSite() site {
	return site{name: "none", prepare: func(*lab) func(*host) (netdriver.Driver, error) {
		return func(*host) (netdriver.Driver, error) { return none.Driver{}, nil }
	}}
}

// onEach runs a test with every driver that makes networks.
func onEach(t *testing.T, hosts int, test func(t *testing.T, l *lab)) {
	for _, s := range sites() {
		t.Run(s.name, func(t *testing.T) { test(t, newLab(t, s, hosts)) })
	}
}

// What every driver promises, whatever it can do.
func TestContract(t *testing.T) {
	for _, s := range append(sites(), noneSite()) {
		t.Run(s.name, func(t *testing.T) {
			l := newLab(t, s, 1)
			h := l.hosts[0]
			require.Equal(t, s.name, h.driver.Name())
			v := twoSubnets("a", 1)
			p := port(v, "a1", "s1", h, "10.1.1.11")
			m := &model{a: v, b: twoSubnets("b", 2), c: twoSubnets("c", 3), hosts: l.hosts}
			m.six()
			m.nat64(1)
			m.gateway6(1)
			m.egressOnly(2)
			vpcs := []*netdriver.VPC{v}
			wanted := h.wants(vpcs)

			planned, err := h.driver.Plan(t.Context(), wanted, netdriver.PlanOptions{Prune: true})
			require.NoError(t, err)
			again, err := h.driver.Plan(t.Context(), wanted, netdriver.PlanOptions{Observe: true, Prune: true})
			require.NoError(t, err)
			require.Equal(t, lines(planned), lines(again), "planning changes nothing")
			require.Equal(t, h.driver.Capabilities().Has(netdriver.CapForwarding), len(planned) > 0, "who forwards has something to do")
			for i := range len(planned) - 1 {
				require.LessOrEqual(t, planned[i].Step, planned[i+1].Step, "in the order of the steps")
			}
			require.NoError(t, h.driver.Apply(t.Context(), planned))
			require.Empty(t, h.converge(t, vpcs, netdriver.PlanOptions{Prune: true}))
			require.Empty(t, h.converge(t, vpcs, netdriver.PlanOptions{Observe: true, Prune: true}), "applied means there")

			h.start(t)
			require.Empty(t, h.converge(t, vpcs, netdriver.PlanOptions{Prune: true}), "a new process finds all as it was")
			require.Empty(t, h.converge(t, nil, netdriver.PlanOptions{Observe: true}), "without prune nothing goes")
			err = h.driver.Plug(t.Context(), v, p, netlab.NewSpace(t, "guest").Path, "eth0")
			require.Equal(t, h.driver.Capabilities().Has(netdriver.CapForwarding), err == nil)
			h.converge(t, nil, netdriver.PlanOptions{Prune: true})
			require.Empty(t, h.converge(t, nil, netdriver.PlanOptions{Observe: true, Prune: true}), "and then all of it")
		})
	}
}

// A flow lives as long as a rule allows it, not as long as it was allowed once.
func TestFlowsOfRemovedRulesEnd(t *testing.T) {
	onEach(t, 2, testFlowsOfRemovedRulesEnd)
}

func testFlowsOfRemovedRulesEnd(t *testing.T, l *lab) {
	build := func(rules ...netdriver.GroupRule) *netdriver.VPC {
		v := twoSubnets("a", 1)
		port(v, "a1", "s1", l.hosts[0], "10.1.1.11")
		port(v, "a2", "s1", l.hosts[1], "10.1.1.12", "sg")
		v.Groups = append(v.Groups, &netdriver.Group{ID: "sg", Rules: append(rules, out(anything(), everywhere))})
		return v
	}
	l.converge(build(in(tcp(80), everywhere), in(tcp(443), everywhere)))
	l.plug()
	guest := l.guests["eni-a1"]
	goes, err := guest.Dial(netlab.Probe{Protocol: "tcp", To: "10.1.1.12", Port: 80})
	require.NoError(t, err)
	defer goes.Close()
	stays, err := guest.Dial(netlab.Probe{Protocol: "tcp", To: "10.1.1.12", Port: 443})
	require.NoError(t, err)
	defer stays.Close()
	for _, conn := range []*netlab.Conn{goes, stays} {
		_, err = conn.Ask(10 * time.Second)
		require.NoError(t, err)
	}
	l.converge(build(in(tcp(443), everywhere)))
	_, err = goes.Ask(300 * time.Millisecond)
	require.Error(t, err, "the rule is gone, the flow too")
	_, err = stays.Ask(10 * time.Second)
	require.NoError(t, err, "the other flow did not notice")
}

// A flow that never pauses ends with its rule, too: the answers that are under way begin no new one.
func TestBusyFlowsOfRemovedRulesEnd(t *testing.T) {
	onEach(t, 2, testBusyFlowsOfRemovedRulesEnd)
}

func testBusyFlowsOfRemovedRulesEnd(t *testing.T, l *lab) {
	six := l.hosts[0].driver.Capabilities().Has(netdriver.CapIPv6)
	build := func(rules ...netdriver.GroupRule) *netdriver.VPC {
		v := twoSubnets("a", 1)
		port(v, "a1", "s1", l.hosts[0], "10.1.1.11")
		port(v, "a2", "s1", l.hosts[1], "10.1.1.12", "sg")
		v.Groups = append(v.Groups, &netdriver.Group{ID: "sg", Rules: append(rules, out(anything(), everywhere))})
		if six {
			(&model{a: v, b: twoSubnets("b", 2), c: twoSubnets("c", 3)}).six()
		}
		return v
	}
	open := func() *netdriver.VPC { return build(in(udp(80, 80), everywhere)) }
	l.converge(open())
	l.plug()
	flows := []string{"10.1.1.12"}
	if six {
		flows = append(flows, "2001:db8:10a:1::12")
	}
	for _, to := range flows {
		flow, err := l.guests["eni-a1"].Dial(netlab.Probe{Protocol: "udp", To: to, Port: 80})
		require.NoError(t, err)
		defer flow.Close()
		go func() {
			for err := error(nil); !errors.Is(err, net.ErrClosed); {
				_, err = flow.Write([]byte("?"))
			}
		}()
		hears := func() bool {
			_ = flow.SetReadDeadline(time.Now().Add(500 * time.Millisecond))
			_, err := flow.Read(make([]byte, 64))
			return err == nil
		}
		testkit.Eventually(t, 10*time.Second, func() (bool, string) { return hears(), "no answer from " + to })
		l.converge(build())
		// Each poll takes one answer from the socket's full buffer, so the polls must not slow down.
		testkit.EventuallyPrecise(t, 10*time.Second, func() (bool, string) {
			return !hears(), "the flow to " + to + " lives on"
		})
		l.converge(open())
		testkit.Eventually(t, 10*time.Second, func() (bool, string) { return hears(), "no answer from " + to + " although that is allowed again" })
		require.NoError(t, flow.Close())
	}
}

// A process that ended between the removal of a rule and the end of its flows leaves that to the next one.
func TestFlowsOfRulesRemovedEarlierEnd(t *testing.T) {
	l := newLab(t, linuxSite(), 1)
	h := l.hosts[0]
	build := func(rules ...netdriver.GroupRule) *netdriver.VPC {
		v := twoSubnets("a", 1)
		port(v, "a1", "s1", h, "10.1.1.11")
		port(v, "a2", "s1", h, "10.1.1.12", "sg")
		v.Groups = append(v.Groups, &netdriver.Group{ID: "sg", Rules: rules})
		return v
	}
	l.converge(build(in(tcp(80), everywhere), in(tcp(443), everywhere)))
	l.plug()
	var flows []*netlab.Conn
	for _, port := range []int{80, 443} {
		flow, err := l.guests["eni-a1"].Dial(netlab.Probe{Protocol: "tcp", To: "10.1.1.12", Port: port})
		require.NoError(t, err)
		defer flow.Close()
		flows = append(flows, flow)
	}
	l.vpcs = []*netdriver.VPC{build(in(tcp(443), everywhere))}
	h.converge(t, l.vpcs, netdriver.PlanOptions{}) // which may not remove anything, flows neither
	_, err := flows[0].Ask(10 * time.Second)
	require.NoError(t, err)
	h.start(t)
	require.Empty(t, h.converge(t, l.vpcs, netdriver.PlanOptions{Prune: true}))
	_, err = flows[0].Ask(300 * time.Millisecond)
	require.Error(t, err, "the flow of the rule that went before")
	_, err = flows[1].Ask(10 * time.Second)
	require.NoError(t, err, "the other one")
}

// What somebody made by hand in our place goes; what others have on the host stays.
func TestStraysGoAndForeignersStay(t *testing.T) {
	l := newLab(t, linuxSite(), 1)
	h := l.hosts[0]
	v := twoSubnets("a", 1)
	port(v, "a1", "s1", h, "10.1.1.11")
	port(v, "a2", "s2", h, "10.1.2.12", "sg")
	v.Groups = append(v.Groups, &netdriver.Group{ID: "sg", Rules: []netdriver.GroupRule{out(anything(), everywhere)}})
	l.converge(v)
	l.plug()
	question := netlab.Probe{Protocol: "tcp", To: "10.1.2.12", Port: 80}
	l.silent("eni-a1", question)

	require.NoError(t, h.NL().LinkAdd(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "docker0"}}))
	h.AddAddr("docker0", "172.17.0.1/16")
	h.SetLink("docker0", true)
	h.AddRoute(netlab.Uplink, "192.0.2.0/24", "")
	stray(t, linuxOptions(h).Spaces+"/"+linuxOptions(h).Prefix+"a")
	l.reaches("eni-a1", question) // the stray rule opens the port

	actions := h.converge(t, l.vpcs, netdriver.PlanOptions{Observe: true, Prune: true})
	require.Len(t, actions, 1, lines(actions))
	l.silent("eni-a1", question)
	h.converge(t, nil, netdriver.PlanOptions{Observe: true, Prune: true})
	_, err := h.NL().LinkByName("docker0")
	require.NoError(t, err)
	routes, err := h.NL().RouteList(nil, netlink.FAMILY_V4)
	require.NoError(t, err)
	require.Len(t, routes, 3, "those of the uplink, of the bridge, and the one that was added: %v", routes)
}

// stray opens the group sg by hand.
func stray(t *testing.T, namespace string) {
	t.Helper()
	s := netlab.Open(t, namespace)
	conn, err := nftables.New(nftables.WithNetNSFd(s.FD()))
	require.NoError(t, err)
	table := &nftables.Table{Name: "spinifex", Family: nftables.TableFamilyIPv4}
	conn.InsertRule(&nftables.Rule{
		Table: table, Chain: &nftables.Chain{Name: "group-sg-in", Table: table}, Exprs: []expr.Any{&expr.Verdict{Kind: expr.VerdictAccept}},
	})
	require.NoError(t, conn.Flush())
}

// A cable that is pulled and put back; a guest that is started anew.
func TestCutAndHeal(t *testing.T) {
	onEach(t, 2, testCutAndHeal)
}

func testCutAndHeal(t *testing.T, l *lab) {
	v := twoSubnets("a", 1)
	port(v, "a1", "s1", l.hosts[0], "10.1.1.11")
	port(v, "a2", "s1", l.hosts[1], "10.1.1.12")
	l.converge(v)
	l.plug()
	question := netlab.Probe{Protocol: "icmp", To: "10.1.1.12"}
	l.reaches("eni-a1", question)
	l.fabric.SetLink("h2", false)
	l.silent("eni-a1", question)
	l.fabric.SetLink("h2", true)
	l.reaches("eni-a1", question)

	l.guests["eni-a2"].Remove()
	delete(l.guests, "eni-a2")
	l.plug()
	l.reaches("eni-a1", question)
}

// A port whose flows are logged tells what its groups and its subnet's ACL let through and what they did not, on both sides.
func TestFlowsAreCounted(t *testing.T) {
	l := newLab(t, linuxSite(), 2)
	build := func(logged bool) *netdriver.VPC {
		v := twoSubnets("a", 1)
		port(v, "a1", "s1", l.hosts[0], "10.1.1.11").Logged = logged
		port(v, "a2", "s2", l.hosts[0], "10.1.2.12", "sg").Logged = logged
		port(v, "a3", "s2", l.hosts[1], "10.1.2.13")
		v.Groups = append(v.Groups, &netdriver.Group{ID: "sg", Rules: []netdriver.GroupRule{in(tcp(80), everywhere)}})
		(&model{a: v, b: twoSubnets("b", 2), c: twoSubnets("c", 3)}).six()
		return v
	}
	l.converge(build(true))
	l.plug()
	counter := l.hosts[0].driver.(netdriver.FlowCounter)
	l.reaches("eni-a1", netlab.Probe{Protocol: "tcp", To: "10.1.2.12", Port: 80})
	l.silent("eni-a1", netlab.Probe{Protocol: "tcp", To: "10.1.2.12", Port: 443})
	l.silent("eni-a2", netlab.Probe{Protocol: "icmp", To: "10.1.2.13"})
	l.reaches("eni-a3", netlab.Probe{Protocol: "udp", To: "10.1.1.11", Port: 80})
	l.silent("eni-a2", netlab.Probe{Protocol: "icmp", To: "2001:db8:10a:2::13"})
	l.reaches("eni-a1", netlab.Probe{Protocol: "tcp", To: "2001:db8:10a:2::12", Port: 80})
	wanted := []string{
		"eni-a1 10.1.1.11>10.1.2.12 6/80 accepted", "eni-a2 10.1.1.11>10.1.2.12 6/80 accepted",
		"eni-a1 10.1.2.12>10.1.1.11 6/0 accepted", "eni-a2 10.1.2.12>10.1.1.11 6/0 accepted",
		"eni-a1 10.1.1.11>10.1.2.12 6/443 accepted", "eni-a2 10.1.1.11>10.1.2.12 6/443 rejected",
		"eni-a2 10.1.2.12>10.1.2.13 1/0 rejected", "eni-a1 10.1.2.13>10.1.1.11 17/80 accepted",
		"eni-a2 2001:db8:10a:2::12>2001:db8:10a:2::13 58/0 rejected", "eni-a2 2001:db8:10a:1::11>2001:db8:10a:2::12 6/80 accepted",
	}
	testkit.Eventually(t, 10*time.Second, func() (bool, string) { // the last packets may have been on their way
		said := flowsOf(t, counter, l.vpcs[0])
		missing := slices.DeleteFunc(slices.Clone(wanted), func(want string) bool { return said[want] })
		return len(missing) == 0, fmt.Sprintf("%q are not among %v", missing, said)
	})
	for _, h := range l.hosts {
		require.Empty(t, h.converge(t, l.vpcs, netdriver.PlanOptions{Observe: true, Prune: true}), h.Name)
	}
	l.converge(build(false))
	for _, h := range l.hosts {
		require.Empty(t, h.converge(t, l.vpcs, netdriver.PlanOptions{Observe: true, Prune: true}), h.Name)
	}
	_, err := counter.Flows(l.vpcs[0])
	require.Error(t, err, "nothing is left that counts")
}

// flowsOf are the flows of a VPC as "<interface> <from>><to> <protocol>/<port> <verdict>".
func flowsOf(t *testing.T, counter netdriver.FlowCounter, vpc *netdriver.VPC) map[string]bool {
	flows, err := counter.Flows(vpc)
	require.NoError(t, err)
	said := map[string]bool{}
	for _, f := range flows {
		verdict := "rejected"
		if f.Passed == f.Seen {
			verdict = "accepted"
		}
		require.Positive(t, f.Seen.Packets)
		require.GreaterOrEqual(t, f.Seen.Bytes, 28*f.Seen.Packets)
		if f.Port > 1024 { // that of the side that asks is any
			f.Port = 0
		}
		said[fmt.Sprintf("%s %s>%s %d/%d %s", f.Interface, f.From, f.To, f.Protocol, f.Port, verdict)] = true
	}
	return said
}

// What answers at a port that is everywhere is on the sender's own host, whichever that is, and behind the port's groups; also for
// the guests of a peered VPC.
func TestPortsEverywhere(t *testing.T) {
	l := newLab(t, linuxSite(), 2)
	m := &model{a: twoSubnets("a", 1), c: twoSubnets("c", 3), hosts: l.hosts}
	m.c.CIDRs[0], m.c.Subnets[0].CIDR, m.c.Subnets[1].CIDR = prefix("10.2.0.0/16"), prefix("10.2.1.0/24"), prefix("10.2.2.0/24")
	port(m.a, "a1", "s1", l.hosts[0], "10.1.1.11")
	port(m.a, "a2", "s1", l.hosts[1], "10.1.1.12")
	port(m.c, "c1", "s1", l.hosts[1], "10.2.1.11")
	service := port(m.a, "service", "s2", l.hosts[0], "10.1.2.80", "sg")
	service.Host, service.Everywhere = netip.Addr{}, true
	m.a.Groups = append(m.a.Groups, &netdriver.Group{ID: "sg", Rules: []netdriver.GroupRule{in(tcp(80), everywhere)}})
	m.peer()
	m.route(m.a, 2, "10.2.0.0/16", netdriver.TargetPeering, "pcx-1")
	m.route(m.c, 1, "10.1.0.0/16", netdriver.TargetPeering, "pcx-1")
	l.converge(m.a, m.c)
	for _, h := range l.hosts {
		l.plugOne(h, m.a, service)
	}
	l.plug()
	for _, guest := range []string{"eni-a1", "eni-a2", "eni-c1"} {
		l.reaches(guest, netlab.Probe{Protocol: "tcp", To: "10.1.2.80", Port: 80})
		l.silent(guest, netlab.Probe{Protocol: "tcp", To: "10.1.2.80", Port: 443})
		trace := netdriver.TraceFrom(l.vpcs, guest, netdriver.Packet{Protocol: netdriver.ProtocolTCP, To: addr("10.1.2.80"), Port: 80, SourcePort: 40000})
		require.True(t, trace.Reaches, "%+v", trace.Hops)
	}
	l.fabric.SetLink("h1", false)
	l.reaches("eni-a2", netlab.Probe{Protocol: "tcp", To: "10.1.2.80", Port: 80})
	l.fabric.SetLink("h1", true)
	for _, h := range l.hosts {
		require.Empty(t, h.converge(t, l.vpcs, netdriver.PlanOptions{Observe: true, Prune: true}), h.Name)
	}
}

// A port moves to another host, an address to another port.
func TestMoves(t *testing.T) {
	onEach(t, 3, testMoves)
}

func testMoves(t *testing.T, l *lab) {
	build := func(on *host, ip string) *netdriver.VPC {
		v := twoSubnets("a", 1)
		port(v, "a1", "s1", l.hosts[0], "10.1.1.11")
		port(v, "a2", "s1", on, ip)
		return v
	}
	l.converge(build(l.hosts[1], "10.1.1.12"))
	l.plug()
	l.reaches("eni-a1", netlab.Probe{Protocol: "tcp", To: "10.1.1.12", Port: 80})
	l.guests["eni-a2"].Remove()
	delete(l.guests, "eni-a2")
	l.converge(build(l.hosts[2], "10.1.1.12"))
	l.plug()
	l.reaches("eni-a1", netlab.Probe{Protocol: "tcp", To: "10.1.1.12", Port: 80})
	for _, h := range l.hosts {
		require.Empty(t, h.converge(t, l.vpcs, netdriver.PlanOptions{Observe: true, Prune: true}), h.Name)
	}
	require.NotContains(t, l.hosts[1].wants(l.vpcs).VPCs, l.vpcs[0])
	require.Equal(t, []netip.Addr{addr("10.1.1.12")}, l.vpcs[0].Ports[1].Addrs)
}

// A VPC with as many subnets as AWS allows is made at once.
func TestLargeVPC(t *testing.T) {
	l := newLab(t, linuxSite(), 1)
	v := twoSubnets("a", 1)
	for n := 3; n <= 200; n++ {
		v.Subnets = append(v.Subnets, &netdriver.Subnet{ID: fmt.Sprintf("a-t%03d", n), CIDR: prefix(fmt.Sprintf("10.1.%d.0/24", n)), RouteTable: "a-rt1"})
	}
	port(v, "a1", "s1", l.hosts[0], "10.1.1.11")
	l.converge(v)
	require.Empty(t, l.hosts[0].converge(t, l.vpcs, netdriver.PlanOptions{Observe: true, Prune: true}))
}
