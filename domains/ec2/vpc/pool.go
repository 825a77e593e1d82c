package vpc

import (
	"math/rand/v2"
	"net/netip"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// PickPublicIP picks a public address that nobody has, or the wanted one. The change has to be about the system
// account, too: that no other picks the same at once is due to both being about it.
func (c *Change) PickPublicIP(want netip.Addr) (netip.Addr, error) {
	used := map[netip.Addr]bool{}
	for _, b := range append(c.Others(), c.Records) {
		for e := range records.Each[ec2api.ElasticIP](b) {
			used[e.Address] = true
		}
		for i := range records.Each[ec2api.Interface](b) {
			for _, a := range i.Addresses {
				used[a.Public] = true
			}
		}
	}
	for _, p := range c.s.deps.PublicPool {
		from, n := add(p.Masked().Addr(), 2), uint32(1)<<(32-p.Bits())-3
		if want.IsValid() {
			if at := number(want) - number(from); want.Is4() && at < n && !used[want] {
				return want, nil
			}
			continue
		}
		for i, start := uint32(0), rand.Uint32N(n); i < n; i++ { // not the lowest: it was somebody's a moment ago
			if a := add(from, (start+i)%n); !used[a] {
				return a, nil
			}
		}
	}
	if want.IsValid() {
		return want, aws.Errorf("InvalidAddress.Unavailable",
			"The address '%s' is not a free address in this cloud's pool.", want)
	}
	return want, aws.Errorf("InsufficientAddressCapacity",
		"Not enough available addresses to satisfy your request: the cloud's pool of public addresses "+
			"(network.public_pool) is exhausted.")
}

// freePrivate picks an address of a subnet that no interface has, besides some that are about to be.
func (c *Change) freePrivate(subnet *ec2api.Subnet, besides []ec2api.Address) (netip.Addr, error) {
	used := map[netip.Addr]bool{}
	for i := range records.Each[ec2api.Interface](c.Records) {
		if i.Subnet == subnet.ID {
			for _, a := range i.Addresses {
				used[a.Private] = true
			}
		}
	}
	for _, a := range besides {
		used[a.Private] = true
	}
	from, n := add(subnet.CIDR.Addr(), 4), uint32(1)<<(32-subnet.CIDR.Bits())-keptAddresses
	reserved := c.reserved(subnet.ID)
	for i, start := uint32(0), rand.Uint32N(n); i < n; i++ {
		at := (start + i) % n
		a := add(from, at)
		if r, ok := overlapping(netip.PrefixFrom(a, 32), reserved); ok { // on to its last address
			i += min(number(r.Addr())+1<<(32-r.Bits())-1-number(from), n-1) - at
		} else if !used[a] {
			return a, nil
		}
	}
	return netip.Addr{}, aws.Errorf("InsufficientFreeAddressesInSubnet",
		"The specified subnet does not have enough free addresses to satisfy the request.")
}

// checkPrivate wants an address of a subnet that an interface may have and none has.
func (c *Change) checkPrivate(subnet *ec2api.Subnet, given string, besides []ec2api.Address) (netip.Addr, error) {
	a, err := netip.ParseAddr(given)
	if err != nil || !a.Is4() {
		return a, aws.Errorf("InvalidParameterValue", "invalid value for parameter address: %s", resource.Clip(given))
	}
	at, n := number(a)-number(subnet.CIDR.Addr()), uint32(1)<<(32-subnet.CIDR.Bits())
	if !subnet.CIDR.Contains(a) {
		return a, aws.Errorf("InvalidParameterValue", "Address does not fall within the subnet's address range")
	}
	if at < 4 || at == n-1 {
		return a, aws.Errorf("InvalidParameterValue", "Address is in subnet's reserved address range")
	}
	has := func(list []ec2api.Address) bool {
		for _, o := range list {
			if o.Private == a {
				return true
			}
		}
		return false
	}
	if has(besides) || records.First(c.Records,
		func(i *ec2api.Interface) bool { return i.Subnet == subnet.ID && has(i.Addresses) }) != nil {
		return a, aws.Errorf("InvalidIPAddress.InUse", "Address %s is in use.", a)
	}
	return a, nil
}
