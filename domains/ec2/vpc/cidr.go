package vpc

import (
	"net/netip"
	"slices"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// Sizes that the blocks of VPCs and subnets may have, as lengths of the prefix.
const (
	largestBlock  = 16
	smallestBlock = 28
)

// parseCIDR reads a range of IPv4 addresses. Bits behind the prefix are dropped, as AWS does.
func parseCIDR(param string, text *string) (netip.Prefix, error) {
	p, err := netip.ParsePrefix(resource.Value(text))
	if err != nil || !p.Addr().Is4() {
		return p, aws.Errorf("InvalidParameterValue",
			"Value (%s) for parameter %s is invalid. This is not a valid CIDR block.",
			resource.Clip(resource.Value(text)), param)
	}
	return p.Masked(), nil
}

// overlapping returns the first range that has an address in common with p.
func overlapping(p netip.Prefix, others []netip.Prefix) (netip.Prefix, bool) {
	for _, o := range others {
		if o.Overlaps(p) {
			return o, true
		}
	}
	return netip.Prefix{}, false
}

// unusable are ranges that no VPC can have and no route can be for.
func unusable() []netip.Prefix {
	return []netip.Prefix{
		netip.MustParsePrefix("0.0.0.0/8"), netip.MustParsePrefix("127.0.0.0/8"),
		netip.MustParsePrefix("169.254.0.0/16"), netip.MustParsePrefix("224.0.0.0/3"),
		netip.MustParsePrefix("::/96"), netip.MustParsePrefix("fd00:ec2::/32"), netip.MustParsePrefix("fe80::/10"),
		netip.MustParsePrefix("ff00::/8"),
	}
}

// restricted are the ranges that a VPC cannot get blocks of besides its first one, as AWS's guide has them: those of
// private addresses do not mix, and 198.19.0.0/16 goes with none but public ones.
func restricted(vpc *ec2api.VPC) []netip.Prefix {
	ten, first, default172 := netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("10.0.0.0/16"), netip.MustParsePrefix("172.31.0.0/16")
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

// add is the address n behind a.
func add(a netip.Addr, n uint32) netip.Addr { return fromNumber(number(a) + n) }

func number(a netip.Addr) uint32 {
	b := a.As4()
	return uint32(b[0])<<24 | uint32(b[1])<<16 | uint32(b[2])<<8 | uint32(b[3])
}

func fromNumber(n uint32) netip.Addr {
	return netip.AddrFrom4([4]byte{byte(n >> 24), byte(n >> 16), byte(n >> 8), byte(n)})
}
