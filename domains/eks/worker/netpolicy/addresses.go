package netpolicy

import (
	"cmp"
	"encoding/binary"
	"math"
	"net/netip"
	"slices"
)

// span is an inclusive range of IPv4 addresses.
type span struct{ first, last int64 }

// addresses is a set of IPv4 addresses. After normalize its spans are sorted and do not touch.
type addresses []span

func everywhere() addresses { return addresses{{0, math.MaxUint32}} }

func number(addr netip.Addr) int64 { return int64(binary.BigEndian.Uint32(addr.AsSlice())) }

func single(addr netip.Addr) span { return span{number(addr), number(addr)} }

// parseBlock reports false for anything but an IPv4 block: pods have no IPv6 addresses.
func parseBlock(cidr string) (span, bool) {
	prefix, err := netip.ParsePrefix(cidr)
	if err != nil || !prefix.Addr().Is4() {
		return span{}, false
	}
	first := number(prefix.Masked().Addr())
	return span{first, first + 1<<(32-prefix.Bits()) - 1}, true
}

// blockAddresses returns the addresses of an ipBlock. It is empty if any part cannot be parsed.
func blockAddresses(cidr string, except []string) addresses {
	rest, ok := parseBlock(cidr)
	if !ok {
		return nil
	}
	var holes, out addresses
	for _, text := range except {
		hole, ok := parseBlock(text)
		if !ok {
			return nil
		}
		holes = append(holes, hole)
	}
	for _, hole := range holes.normalize() {
		out = append(out, span{rest.first, min(rest.last, hole.first-1)})
		rest.first = max(rest.first, hole.last+1)
	}
	return slices.DeleteFunc(append(out, rest), func(s span) bool { return s.first > s.last })
}

// normalize merges spans that touch or overlap, which nftables refuses in a set.
func (a addresses) normalize() (merged addresses) {
	slices.SortFunc(a, func(x, y span) int { return cmp.Compare(x.first, y.first) })
	for _, s := range a {
		if n := len(merged); n > 0 && s.first <= merged[n-1].last+1 {
			merged[n-1].last = max(merged[n-1].last, s.last)
		} else {
			merged = append(merged, s)
		}
	}
	return merged
}

// contains needs a normalized set.
func (a addresses) contains(addr netip.Addr) bool {
	n := number(addr)
	i, _ := slices.BinarySearchFunc(a, n, func(s span, n int64) int { return cmp.Compare(s.last, n) })
	return i < len(a) && a[i].first <= n
}

func (s span) String() string {
	format := func(n int64) string {
		return netip.AddrFrom4([4]byte(binary.BigEndian.AppendUint32(nil, uint32(n)))).String()
	}
	if s.first == s.last {
		return format(s.first)
	}
	return format(s.first) + "-" + format(s.last)
}
