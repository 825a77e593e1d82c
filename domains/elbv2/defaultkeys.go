package elbv2

import (
	"cmp"
	"errors"

	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	api "github.com/mulgadc/spinifex/foundation/aws/api/elbv2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// planDefaultGroup shows policies the security group of an application load balancer that is created without one.
func planDefaultGroup(p *aws.Plan, in *api.CreateLoadBalancerInput) error {
	subnets := p.Keys[api.Service+":Subnet"]
	if len(in.SecurityGroups) > 0 || len(subnets) == 0 || resource.Value(in.Type) == api.LoadBalancerTypeEnumNetwork {
		return nil
	}
	filters := []ec2.Filter{{Name: new("subnet-id"), Values: subnets[:1]}}
	out, err := p.Lookup(ec2.Service, ec2.OpDescribeSubnets, &ec2.DescribeSubnetsRequest{Filters: filters})
	if err != nil {
		return err
	}
	found := out.(*ec2.DescribeSubnetsResult).Subnets
	if len(found) == 0 {
		return nil // the handler reports it
	}
	query := &ec2.DescribeSecurityGroupsRequest{Filters: []ec2.Filter{
		{Name: new("vpc-id"), Values: []string{*found[0].VpcId}},
		{Name: new("group-name"), Values: []string{"default"}},
	}}
	out, err = p.Lookup(ec2.Service, ec2.OpDescribeSecurityGroups, query)
	if err != nil {
		return err
	}
	for _, group := range out.(*ec2.DescribeSecurityGroupsResult).SecurityGroups {
		p.Keys.AddString(api.Service+":SecurityGroup", group.GroupId)
	}
	return nil
}

// planDefaultPolicy shows policies the security policy of a listener that is set to use TLS without naming one.
func planDefaultPolicy(p *aws.Plan, in *api.ModifyListenerInput) error {
	if resource.Value(in.SslPolicy) != "" || !dataplane.Encrypted(resource.Value(in.Protocol)) {
		return nil
	}
	p.StoredKeys = func(arns []string) (map[string]aws.Keys, error) {
		if kindOf(*in.ListenerArn) != kindListener {
			return nil, nil // the handler reports it
		}
		out, err := p.Lookup(api.Service, api.OpDescribeListeners, &api.DescribeListenersInput{ListenerArns: arns})
		if refused, ok := errors.AsType[*aws.Error](err); ok && refused.Code == api.CodeListenerNotFoundException {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		keys := map[string]aws.Keys{}
		for _, l := range out.(*api.DescribeListenersOutput).Listeners {
			policy := cmp.Or(resource.Value(l.SslPolicy), dataplane.DefaultPolicy)
			keys[*l.ListenerArn] = aws.Keys{api.Service + ":SecurityPolicy": {policy}}
		}
		return keys, nil
	}
	return nil
}
