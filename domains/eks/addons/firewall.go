package addons

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// Networks reads EC2's records.
type Networks interface {
	Resources(ctx context.Context, account string) (*records.Snapshot, error)
}

const (
	// backendGroup is shared by a cluster's balancers, so that its nodes need one rule however many there are.
	backendGroup = "traffic"
	maxOpenings  = 60

	groupDescription = "[k8s] Managed SecurityGroup for LoadBalancer"
)

// firewall keeps the security groups of a cluster's balancers.
type firewall struct {
	Deps
	cluster Cluster
}

// opening lets clients reach a listener.
type opening struct {
	Protocol string
	Port     int32
	From     netip.Prefix
}

func (o opening) permission() ec2.IpPermission {
	p := ec2.IpPermission{IpProtocol: &o.Protocol, FromPort: &o.Port, ToPort: &o.Port}
	if o.From.Addr().Is4() {
		p.IpRanges = []ec2.IpRange{{CidrIp: new(o.From.String())}}
	} else {
		p.Ipv6Ranges = []ec2.Ipv6Range{{CidrIpv6: new(o.From.String())}}
	}
	return p
}

func (f firewall) client() aws.Client {
	return aws.NewClient(f.Calls, aws.Identity{Service: "eks.amazonaws.com", Account: f.cluster.Account})
}

// change runs an EC2 operation whose response is not needed.
func (f firewall) change(ctx context.Context, operation string, in any) error {
	_, err := f.client().Call(ctx, ec2.Service, operation, in)
	return err
}

func (f firewall) prefix() string { return "k8s-" + f.cluster.ID + "-" }

func (f firewall) find(vpcs *records.Snapshot, name string) *ec2api.SecurityGroup {
	name = f.prefix() + name
	return records.First(vpcs, func(g *ec2api.SecurityGroup) bool { return g.VPC == f.cluster.VPC && g.Name == name })
}

// ensure returns the id of a group that admits exactly the openings. With otherPorts, ports that are not among them
// stay open too, if the group has room.
func (f firewall) ensure(ctx context.Context, name string, openings []opening, otherPorts bool) (string, error) {
	vpcs, err := f.Networks.Resources(ctx, f.cluster.Account)
	if err != nil {
		return "", err
	}
	g := resource.Value(f.find(vpcs, name))
	if g.ID == "" {
		request := &ec2.CreateSecurityGroupRequest{
			GroupName: new(f.prefix() + name), VpcId: &f.cluster.VPC, Description: new(groupDescription),
			TagSpecifications: []ec2.TagSpecification{{ResourceType: new(ec2.ResourceTypeSecurityGroup),
				Tags: []ec2.Tag{{Key: new(clusterTag), Value: &f.cluster.Name}}}},
		}
		created, err := aws.Invoke[ec2.CreateSecurityGroupResult](
			ctx, f.client(), ec2.Service, ec2.OpCreateSecurityGroup, request)
		if err != nil {
			return "", err
		}
		g.ID = *created.GroupId
	}
	missing := map[opening]bool{}
	for _, o := range openings {
		missing[o] = true
	}
	room := maxOpenings - len(missing)
	err = f.revoke(ctx, &g, func(r ec2api.Rule) bool {
		o := opening{r.Protocol, resource.Value(r.FromPort), r.CIDR}
		samePort := func(w opening) bool { return w.Protocol == o.Protocol && w.Port == o.Port }
		if otherPorts && room > 0 && !slices.ContainsFunc(openings, samePort) {
			room--
			return false
		}
		if !missing[o] || resource.Value(r.ToPort) != o.Port {
			return true
		}
		delete(missing, o)
		return false
	})
	if err != nil || len(missing) == 0 {
		return g.ID, err
	}
	request := &ec2.AuthorizeSecurityGroupIngressRequest{GroupId: &g.ID}
	for o := range missing {
		request.IpPermissions = append(request.IpPermissions, o.permission())
	}
	return g.ID, f.change(ctx, ec2.OpAuthorizeSecurityGroupIngress, request)
}

func (f firewall) revoke(ctx context.Context, g *ec2api.SecurityGroup, unwanted func(ec2api.Rule) bool) (err error) {
	request := &ec2.RevokeSecurityGroupIngressRequest{GroupId: &g.ID}
	for _, r := range g.Rules {
		if !r.Egress && unwanted(r) {
			request.SecurityGroupRuleIds = append(request.SecurityGroupRuleIds, r.ID)
		}
	}
	if len(request.SecurityGroupRuleIds) > 0 {
		err = f.change(ctx, ec2.OpRevokeSecurityGroupIngress, request)
	}
	return err
}

// openNodes lets the backend group, if there is one, reach the nodes' interfaces. Of several security groups it changes
// the one that is tagged as the cluster's.
func (f firewall) openNodes(ctx context.Context, interfaces []string) error {
	vpcs, err := f.Networks.Resources(ctx, f.cluster.Account)
	if err != nil {
		return err
	}
	backend := f.find(vpcs, backendGroup)
	if backend == nil {
		return nil
	}
	opened := map[string]bool{}
	for _, id := range interfaces {
		var chosen *ec2api.SecurityGroup
		for _, id := range resource.Value(records.Find[ec2api.Interface](vpcs, id)).Groups {
			g := records.Find[ec2api.SecurityGroup](vpcs, id)
			if chosen == nil || resource.TagMap(resource.Value(g).Tags)[f.cluster.ownerTag()] != "" {
				chosen = g
			}
		}
		if chosen == nil || opened[chosen.ID] ||
			slices.ContainsFunc(chosen.Rules, func(r ec2api.Rule) bool { return !r.Egress && r.Group == backend.ID }) {
			continue
		}
		opened[chosen.ID] = true
		err := f.change(ctx, ec2.OpAuthorizeSecurityGroupIngress, &ec2.AuthorizeSecurityGroupIngressRequest{
			GroupId: &chosen.ID, IpPermissions: []ec2.IpPermission{{IpProtocol: new("-1"), UserIdGroupPairs: []ec2.UserIdGroupPair{
				{GroupId: &backend.ID, Description: new("elbv2.k8s.aws/targetGroupBinding=shared")},
			}}},
		})
		if err != nil {
			return fmt.Errorf("open %s to the load balancers: %w", chosen.ID, err)
		}
	}
	return nil
}

// sweep deletes the groups whose names are not to be kept, with the rules that refer to them. One that an interface
// still has stays, which is an error if all must go.
func (f firewall) sweep(ctx context.Context, keep map[string]bool, all bool) error {
	vpcs, err := f.Networks.Resources(ctx, f.cluster.Account)
	if err != nil {
		return err
	}
	var doomed []string
	for g := range records.Each[ec2api.SecurityGroup](vpcs) {
		name, ours := strings.CutPrefix(g.Name, f.prefix())
		if ours && g.VPC == f.cluster.VPC && !keep[name] && (all || !attached(vpcs, g.ID)) {
			doomed = append(doomed, g.ID)
		}
	}
	for g := range records.Each[ec2api.SecurityGroup](vpcs) {
		if err := f.revoke(ctx, g, func(r ec2api.Rule) bool { return slices.Contains(doomed, r.Group) }); err != nil {
			return err
		}
	}
	for _, id := range doomed {
		if err := f.change(ctx, ec2.OpDeleteSecurityGroup, &ec2.DeleteSecurityGroupRequest{GroupId: &id}); err != nil {
			return err
		}
	}
	return nil
}
