package vpc

import (
	"net/netip"
	"slices"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// The range of prefix lengths for VPCs and subnets.
const (
	largestBlock  = 16
	smallestBlock = 28
)

// parseCIDR parses an IPv4 range. Like AWS, it clears the host bits.
func parseCIDR(param string, text *string) (netip.Prefix, error) {
	p, err := netip.ParsePrefix(resource.Value(text))
	if err != nil || !p.Addr().Is4() {
		return p, aws.Errorf("InvalidParameterValue",
			"Value (%s) for parameter %s is invalid. This is not a valid CIDR block.",
			resource.Clip(resource.Value(text)), param)
	}
	return p.Masked(), nil
}

// overlapping returns the first range that overlaps p.
func overlapping(p netip.Prefix, others []netip.Prefix) (netip.Prefix, bool) {
	for _, o := range others {
		if o.Overlaps(p) {
			return o, true
		}
	}
	return netip.Prefix{}, false
}

// unusableRanges returns the ranges that no VPC or route can use.
func unusableRanges() []netip.Prefix {
	return []netip.Prefix{
		netip.MustParsePrefix("0.0.0.0/8"), netip.MustParsePrefix("127.0.0.0/8"),
		netip.MustParsePrefix("169.254.0.0/16"), netip.MustParsePrefix("224.0.0.0/3"),
		netip.MustParsePrefix("::/96"), netip.MustParsePrefix("fd00:ec2::/32"), netip.MustParsePrefix("fe80::/10"),
		netip.MustParsePrefix("ff00::/8"),
	}
}

// restrictedRanges returns the ranges from which a VPC cannot add secondary blocks. AWS does not mix different private
// ranges, and combines 198.19.0.0/16 only with public ranges.
func restrictedRanges(vpc *ec2api.VPC) []netip.Prefix {
	ten := netip.MustParsePrefix("10.0.0.0/8")
	first := netip.MustParsePrefix("10.0.0.0/16")
	default172 := netip.MustParsePrefix("172.31.0.0/16")
	private := []netip.Prefix{ten, netip.MustParsePrefix("172.16.0.0/12"), netip.MustParsePrefix("192.168.0.0/16")}
	benchmark := netip.MustParsePrefix("198.19.0.0/16")
	main := vpc.Blocks[0].CIDR
	out := slices.DeleteFunc(slices.Clone(private), func(p netip.Prefix) bool { return p.Overlaps(main) })
	if !benchmark.Overlaps(main) {
		out = append(out, benchmark)
	}
	if private[1].Overlaps(main) {
		out = append(out, default172)
	}
	if _, low := overlapping(netip.MustParsePrefix("10.0.0.0/15"), blocksOf(vpc)); low {
		out = append(out, first)
	}
	return out
}

// addrAdd returns the IPv4 address n places after a.
func addrAdd(a netip.Addr, n uint32) netip.Addr { return addrFromUint32(addrToUint32(a) + n) }

func addrToUint32(a netip.Addr) uint32 {
	b := a.As4()
	return uint32(b[0])<<24 | uint32(b[1])<<16 | uint32(b[2])<<8 | uint32(b[3])
}

func addrFromUint32(n uint32) netip.Addr {
	return netip.AddrFrom4([4]byte{byte(n >> 24), byte(n >> 16), byte(n >> 8), byte(n)})
}
