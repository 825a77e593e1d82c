package addons

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
	api "github.com/mulgadc/spinifex/foundation/aws/api/elbv2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	clusterTag = "elbv2.k8s.aws/cluster"
	internal   = api.LoadBalancerSchemeEnumInternal
	public     = api.LoadBalancerSchemeEnumInternetFacing
	// maxNamed bounds the subnets and the security groups of an annotation.
	maxNamed = 16
)

// stackPrefix begins the keys of the stacks of all clusters.
const stackPrefix = "eks/workload/"

func (c Cluster) keyPrefix() string { return stackPrefix + c.ID + "/" }

func (c Cluster) ownerTag() string { return "kubernetes.io/cluster/" + c.Name }

// digest stands for a stack's key in names.
func digest(key string) string { return fmt.Sprintf("%.16x", sha256.Sum256([]byte(key))) }

// plan is a stack without the security groups that are still to be made for it.
type plan struct {
	elbv2api.Stack
	// Openings are those of its own group, which it has unless the user has named others.
	Openings []opening
	// Backend gives it the group that nodes admit.
	Backend bool
}

// newPlan reads the annotations that Services and Ingresses spell alike.
func (w *world) newPlan(key string, a *annotations, scheme string, tags map[string]string) *plan {
	scheme = cmp.Or(a.choice("scheme", internal, public), scheme)
	tags = merged(tags, map[string]string{clusterTag: w.cluster.Name, w.cluster.ownerTag(): "owned"})
	p := &plan{Stack: elbv2api.Stack{Key: key, Balancer: api.CreateLoadBalancerInput{
		Scheme:        &scheme,
		IpAddressType: new(cmp.Or(a.text("ip-address-type"), api.IpAddressTypeIpv4)),
		Subnets:       named(w, a, "subnets", func(s *ec2api.Subnet) (resource.Head, string) { return s.Head, s.VPC }),
		SecurityGroups: named(w, a, "security-groups",
			func(g *ec2api.SecurityGroup) (resource.Head, string) { return g.Head, g.VPC }),
	}}}
	for _, key := range slices.Sorted(maps.Keys(tags)) { // in order, since plans are compared
		p.Balancer.Tags = append(p.Balancer.Tags, api.Tag{Key: &key, Value: new(tags[key])})
	}
	p.Backend = a.choice("manage-backend-security-group-rules", "true", "false") == "true" || p.Balancer.SecurityGroups == nil
	if p.Balancer.Subnets == nil {
		p.Balancer.Subnets, p.KeepSubnets = w.discoverSubnets(scheme == public), true
	}
	if p.Balancer.Subnets == nil {
		a.fail("subnets",
			"is required: no subnet in %s has the tag kubernetes.io/role/elb or a route to an internet gateway",
			w.cluster.VPC)
	}
	return p
}

// named returns the ids of the resources that an annotation lists by id or by Name tag, all in the cluster's VPC.
func named[T any, P records.Pointer[T]](w *world, a *annotations, annotation string,
	describe func(P) (head resource.Head, vpc string)) (ids []string) {
	for _, name := range a.list(annotation) {
		var found []string
		for r := range records.Each[T, P](w.vpcs) {
			head, vpc := describe(r)
			if vpc == w.cluster.VPC && (head.ID == name || slices.Contains(head.Tags, resource.Tag{Key: "Name", Value: name})) {
				found = append(found, head.ID)
			}
		}
		switch ids = append(ids, found...); {
		case len(found) != 1:
			a.fail(annotation, "specifies %.100q, for which %s has %d matches", name, w.cluster.VPC, len(found))
			return nil
		case len(ids) > maxNamed:
			a.fail(annotation, "can have at most %d entries", maxNamed)
			return nil
		}
	}
	return ids
}

// discoverSubnets returns one for each zone, of the first of these that has any: the subnets tagged for the purpose,
// the cluster's own, the VPC's. For a public balancer the last two need a route to the internet.
func (w *world) discoverSubnets(public bool) []string {
	role := "kubernetes.io/role/internal-elb"
	if public {
		role = "kubernetes.io/role/elb"
	}
	tagged := func(s *ec2api.Subnet) bool {
		value, has := resource.TagMap(s.Tags)[role]
		return has && (value == "" || value == "1")
	}
	routed := func(s *ec2api.Subnet) bool {
		table := cmp.Or(s.RouteTable, resource.Value(records.Find[ec2api.VPC](w.vpcs, s.VPC)).MainRouteTable)
		return !public || slices.ContainsFunc(resource.Value(records.Find[ec2api.RouteTable](w.vpcs, table)).Routes,
			func(r ec2api.Route) bool { return strings.HasPrefix(r.Target, "igw-") })
	}
	own := func(s *ec2api.Subnet) bool { return slices.Contains(w.Subnets, s.ID) && routed(s) }
	for _, fits := range []func(*ec2api.Subnet) bool{tagged, own, routed} {
		byZone := map[string]string{}
		for s := range records.Each[ec2api.Subnet](w.vpcs) {
			if s.VPC == w.cluster.VPC && fits(s) {
				byZone[s.Zone] = min(s.ID, cmp.Or(byZone[s.Zone], s.ID))
			}
		}
		if len(byZone) > 0 {
			return slices.Sorted(maps.Values(byZone))
		}
	}
	return nil
}

// open lets clients in the ranges, or all for none, reach a port.
func (p *plan) open(protocol string, port int32, ranges []string) error {
	if len(ranges) == 0 {
		if ranges = []string{"0.0.0.0/0"}; *p.Balancer.IpAddressType != api.IpAddressTypeIpv4 {
			ranges = append(ranges, "::/0")
		}
	} else if p.Balancer.SecurityGroups != nil {
		return fmt.Errorf("source ranges cannot be combined with security groups; add them to %s",
			p.Balancer.SecurityGroups[0])
	}
	for _, text := range ranges {
		from, err := netip.ParsePrefix(strings.TrimSpace(text))
		if err != nil {
			return fmt.Errorf("the source range %.100q is not of the form 10.0.0.0/8", text)
		}
		if p.Openings = append(p.Openings, opening{protocol, port, from.Masked()}); len(p.Openings) > maxOpenings {
			return fmt.Errorf("the number of ports times source ranges cannot exceed %d", maxOpenings)
		}
	}
	return nil
}

func certificates(arns []string) (all []api.Certificate) {
	for _, arn := range arns {
		all = append(all, api.Certificate{CertificateArn: &arn})
	}
	return all
}
