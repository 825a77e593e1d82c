package eks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/eks/controlplane"
	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
	ec2types "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	elbtypes "github.com/mulgadc/spinifex/foundation/aws/api/elbv2"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// A public endpoint is a network load balancer in a VPC of its own, the edge, where each control plane has a second
// interface. So it works whatever the routes of the cluster's VPC are. The edge belongs to an account that IAM does not
// know: no user sees or changes it.
const (
	edgePrefix = "eks-"
	// edgeBlock is reserved by the IETF, so it hides nothing that a control plane has to reach. It must not have
	// sidecar.MetricsIP: a control plane could not answer a balancer at that address.
	edgeBlock = "192.0.0.128/25"
	edgeStack = "eks/endpoint"
)

var errEndpointPending = errors.New("the public endpoint's load balancer is not serving traffic")

func (c *cluster) edgeAccount() string { return edgePrefix + c.ID }

func only[T any, P records.Pointer[T]](networks *records.Snapshot) P {
	return records.First(networks, func(P) bool { return true })
}

func edgeSubnets(edge *records.Snapshot) []string {
	all := slices.SortedFunc(records.Each[ec2api.Subnet](edge), func(a, b *ec2api.Subnet) int { return strings.Compare(a.Zone, b.Zone) })
	return mapped(all, func(s *ec2api.Subnet) string { return s.ID })
}

// nextEdgeCall returns the next call of EC2 that an edge needs, "" when it is as wanted.
func nextEdgeCall(edge *records.Snapshot, zones, cidrs []string) (operation string, in any) {
	vpc, gateway := only[ec2api.VPC](edge), only[ec2api.InternetGateway](edge)
	switch subnets := edge.Len(ec2api.KindSubnet); {
	case vpc == nil:
		return ec2types.OpCreateVpc, &ec2types.CreateVpcRequest{CidrBlock: new(edgeBlock)}
	case subnets < len(zones):
		return ec2types.OpCreateSubnet, &ec2types.CreateSubnetRequest{
			VpcId: &vpc.ID, AvailabilityZone: &zones[subnets], CidrBlock: new(fmt.Sprintf("192.0.0.%d/27", 128+32*subnets)),
		}
	case gateway == nil:
		return ec2types.OpCreateInternetGateway, &ec2types.CreateInternetGatewayRequest{}
	case gateway.VPC == "":
		return ec2types.OpAttachInternetGateway, &ec2types.AttachInternetGatewayRequest{InternetGatewayId: &gateway.ID, VpcId: &vpc.ID}
	case len(records.Find[ec2api.RouteTable](edge, vpc.MainRouteTable).Routes) == 0:
		return ec2types.OpCreateRoute, &ec2types.CreateRouteRequest{
			RouteTableId: &vpc.MainRouteTable, DestinationCidrBlock: new(anywhere), GatewayId: &gateway.ID,
		}
	}
	group := ec2api.DefaultGroup(edge, vpc.ID)
	rules := filtered(group.Rules, func(r ec2api.Rule) bool { return !r.Egress && r.CIDR.IsValid() })
	for _, r := range rules {
		if !slices.Contains(cidrs, r.CIDR.String()) {
			return ec2types.OpRevokeSecurityGroupIngress, &ec2types.RevokeSecurityGroupIngressRequest{
				GroupId: &group.ID, SecurityGroupRuleIds: []string{r.ID},
			}
		}
	}
	for _, cidr := range cidrs {
		if !slices.ContainsFunc(rules, func(r ec2api.Rule) bool { return r.CIDR.String() == cidr }) {
			port := new(int32(controlplane.Port))
			return ec2types.OpAuthorizeSecurityGroupIngress, &ec2types.AuthorizeSecurityGroupIngressRequest{
				GroupId: &group.ID, IpProtocol: new("tcp"), FromPort: port, ToPort: port, CidrIp: &cidr,
			}
		}
	}
	return "", nil
}

// converge makes the calls that next asks for, and returns the account's records after the last.
func (s *Service) converge(ctx context.Context, account string, next func(*records.Snapshot) (string, any)) (*records.Snapshot, error) {
	for {
		networks, err := s.networks(ctx, account)
		if err != nil {
			return nil, err
		}
		operation, in := next(networks)
		if operation == "" {
			return networks, nil
		}
		if _, err := s.client(account).Call(ctx, ec2types.Service, operation, in); err != nil {
			return nil, fmt.Errorf("%s: %w", operation, err)
		}
	}
}

func endpointStack(c *cluster, edge *records.Snapshot) elbv2api.Stack {
	port, tcp := new(int32(controlplane.Port)), new(elbtypes.ProtocolEnumTCP)
	group := elbv2api.StackGroup{
		Settings: elbtypes.CreateTargetGroupInput{
			Name: new("api"), Protocol: tcp, Port: port, TargetType: new("ip"), HealthCheckIntervalSeconds: new(int32(5)),
			HealthCheckTimeoutSeconds: new(int32(3)), HealthyThresholdCount: new(int32(2)), UnhealthyThresholdCount: new(int32(2)),
		},
		Attributes: map[string]string{"deregistration_delay.timeout_seconds": "5"},
	}
	for _, p := range c.reachable() {
		if nic := ec2api.PrimaryInterface(edge, p.Name); nic != nil {
			group.Targets = append(group.Targets, elbv2api.Target{ID: nic.Addresses[0].Private.String(), Port: *port})
		}
	}
	return elbv2api.Stack{
		Key: edgeStack, Groups: []elbv2api.StackGroup{group}, Attributes: map[string]string{"load_balancing.cross_zone.enabled": "true"},
		Balancer: elbtypes.CreateLoadBalancerInput{
			Name: new(owner), Type: new(elbtypes.LoadBalancerTypeEnumNetwork), Subnets: edgeSubnets(edge),
			SecurityGroups: []string{only[ec2api.SecurityGroup](edge).ID},
		},
		Listeners: []elbv2api.StackListener{{
			Settings: elbtypes.CreateListenerInput{Protocol: tcp, Port: port, DefaultActions: elbv2api.Forward("api")},
		}},
	}
}

// keepEndpoint returns nil when the public endpoint serves, or is gone, as wanted.
func (r *keeper) keepEndpoint(ctx context.Context) (err error) {
	c := r.cluster
	var balancer elbv2api.Endpoint
	switch {
	case c.Public && r.edge.Len(ec2api.KindSubnet) == 0: // turned on during this pass
		return errEndpointPending
	case c.Public:
		if balancer, err = r.Stacks.EnsureStack(ctx, c.edgeAccount(), endpointStack(c, r.edge)); err != nil {
			return err
		}
		if !balancer.Healthy || len(c.reachable()) == 0 {
			err = errEndpointPending
		}
	case r.edge.Len(ec2api.KindVPC) > 0:
		err = r.removeEdge(ctx, c.edgeAccount())
	}
	if addresses := slices.SortedFunc(slices.Values(balancer.Addresses), netip.Addr.Compare); !slices.Equal(addresses, c.Published) {
		// The name must resolve before the cluster counts as ready.
		return cmp.Or(amend(ctx, r.leader, c, func(c *cluster) { c.Published = addresses }), err, errEndpointPending)
	}
	return err
}

func (s *Service) removeEdge(ctx context.Context, account string) error {
	err := s.Stacks.RemoveStack(ctx, account, edgeStack, true)
	for left := 1; left > 0 && err == nil; {
		left, err = s.Networks.Domain().Account.Remove(ctx, account)
	}
	return err
}
