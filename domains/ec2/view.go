package ec2

import (
	"net/netip"
	"sync"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// view is an account's records as clients see them. Its methods that are named after a type of the API make one of
// a record; what they have to look up in other records is looked up once.
type view struct {
	*records.Snapshot
	s *Service
	// volumes are the attached volumes by their instance.
	volumes func() map[string][]*ec2api.Volume
	// taken is how many addresses the interfaces of each subnet have.
	taken func() map[string]int
	// interfaces are the attached ones by their instance.
	interfaces func() map[string][]*ec2api.Interface
	// elastic are the elastic IPs by the interface and the private address that they belong to.
	elastic func() map[endpoint]*ec2api.ElasticIP
	// subnets are all subnets by their VPC.
	subnets func() map[string][]*ec2api.Subnet
}

// endpoint is an address of an interface.
type endpoint struct {
	eni     string
	private netip.Addr
}

func (s *Service) view(b *records.Snapshot) *view {
	return &view{
		Snapshot: b, s: s,
		volumes: sync.OnceValue(func() map[string][]*ec2api.Volume { return volumesByInstance(b) }),
		taken: sync.OnceValue(func() map[string]int {
			n := map[string]int{}
			for i := range records.Each[ec2api.Interface](b) {
				n[i.Subnet] += len(i.Addresses)
			}
			return n
		}),
		interfaces: sync.OnceValue(func() map[string][]*ec2api.Interface { return interfacesByInstance(b) }),
		elastic: sync.OnceValue(func() map[endpoint]*ec2api.ElasticIP {
			out := map[endpoint]*ec2api.ElasticIP{}
			for e := range records.Each[ec2api.ElasticIP](b) {
				if e.Interface != "" {
					out[endpoint{e.Interface, e.Private}] = e
				}
			}
			return out
		}),
		subnets: sync.OnceValue(func() map[string][]*ec2api.Subnet {
			out := map[string][]*ec2api.Subnet{}
			for sn := range records.Each[ec2api.Subnet](b) {
				out[sn.VPC] = append(out[sn.VPC], sn)
			}
			return out
		}),
	}
}

// view shows the caller's account with what the change has done so far.
func (c *change) view() *view { return c.s.view(c.records) }

// collect makes something of every record of a type.
func collect[T, A any, P records.Pointer[T]](v *view, make func(P) A) []A {
	out := []A{}
	for r := range records.Each[T, P](v.Snapshot) {
		out = append(out, make(r))
	}
	return out
}

// arn is the ARN of a resource of an account.
func (s *Service) arn(account, typ, id string) string {
	return aws.ARN{Service: api.Service, Region: s.deps.Region, Account: arnAccount(typ, account),
		Resource: typ + "/" + id}.String()
}

// privateName is the name of an address of a VPC.
func (s *Service) privateName(a netip.Addr) string {
	return ec2api.Label(ec2api.PrivateAddress, a) + "." + ec2api.PrivateDomain(s.deps.Region)
}

// publicName is the name of a public address.
func (s *Service) publicName(a netip.Addr) string {
	return ec2api.Label(ec2api.PublicAddress, a) + "." + ec2api.PublicDomain(s.deps.Region, s.deps.BaseDomain)
}

// text is a value of the API, nil for an empty text.
func text(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

func apiTags(tags []resource.Tag) []api.Tag {
	out := make([]api.Tag, len(tags))
	for i, t := range tags {
		out[i] = api.Tag{Key: new(t.Key), Value: new(t.Value)}
	}
	return out
}

func tagsOf(tags []api.Tag) []resource.Tag {
	out := make([]resource.Tag, len(tags))
	for i, t := range tags {
		out[i] = resource.Tag{Key: resource.Value(t.Key), Value: resource.Value(t.Value)}
	}
	return out
}

// tagsIfAny is apiTags for the results of create operations, which omit an empty tag set.
func tagsIfAny(tags []resource.Tag) []api.Tag {
	if len(tags) == 0 {
		return nil
	}
	return apiTags(tags)
}
