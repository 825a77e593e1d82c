//go:build linux

package linux

import (
	"fmt"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/netdriver"
)

// The chains that count a NAT gateway's traffic. They decide nothing.
const (
	chainCountedIn  = "counted-in"
	chainCountedOut = "counted-out"
)

// The positions of the rules in those chains.
const (
	countOriginal = iota
	countReply
	countAttempts
)

// natCounterItems count on the gateway's one device, which has the traffic of both sides.
func (c *vpcCompiler) natCounterItems(f family) []item {
	count := part{"counter", []expr.Any{&expr.Counter{}}}
	direction := func(name string, value byte) part {
		return part{"ct direction " + name, []expr.Any{
			&expr.Ct{Key: expr.CtKeyDIRECTION, Register: 1},
			&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{value}},
		}}
	}
	original, reply := direction("original", 0), direction("reply", 1)
	in := &chain{filter(nftables.ChainHookPrerouting, 0), []rule{
		countOriginal: newRule(from(natSideDevice), original, count),
		countReply:    newRule(from(natSideDevice), reply, count),
		countAttempts: newRule(from(natSideDevice), opening(), tracked("new", stateNew), count),
	}}
	out := &chain{filter(nftables.ChainHookPostrouting, 0), []rule{
		countOriginal: newRule(to(natSideDevice), original, count),
		countReply:    newRule(to(natSideDevice), reply, count),
	}}
	return []item{
		c.chain(netdriver.StepVPC, f.name(chainCountedIn), in),
		c.chain(netdriver.StepVPC, f.name(chainCountedOut), out),
	}
}

// MeasureNAT implements netdriver.NATMeter.
func (d *Driver) MeasureNAT(id string) (netdriver.NATCounters, error) {
	var total netdriver.NATCounters
	s, err := openSpace(d.spacePath(id))
	if err != nil {
		return total, err
	}
	defer func() { _ = s.close() }()
	conn, err := nftables.New(nftables.WithNetNSFd(s.fd()), nftables.AsLasting())
	if err != nil {
		return total, err
	}
	defer func() { _ = conn.CloseLasting() }()
	for _, f := range []family{ipv4, ipv6} {
		in := readCounters(conn, f, chainCountedIn)
		out := readCounters(conn, f, chainCountedOut)
		if len(in) <= countAttempts || len(out) <= countReply {
			if f == ipv6 {
				break // only a gateway that translates IPv6 has these
			}
			return total, fmt.Errorf("cannot read the counters of %s", id)
		}
		addTraffic(&total.FromSource, in[countOriginal])
		addTraffic(&total.FromDestination, in[countReply])
		addTraffic(&total.ToDestination, out[countOriginal])
		addTraffic(&total.ToSource, out[countReply])
		total.Attempts += in[countAttempts].Packets
	}
	// A connection from IPv6 is also tracked as IPv4, after its translation.
	flows, err := s.nl.ConntrackTableList(netlink.ConntrackTable, unix.AF_INET)
	for _, flow := range flows {
		if tcp, ok := flow.ProtoInfo.(*netlink.ProtoInfoTCP); ok && tcp.State == nl.TCP_CONNTRACK_ESTABLISHED {
			total.Connections++
		}
	}
	return total, err
}

// readCounters returns the counters of a chain's rules, in their order. It returns nil if the chain cannot be read.
func readCounters(conn *nftables.Conn, f family, name string) []*expr.Counter {
	rules, err := conn.GetRules(f.table(), &nftables.Chain{Table: f.table(), Name: f.name(name)})
	if err != nil {
		return nil
	}
	var counters []*expr.Counter
	for _, r := range rules {
		for _, e := range r.Exprs {
			if counter, ok := e.(*expr.Counter); ok {
				counters = append(counters, counter)
			}
		}
	}
	return counters
}

func addTraffic(sum *netdriver.Traffic, counter *expr.Counter) {
	sum.Packets += counter.Packets
	sum.Bytes += counter.Bytes
}
