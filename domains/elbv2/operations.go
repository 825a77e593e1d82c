package elbv2

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/elbv2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

func reads[In, Out any](name string, handler func(context.Context, *aws.Call, In) (Out, error)) aws.Operation {
	return aws.NewOperation(api.Service, name, false, nil, handler)
}

func writes[In, Out any](name string, handler func(context.Context, *aws.Call, In) (Out, error)) aws.Operation {
	o := aws.NewOperation(api.Service, name, true, nil, handler)
	o.Resources, o.Conditions, o.Needs = resourcesOf, conditionKeys, tagsOnCreate
	return o
}

func (s *Service) operations() []aws.Operation {
	create := writes(api.OpCreateLoadBalancer, s.CreateLoadBalancer)
	create.QuotaUse = func(_ *aws.Call, in any) []aws.Use {
		if resource.Value(in.(*api.CreateLoadBalancerInput).Type) == api.LoadBalancerTypeEnumNetwork {
			return []aws.Use{{Dimension: networkQuota, Amount: 1}}
		}
		return []aws.Use{{Dimension: applicationQuota, Amount: 1}}
	}
	return []aws.Operation{
		aws.WithPlan(create, planDefaultGroup),
		reads(api.OpDescribeLoadBalancers, s.DescribeLoadBalancers),
		writes(api.OpDeleteLoadBalancer, s.DeleteLoadBalancer),
		writes(api.OpSetSecurityGroups, s.SetSecurityGroups),
		writes(api.OpSetSubnets, s.SetSubnets),
		writes(api.OpSetIpAddressType, s.SetIpAddressType),
		reads(api.OpDescribeLoadBalancerAttributes, s.DescribeLoadBalancerAttributes),
		writes(api.OpModifyLoadBalancerAttributes, s.ModifyLoadBalancerAttributes),
		reads(api.OpDescribeCapacityReservation, s.DescribeCapacityReservation),
		writes(api.OpCreateTargetGroup, s.CreateTargetGroup).WithQuota(aws.Use{Dimension: groupQuota, Amount: 1}),
		reads(api.OpDescribeTargetGroups, s.DescribeTargetGroups),
		writes(api.OpModifyTargetGroup, s.ModifyTargetGroup),
		writes(api.OpDeleteTargetGroup, s.DeleteTargetGroup),
		reads(api.OpDescribeTargetGroupAttributes, s.DescribeTargetGroupAttributes),
		writes(api.OpModifyTargetGroupAttributes, s.ModifyTargetGroupAttributes),
		writes(api.OpRegisterTargets, s.RegisterTargets),
		writes(api.OpDeregisterTargets, s.DeregisterTargets),
		reads(api.OpDescribeTargetHealth, s.DescribeTargetHealth),
		writes(api.OpCreateListener, s.CreateListener),
		reads(api.OpDescribeListeners, s.DescribeListeners),
		aws.WithPlan(writes(api.OpModifyListener, s.ModifyListener), planDefaultPolicy),
		writes(api.OpDeleteListener, s.DeleteListener),
		reads(api.OpDescribeListenerAttributes, s.DescribeListenerAttributes),
		writes(api.OpModifyListenerAttributes, s.ModifyListenerAttributes),
		writes(api.OpAddListenerCertificates, s.AddListenerCertificates),
		writes(api.OpRemoveListenerCertificates, s.RemoveListenerCertificates),
		reads(api.OpDescribeListenerCertificates, s.DescribeListenerCertificates),
		reads(api.OpDescribeSSLPolicies, s.DescribeSSLPolicies),
		writes(api.OpCreateRule, s.CreateRule),
		reads(api.OpDescribeRules, s.DescribeRules),
		writes(api.OpModifyRule, s.ModifyRule),
		writes(api.OpSetRulePriorities, s.SetRulePriorities),
		writes(api.OpDeleteRule, s.DeleteRule),
		writes(api.OpAddTags, s.AddTags),
		writes(api.OpRemoveTags, s.RemoveTags),
		reads(api.OpDescribeTags, s.DescribeTags),
		reads(api.OpDescribeAccountLimits, s.DescribeAccountLimits),
	}
}

