package policies

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/appscaling/scalingapi"
	"github.com/mulgadc/spinifex/domains/autoscaling/autoscalingapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/autoscaling"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// PutScalingPolicy creates or replaces a policy. A replaced policy keeps its ARN, which alarms refer to.
func (s *Service) PutScalingPolicy(ctx context.Context, call *aws.Call,
	in *api.PutScalingPolicyType) (*api.PolicyARNType, error) {
	spec, err := s.newPolicy(in)
	if err != nil {
		return nil, invalid("%s.", err)
	}
	out := &api.PolicyARNType{Alarms: []api.Alarm{}}
	err = s.edit(ctx, call, *in.AutoScalingGroupName, func(p *plan, group autoscalingapi.Group) error {
		if err := checkTrackedMetric(p, group, spec); err != nil {
			return err
		}
		spec.AutoScalingGroupName = &group.Name
		existing := p.policy(*in.PolicyName)
		switch {
		case existing != nil:
			spec.PolicyARN = existing.Spec.PolicyARN
			existing.Spec = spec
		case len(p.Policies) >= maxPolicies:
			return aws.Errorf(api.CodeLimitExceededFault, "A group can have at most %d scaling policies.", maxPolicies)
		default:
			spec.PolicyARN = new(newARN(call, "scalingPolicy", group.Name, "policyName/"+*in.PolicyName))
			p.Policies = append(p.Policies, policy{Spec: spec})
		}
		out.PolicyARN = spec.PolicyARN
		return nil
	})
	return out, err
}

func newARN(call *aws.Call, kind, group, name string) string {
	return call.ARN(api.Service, kind+":"+resource.NewUUID()+":autoScalingGroupName/"+group+":"+name)
}

// newPolicy validates a request and returns the members that apply to its type of policy.
func (s *Service) newPolicy(in *api.PutScalingPolicyType) (api.ScalingPolicy, error) {
	kind := *cmp.Or(in.PolicyType, new(simpleScaling))
	spec := api.ScalingPolicy{PolicyName: in.PolicyName, PolicyType: &kind, Enabled: cmp.Or(in.Enabled, new(true))}
	if err := checkMembers(kind, in); err != nil {
		return spec, err
	}
	if kind != simpleScaling {
		spec.EstimatedInstanceWarmup = in.EstimatedInstanceWarmup
	}
	if kind != targetTracking {
		spec.AdjustmentType = in.AdjustmentType
		spec.MinAdjustmentStep = in.MinAdjustmentStep
		spec.MinAdjustmentMagnitude = cmp.Or(in.MinAdjustmentMagnitude, in.MinAdjustmentStep)
	}
	switch kind {
	case simpleScaling:
		spec.ScalingAdjustment = in.ScalingAdjustment
		spec.Cooldown = in.Cooldown
		return spec, policy{Spec: spec}.steps().Adjuster.Validate(*in.ScalingAdjustment)
	case stepScaling:
		spec.StepAdjustments = in.StepAdjustments
		spec.MetricAggregationType = cmp.Or(in.MetricAggregationType, new("Average"))
		return spec, policy{Spec: spec}.steps().Validate()
	}
	config := *in.TargetTrackingConfiguration
	config.DisableScaleIn = cmp.Or(config.DisableScaleIn, new(false))
	spec.TargetTrackingConfiguration = &config
	if err := scalingapi.ValidateTarget(*config.TargetValue); err != nil {
		return spec, err
	}
	source, err := s.source(*in.AutoScalingGroupName, &config)
	if err != nil {
		return spec, err
	}
	return spec, source.Validate(s.deps.Metrics)
}

// checkMembers rejects members of another type of policy. Terraform sends zeros for some, which are accepted.
func checkMembers(kind string, in *api.PutScalingPolicyType) error {
	switch {
	case kind == predictiveScaling || in.PredictiveScalingConfiguration != nil:
		return errors.New("PredictiveScaling is not supported by this cloud; use target tracking or scheduled actions")
	case kind != simpleScaling && kind != stepScaling && kind != targetTracking:
		return errors.New("PolicyType must be SimpleScaling, StepScaling or TargetTrackingScaling")
	case strings.HasPrefix(*in.PolicyName, "arn:"):
		return errors.New("PolicyName must be a name, not an ARN")
	case (kind == simpleScaling) != (in.ScalingAdjustment != nil):
		return errors.New("ScalingAdjustment is required for SimpleScaling, and not supported for other policy types")
	case (kind == stepScaling) != (len(in.StepAdjustments) > 0):
		return errors.New("StepAdjustments is required for StepScaling, and not supported for other policy types")
	case (kind == targetTracking) != (in.TargetTrackingConfiguration != nil):
		return errors.New("TargetTrackingConfiguration is required for TargetTrackingScaling, " +
			"and not supported for other policy types")
	case kind != simpleScaling && resource.Value(in.Cooldown) != 0:
		return errors.New("only SimpleScaling supports Cooldown")
	case kind == simpleScaling && resource.Value(in.EstimatedInstanceWarmup) != 0:
		return errors.New("EstimatedInstanceWarmup is not supported for SimpleScaling")
	case resource.Value(in.Cooldown) < 0 || resource.Value(in.EstimatedInstanceWarmup) < 0:
		return errors.New("neither Cooldown nor EstimatedInstanceWarmup can be negative")
	}
	return nil
}

