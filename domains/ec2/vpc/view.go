package vpc

import (
	"context"
	"net/netip"
	"sync"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// View renders an account's network records as API types. It builds each index on first use.
type View struct {
	*records.Snapshot
	s *Service
	// usedAddresses counts the private addresses in use by subnet ID.
	usedAddresses func() map[string]int
	// elasticIPs indexes the associated elastic IPs.
	elasticIPs func() map[interfaceAddress]*ec2api.ElasticIP
	// subnets groups the subnets by VPC ID.
	subnets func() map[string][]*ec2api.Subnet
}

// interfaceAddress identifies one private address of an interface.
type interfaceAddress struct {
	eni     string
	private netip.Addr
}

// NewView creates a View of an account's records.
func NewView(s *Service, snapshot *records.Snapshot) *View {
	return &View{
		Snapshot: snapshot,
		s:        s,
		usedAddresses: sync.OnceValue(func() map[string]int {
			n := map[string]int{}
			for i := range records.Each[ec2api.Interface](snapshot) {
				n[i.Subnet] += len(i.Addresses)
			}
			return n
		}),
		elasticIPs: sync.OnceValue(func() map[interfaceAddress]*ec2api.ElasticIP {
			out := map[interfaceAddress]*ec2api.ElasticIP{}
			for e := range records.Each[ec2api.ElasticIP](snapshot) {
				if e.Interface != "" {
					out[interfaceAddress{e.Interface, e.Private}] = e
				}
			}
			return out
		}),
		subnets: sync.OnceValue(func() map[string][]*ec2api.Subnet {
			out := map[string][]*ec2api.Subnet{}
			for subnet := range records.Each[ec2api.Subnet](snapshot) {
				out[subnet.VPC] = append(out[subnet.VPC], subnet)
			}
			return out
		}),
	}
}

// read returns a View of the caller's account.
func (s *Service) read(ctx context.Context, call *aws.Call) (*View, error) {
	snapshot, err := s.store.ReadAccount(ctx, call)
	if err != nil {
		return nil, err
	}
	return NewView(s, snapshot), nil
}

// view returns a View that includes the writes of the change so far.
func (c *Change) view() *View { return NewView(c.s, c.Records) }

// ElasticIP returns the elastic IP that is associated with a private address of an interface, or nil.
func (v *View) ElasticIP(eni string, private netip.Addr) *ec2api.ElasticIP {
	return v.elasticIPs()[interfaceAddress{eni, private}]
}

// privateName returns the DNS name of a private address.
func (s *Service) privateName(a netip.Addr) string {
	return ec2api.Label(ec2api.PrivateAddress, a) + "." + ec2api.PrivateDomain(s.region.Name)
}

// publicName returns the DNS name of a public address.
func (s *Service) publicName(a netip.Addr) string {
	return ec2api.Label(ec2api.PublicAddress, a) + "." + ec2api.PublicDomain(s.region.Name, s.deps.BaseDomain)
}