// newBalancerPath is the path of a balancer's ARN before its ID.
func newBalancerPath(in *api.CreateLoadBalancerInput) string {
	if resource.Value(in.Type) == api.LoadBalancerTypeEnumNetwork {
		return "net/" + resource.Value(in.Name)
	}
	return "app/" + resource.Value(in.Name)
}

// resourcesOf returns what a change is authorised on. A malformed ARN is left for the handler to refuse.
func resourcesOf(call *aws.Call, in any) []string {
	arns := slices.DeleteFunc(slices.Clone(arnsIn(call, in)), func(arn string) bool { return kindOf(arn) == "" })
	if len(arns) == 0 {
		return []string{"*"}
	}
	return arns
}

// arnsIn relies on all inputs that it does not name having exactly one ARN.
func arnsIn(call *aws.Call, in any) []string {
	switch in := in.(type) {
	case *api.CreateLoadBalancerInput:
		return []string{arnOf(call, kindBalancer, newBalancerPath(in)+"/*")}
	case *api.CreateTargetGroupInput:
		return []string{arnOf(call, kindGroup, resource.Value(in.Name)+"/*")}
	case *api.AddTagsInput:
		return in.ResourceArns
	case *api.RemoveTagsInput:
		return in.ResourceArns
	case *api.SetRulePrioritiesInput:
		return mapped(in.RulePriorities, func(p api.RulePriorityPair) string { return resource.Value(p.RuleArn) })
	}
	arn := reflect.ValueOf(in).Elem().FieldByNameFunc(func(name string) bool { return strings.HasSuffix(name, "Arn") })
	return []string{resource.Value(arn.Interface().(*string))}
}

func conditionKeys(_ *aws.Call, in any) map[string][]string {
	keys := map[string][]string{}
	set := func(key string, values ...string) {
		if slices.ContainsFunc(values, func(v string) bool { return v != "" }) {
			keys[api.Service+":"+key] = values
		}
	}
	subnet := func(m api.SubnetMapping) string { return resource.Value(m.SubnetId) }
	switch in := in.(type) {
	case *api.CreateLoadBalancerInput:
		set("Scheme", valueOr(in.Scheme, api.LoadBalancerSchemeEnumInternetFacing))
		set("SecurityGroup", in.SecurityGroups...)
		set("Subnet", append(mapped(in.SubnetMappings, subnet), in.Subnets...)...)
	case *api.SetSubnetsInput:
		set("Subnet", append(mapped(in.SubnetMappings, subnet), in.Subnets...)...)
	case *api.SetSecurityGroupsInput:
		set("SecurityGroup", in.SecurityGroups...)
	case *api.CreateListenerInput:
		set("ListenerProtocol", resource.Value(in.Protocol))
		if dataplane.Encrypted(resource.Value(in.Protocol)) {
			set("SecurityPolicy", cmp.Or(resource.Value(in.SslPolicy), dataplane.DefaultPolicy))
		}
	case *api.ModifyListenerInput:
		set("ListenerProtocol", resource.Value(in.Protocol))
		set("SecurityPolicy", resource.Value(in.SslPolicy))
	}
	return keys
}

// tagsOnCreate demands AddTags of a caller who creates something with tags.
func tagsOnCreate(call *aws.Call, in any) []aws.Permission {
	need := func(operation string, tags []api.Tag, kind, parent string) []aws.Permission {
		if len(tags) == 0 {
			return nil
		}
		return []aws.Permission{{Action: api.Service + ":" + api.OpAddTags, Resource: arnOf(call, kind, parent+"/*"),
			Conditions: map[string][]string{api.Service + ":CreateAction": {operation}}}}
	}
	below := func(arn *string) string { return (&entity{ARN: resource.Value(arn)}).path() }
	switch in := in.(type) {
	case *api.CreateLoadBalancerInput:
		return need(api.OpCreateLoadBalancer, in.Tags, kindBalancer, newBalancerPath(in))
	case *api.CreateTargetGroupInput:
		return need(api.OpCreateTargetGroup, in.Tags, kindGroup, resource.Value(in.Name))
	case *api.CreateListenerInput:
		return need(api.OpCreateListener, in.Tags, kindListener, below(in.LoadBalancerArn))
	case *api.CreateRuleInput:
		return need(api.OpCreateRule, in.Tags, kindRule, below(in.ListenerArn))
	}
	return nil
}
