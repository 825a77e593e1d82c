package vpc

import (
	"context"
	"maps"
	"slices"

	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// mostNames bounds the names in the platform's zone, which is one object.
const mostNames = 10_000

// names is the source of the names of public addresses.
type names struct{ s *Service }

// Names returns the source of the names that the public addresses of VPCs with DNS hostnames have. Those of private
// addresses are for the resolvers of VPCs alone.
func (s *Service) Names() dnsapi.WatchedSource { return names{s} }

// Class implements dnsapi.Source.
func (names) Class() string { return "ec2-interfaces" }

// RRSets implements dnsapi.Source.
func (n names) RRSets(ctx context.Context) ([]dnsapi.RRSet, bool, error) {
	accounts, err := n.s.store.ReadAll(ctx)
	if err != nil {
		return nil, false, err
	}
	public := map[string]string{} // addresses by name
	complete := true
	for _, b := range accounts {
		complete = complete && b.Fault() == nil
		v := NewView(n.s, b)
		for i := range records.Each[ec2api.Interface](b) {
			if vpc := records.Find[ec2api.VPC](b, i.VPC); vpc == nil || !vpc.DNSHostnames {
				continue
			}
			for _, a := range i.Addresses {
				if as := v.association(i, a, true); as != nil {
					public[*as.PublicDnsName] = *as.PublicIp
				}
			}
		}
	}
	var sets []dnsapi.RRSet
	for _, name := range slices.Sorted(maps.Keys(public)) {
		if len(sets) < mostNames {
			sets = append(sets, dnsapi.RRSet{Name: name, Type: "A", Values: []string{public[name]}})
		}
	}
	if left := len(public) - len(sets); left > 0 {
		n.s.deps.Log.Warn("too many public addresses; some have no DNS name", "names",
			len(sets), "left_out", left)
	}
	return sets, complete, nil
}

// Watch implements dnsapi.WatchedSource.
func (n names) Watch(ctx context.Context, changed func()) error {
	defer n.s.store.OnChange(changed)()
	<-ctx.Done()
	return nil
}