// checkTrackedMetric checks a target tracking policy against the group and its other policies.
func checkTrackedMetric(p *plan, group autoscalingapi.Group, spec api.ScalingPolicy) error {
	config := spec.TargetTrackingConfiguration
	if config == nil {
		return nil
	}
	if label := resource.Value(config.PredefinedMetricSpecification).ResourceLabel; label != nil {
		targetGroup := strings.SplitN(*label, "/", 4)[3] // after app/NAME/ID/
		labeled := func(arn string) bool { return strings.HasSuffix(arn, ":"+targetGroup) }
		if !slices.ContainsFunc(group.TargetGroupARNs, labeled) {
			return invalid("The target group in ResourceLabel is not attached to the group %s.", group.Name)
		}
	}
	for _, other := range p.Policies {
		tracked := other.Spec.TargetTrackingConfiguration
		if tracked != nil && !other.is(*spec.PolicyName) &&
			reflect.DeepEqual(tracked.PredefinedMetricSpecification, config.PredefinedMetricSpecification) &&
			reflect.DeepEqual(tracked.CustomizedMetricSpecification, config.CustomizedMetricSpecification) {
			return invalid("Only one TargetTrackingScaling policy for a given metric specification is allowed.")
		}
	}
	return nil
}

func noPolicy(name string) error { return invalid("Policy %s not found", resource.Clip(name)) }

// DeletePolicy deletes a policy.
func (s *Service) DeletePolicy(ctx context.Context, call *aws.Call, in *api.DeletePolicyType) (*struct{}, error) {
	return &struct{}{}, s.edit(ctx, call, groupName(in), func(p *plan, _ autoscalingapi.Group) error {
		if p.policy(*in.PolicyName) == nil {
			return noPolicy(*in.PolicyName)
		}
		p.Policies = slices.DeleteFunc(p.Policies, func(candidate policy) bool { return candidate.is(*in.PolicyName) })
		return nil
	})
}

// DescribePolicies lists policies.
func (s *Service) DescribePolicies(ctx context.Context, call *aws.Call,
	in *api.DescribePoliciesType) (*api.PoliciesType, error) {
	for _, kind := range in.PolicyTypes {
		if !slices.Contains([]string{simpleScaling, stepScaling, targetTracking, predictiveScaling}, kind) {
			return nil, invalid("PolicyTypes can have %s, %s, %s and %s.",
				simpleScaling, stepScaling, targetTracking, predictiveScaling)
		}
	}
	list := listing{api.OpDescribePolicies, in.AutoScalingGroupName, in.PolicyNames, in.MaxRecords, in.NextToken}
	types := slices.Compact(slices.Sorted(slices.Values(in.PolicyTypes)))
	selected := func(p *plan) (all []policy) {
		for _, candidate := range p.Policies {
			spec := candidate.Spec
			wantedType := len(types) == 0 || slices.Contains(types, *spec.PolicyType)
			if wantedType && list.selects(*spec.PolicyName, *spec.PolicyARN) {
				all = append(all, candidate)
			}
		}
		return all
	}
	all, next, err := page(ctx, s, call, list, selected, func(p policy) string {
		return *p.Spec.AutoScalingGroupName + ":" + *p.Spec.PolicyName
	})
	if err != nil {
		return nil, err
	}
	out := &api.PoliciesType{ScalingPolicies: []api.ScalingPolicy{}, NextToken: next}
	for _, p := range all {
		spec := p.Spec
		spec.StepAdjustments = append([]api.StepAdjustment{}, spec.StepAdjustments...)
		spec.Alarms = []api.Alarm{}
		out.ScalingPolicies = append(out.ScalingPolicies, spec)
	}
	return out, nil
}

// DescribeAdjustmentTypes lists the types of adjustment.
func (s *Service) DescribeAdjustmentTypes(context.Context, *aws.Call,
	*struct{}) (*api.DescribeAdjustmentTypesAnswer, error) {
	return &api.DescribeAdjustmentTypesAnswer{AdjustmentTypes: []api.AdjustmentType{
		{AdjustmentType: new(scalingapi.ChangeInCapacity)},
		{AdjustmentType: new(scalingapi.ExactCapacity)},
		{AdjustmentType: new(scalingapi.PercentChangeInCapacity)},
	}}, nil
}
