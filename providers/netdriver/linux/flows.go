//go:build linux

package linux

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/foundation/fault"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

// mayEndFlows reports whether a change may forbid what was allowed before.
func mayEndFlows(c change) bool {
	return c.kind == kindChain && c.op == netdriver.OpChange || c.kind == kindElement && c.op != netdriver.OpAdd
}

// forbidden picks the flows that the model does not allow any more, and those that are translated to an address which is
// not theirs any more.
type forbidden struct {
	// check is made for the first flow: most of a large VPC's flows are on other hosts.
	check func() *netdriver.Checker
	// public has the pairs of a private address and an address that stands for it.
	public map[[2]netip.Addr]bool
	// balancers are the ports with Balances by the mark of their flows.
	balancers map[uint32]*netdriver.Port
}

func newForbidden(v *netdriver.VPC, all map[string]*netdriver.VPC, compiled *vpcObjects) forbidden {
	f := forbidden{sync.OnceValue(func() *netdriver.Checker { return netdriver.NewChecker(v, all) }), map[[2]netip.Addr]bool{},
		map[uint32]*netdriver.Port{}}
	for _, p := range v.Ports {
		if p.Balances && compiled != nil && compiled.tables[p.ID] != 0 {
			f.balancers[compiled.tables[p.ID]] = p
		}
		for private, public := range p.Public {
			f.public[[2]netip.Addr{private, public}] = true
		}
	}
	for _, pair := range failoverPairs(v) {
		if pair.standby != nil { // its flows stay when the addresses return
			f.public[[2]netip.Addr{pair.standbyAddr(), pair.portAddr()}] = true
			f.public[[2]netip.Addr{pair.standbyAddr(), pair.port.Public[pair.portAddr()]}] = true
		}
	}
	for _, n := range v.NATGateways {
		f.public[[2]netip.Addr{n.Private, n.Public}] = true
	}
	return f
}

// MatchConntrackFlow implements netlink.CustomConntrackFilter.
func (f forbidden) MatchConntrackFlow(flow *netlink.ConntrackFlow) bool {
	addr := func(b []byte) netip.Addr {
		a, _ := netip.AddrFromSlice(b)
		return a.Unmap()
	}
	from, seen := addr(flow.Forward.SrcIP), addr(flow.Reverse.DstIP)
	if from != seen && !f.public[[2]netip.Addr{from, seen}] {
		return true
	}
	to, asked := addr(flow.Reverse.SrcIP), addr(flow.Forward.DstIP)
	if to != asked && !f.public[[2]netip.Addr{to, asked}] {
		return true
	}
	// The one that is reached is the source of the answers, whatever address the question was sent to.
	first := netdriver.Packet{Protocol: int(flow.Forward.Protocol), From: from, To: to, Port: int(flow.Reverse.SrcPort)}
	if by := f.balancers[flow.Mark]; by != nil {
		return !f.check().Balanced(by, first)
	}
	return !f.check().Established(first)
}

// hasFlows reports whether the kernel follows any flow in the namespace. To list them takes tens of milliseconds, since it goes
// through those of all namespaces.
func (s *space) hasFlows() bool {
	count := []byte(nil)
	err := s.do(func() (err error) {
		count, err = os.ReadFile("/proc/sys/net/netfilter/nf_conntrack_count")
		return err
	})
	return err != nil || strings.TrimSpace(string(count)) != "0"
}

// endForbidden ends the flows that no rule allows any more, of the VPCs whose flows are not judged yet: also what was to be done
// when an earlier process, or pass, ended. Their next packet is a new flow, and judged as one.
func (d *Driver) endForbidden(ctx context.Context) error {
	if d.unpruned {
		return nil // what seems to be gone may only be missing
	}
	var errs []error
	for id, v := range d.vpcs {
		if d.judged[id] {
			continue
		}
		fault.Point(ctx, "network.apply.flows") // not "network.apply": every start gets here, also with no change
		s, err := d.space(id)
		if err == nil && !s.hasFlows() {
			d.judged[id] = true
			continue
		}
		for _, f := range d.opts.families(v) {
			if err == nil {
				err = s.end(f, newForbidden(v, d.vpcs, d.planned[id]))
			}
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("drop the flows that %s now denies: %w", id, err))
			continue
		}
		d.judged[id] = true
	}
	return errors.Join(errs...)
}

