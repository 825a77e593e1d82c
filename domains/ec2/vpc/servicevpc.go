package vpc

import (
	"context"
	"net/netip"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

// serviceRange is the range of the service VPC. Its guests cannot reach outside hosts in that range, so it is the end
// of the carriers' shared address space, which sites use less than the private ranges.
const serviceRange = "100.127.192.0/18"

// ServiceSubnet returns the subnet of ec2api.SystemAccount, and creates it with its VPC on first use. It is for guests
// that belong to no account's VPC. Each of its interfaces gets a public address and may connect to anything outside,
// but accepts no connection, not even from its neighbours.
func (s *Service) ServiceSubnet(ctx context.Context) (*ec2api.Subnet, error) {
	if err := s.RequireCapability(netdriver.CapInternet); err != nil {
		return nil, err
	}
	return update(ctx, s, &aws.Call{Account: ec2api.SystemAccount}, func(c *Change) (*ec2api.Subnet, error) {
		for subnet := range records.Each[ec2api.Subnet](c.Records) {
			return subnet, nil
		}
		return c.newServiceVPC()
	})
}

func (c *Change) newServiceVPC() (*ec2api.Subnet, error) {
	block := netip.MustParsePrefix(serviceRange)
	vpc := c.newVPC(block, "", nil)
	c.Put(vpc)
	if err := c.addDefaultGateway(vpc); err != nil {
		return nil, err
	}
	group, err := core.Edit[ec2api.SecurityGroup](c.Change, &ec2api.DefaultGroup(c.Records, vpc.ID).ID)
	if err != nil {
		return nil, err
	}
	group.Rules = []ec2api.Rule{allowAllEgress(false)}
	c.Put(group)
	subnet, err := c.newSubnet(vpc, block, "", nil)
	if err != nil {
		return nil, err
	}
	subnet.MapPublicIP = true
	c.Put(subnet)
	return subnet, nil
}