// end ends the flows that are forbidden.
func (s *space) end(f family, which forbidden) error {
	flows, err := s.nl.ConntrackTableList(netlink.ConntrackTable, netlink.InetFamily(f.netlink()))
	if err != nil {
		return err
	}
	flows = slices.DeleteFunc(flows, func(flow *netlink.ConntrackFlow) bool { return !which.MatchConntrackFlow(flow) })
	if len(flows) == 0 {
		return nil
	}
	if err := s.keepOut(f, flows); err != nil {
		return err
	}
	_, err = s.nl.ConntrackDeleteFilters(netlink.ConntrackTable, netlink.InetFamily(f.netlink()), which)
	return err
}

// answersLast is how long an answer may be under way when its flow ends.
const answersLast = time.Minute

// keepOut drops the answers of flows that are about to end. To the kernel the next one would begin a new flow, the other way round, which
// most groups let out; and the questions that the rules forbid would be its answers. TCP's begin none (nf_conntrack_tcp_loose).
func (s *space) keepOut(f family, flows []*netlink.ConntrackFlow) error {
	conn, err := nftables.New(nftables.WithNetNSFd(s.fd()), nftables.WithSockOptions(roomy))
	if err != nil {
		return err
	}
	set := &nftables.Set{Table: f.table(), Name: f.name(setEnded)}
	var entries []nftables.SetElement
	for _, flow := range flows {
		key := slices.Concat(f.bytes(flow.Reverse.SrcIP), f.bytes(flow.Forward.SrcIP), []byte{flow.Forward.Protocol, 0, 0, 0}, make([]byte, 4))
		switch flow.Forward.Protocol {
		case unix.IPPROTO_TCP, unix.IPPROTO_ICMP, unix.IPPROTO_ICMPV6:
			continue
		case unix.IPPROTO_UDP:
			binary.BigEndian.PutUint16(key[len(key)-4:], flow.Reverse.SrcPort)
		}
		entries = append(entries, nftables.SetElement{Key: key})
	}
	for part := range slices.Chunk(entries, elementsPerMessage) {
		if err := conn.SetAddElements(set, part); err != nil {
			return err
		}
	}
	return conn.Flush()
}

// bytes are those of an address in the family's length.
func (f family) bytes(ip net.IP) []byte {
	if f == ipv4 {
		return ip.To4()
	}
	return ip.To16()
}

// answersOfEnded are the rules for what keepOut has said. Ports are of UDP alone.
func answersOfEnded(f family) []rule {
	const first = 8 // of the kernel's 32-bit registers
	size, set := uint32(len(f.everything().Addr().AsSlice())/4), f.name(setEnded)
	protocol := first + 2*size
	in := func(text string, port expr.Any, tests ...expr.Any) part {
		return part{fmt.Sprintf("%s . %s . meta l4proto . %s @%s", f.word(false), f.word(true), text, set), append(tests,
			f.address(false, first), f.address(true, first+size), &expr.Meta{Key: expr.MetaKeyL4PROTO, Register: protocol}, port,
			&expr.Lookup{SourceRegister: first, SetName: set})}
	}
	fresh := tracked("new,untracked", stateNew)
	return []rule{
		newRule(fresh, in("udp sport", &expr.Payload{DestRegister: protocol + 1, Base: expr.PayloadBaseTransportHeader, Len: 2},
			&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1}, &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{unix.IPPROTO_UDP}}), drop()),
		newRule(fresh, in("0", &expr.Immediate{Register: protocol + 1, Data: make([]byte, 4)}), drop()),
	}
}
