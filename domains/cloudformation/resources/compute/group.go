package compute

import (
	"context"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/cloudformation/mapping"
	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
	"github.com/mulgadc/spinifex/foundation/aws/api/autoscaling"
)

const (
	groupType = "AWS::AutoScaling::AutoScalingGroup"
	groupName = "AutoScalingGroupName"

	// maxFailedLaunches ends the wait for a group's instances. A single failure may be a passing one.
	maxFailedLaunches = 3
)

func scalingGroup() mapping.Type {
	return mapping.Type{
		Name:      mapping.Name{Property: groupName},
		Key:       mapping.Args{groupName: "${id}", "AutoScalingGroupNames": "${id}"},
		NotFound:  []string{"ValidationError: AutoScalingGroup name not found"},
		Rename:    map[string]string{"Cooldown": "DefaultCooldown"},
		Normalize: normalizeGroup,
		Create:    mapping.Call{In: autoscaling.CreateAutoScalingGroupType{}, Args: mapping.Args{"Tags": groupTags}},
		Updates:   groupUpdates(),
		Defaults:  groupDefaults(),
		Refuse:    []string{"Context", "InstanceId", "LaunchConfigurationName", "LoadBalancerNames"},
		Tags: mapping.Tags{
			CreateMarks:    true,
			SystemOnCreate: true,
			Add:            putGroupTags(),
			Remove: mapping.Call{
				In: autoscaling.DeleteTagsType{}, Args: mapping.Args{"Tags": removedGroupTags},
			},
		},
		Read: mapping.Call{
			In:     autoscaling.AutoScalingGroupNamesType{},
			Op:     autoscaling.OpDescribeAutoScalingGroups,
			Result: "AutoScalingGroups[0]",
		},
		Drift: map[string]mapping.Call{
			"LifecycleHookSpecificationList": {Func: readHooks},
			"VPCZoneIdentifier": {
				Func: func(_ context.Context, s *mapping.Step) (any, error) { return groupSubnets(s), nil },
			},
		},
		Delete:  mapping.Call{Func: deleteGroup},
		Ready:   "!Status",
		Failed:  "Status",
		Timeout: groupTimeout,
		After: func(ctx context.Context, s *mapping.Step) error {
			if s.Previous != nil {
				return nil
			}
			return waitForCapacity(ctx, s)
		},
	}
}

func normalizeGroup(properties provider.Properties) {
	var subnets []string
	for _, id := range mapping.List(properties["VPCZoneIdentifier"]) {
		subnets = append(subnets, mapping.Text(id))
	}
	delete(properties, "VPCZoneIdentifier")
	if len(subnets) > 0 {
		properties["VPCZoneIdentifier"] = strings.Join(slices.Sorted(slices.Values(subnets)), ",")
	}
	if single := properties["NotificationConfiguration"]; single != nil {
		const list = "NotificationConfigurations"
		properties[list] = append(mapping.List(properties[list]), single)
		delete(properties, "NotificationConfiguration")
	}
}

func groupSubnets(s *mapping.Step) []string {
	return strings.FieldsFunc(textAt(s.Out, "VPCZoneIdentifier"), func(c rune) bool { return c == ',' })
}

// readHooks reads only the declared hooks, because other resources may add more.
func readHooks(ctx context.Context, s *mapping.Step) (any, error) {
	live, err := s.Run(ctx, mapping.Call{In: autoscaling.DescribeLifecycleHooksType{}, Result: "LifecycleHooks"})
	if err != nil {
		return nil, err
	}
	var hooks []any
	for _, declared := range mapping.List(s.Properties["LifecycleHookSpecificationList"]) {
		for _, hook := range mapping.List(live) {
			if textAt(hook, "LifecycleHookName") == textAt(declared, "LifecycleHookName") {
				hooks = append(hooks, hook)
			}
		}
	}
	return hooks, nil
}

func groupUpdates() []mapping.Call {
	notAttached := []string{"ValidationError: not part of the group"}
	targetGroup := mapping.Args{"TargetGroupARNs": "${item}"}
	source := mapping.Args{"TrafficSources": "${item}"}
	return []mapping.Call{
		// Unchanged sizes are omitted, so that an update does not undo the work of scaling policies.
		{In: autoscaling.UpdateAutoScalingGroupType{}, Props: []string{"*"}, OnlyChanged: true, Put: true},
		putGroupTags(), // for PropagateAtLaunch
		{
			In:   autoscaling.AttachLoadBalancerTargetGroupsType{},
			Each: "TargetGroupARNs",
			Args: targetGroup,
			Remove: &mapping.Call{
				In:       autoscaling.DetachLoadBalancerTargetGroupsType{},
				Args:     targetGroup,
				Tolerate: notAttached,
			},
		},
		{
			In:     autoscaling.AttachTrafficSourcesType{},
			Each:   "TrafficSources",
			Args:   source,
			Remove: &mapping.Call{In: autoscaling.DetachTrafficSourcesType{}, Args: source, Tolerate: notAttached},
		},
		{
			In:     defaultHook(),
			Each:   "LifecycleHookSpecificationList",
			By:     "LifecycleHookName",
			Part:   hookPart("${id}", "item."),
			Remove: &mapping.Call{In: autoscaling.DeleteLifecycleHookType{}, Tolerate: []string{noHook}},
		},
		{
			In:   autoscaling.PutNotificationConfigurationType{},
			Each: "NotificationConfigurations",
			By:   "TopicARN",
			Remove: &mapping.Call{
				In:       autoscaling.DeleteNotificationConfigurationType{},
				Tolerate: []string{"ValidationError: doesn't exist"},
			},
		},
		{
			In:   autoscaling.EnableMetricsCollectionQuery{},
			Op:   autoscaling.OpEnableMetricsCollection,
			Each: "MetricsCollection",
			Remove: &mapping.Call{
				In:       autoscaling.DisableMetricsCollectionQuery{},
				Op:       autoscaling.OpDisableMetricsCollection,
				Tolerate: []string{"ValidationError: is not valid"},
			},
		},
	}
}

func groupDefaults() mapping.Args {
	return mapping.Args{
		"AvailabilityZoneDistribution":     mapping.Args{"CapacityDistributionStrategy": "balanced-best-effort"},
		"CapacityRebalance":                false,
		"Cooldown":                         300,
		"DefaultInstanceWarmup":            -1,
		"DeletionProtection":               "none",
		"HealthCheckGracePeriod":           0,
		"HealthCheckType":                  "EC2",
		"InstanceMaintenancePolicy":        mapping.Args{"MinHealthyPercentage": -1, "MaxHealthyPercentage": -1},
		"MaxInstanceLifetime":              0,
		"NewInstancesProtectedFromScaleIn": false,
		"PlacementGroup":                   "",
		"TerminationPolicies":              []any{"Default"},
	}
}

func putGroupTags() mapping.Call {
	return mapping.Call{
		In:    autoscaling.CreateOrUpdateTagsType{},
		Props: []string{"Tags"},
		Args:  mapping.Args{"Tags": groupTags},
		When:  func(s *mapping.Step) bool { return s.Previous != nil && len(s.AllTags()) > 0 },
	}
}

func groupTag(s *mapping.Step, key any) mapping.Args {
	return mapping.Args{"ResourceType": "auto-scaling-group", "ResourceId": s.Text("${id}"), "Key": key}
}

// groupTags returns the group's tags and the stack's, which always propagate to instances.
func groupTags(s *mapping.Step) any {
	var tags []any
	for _, pair := range mapping.Pairs(s.AllTags()) {
		tag := groupTag(s, textAt(pair, "Key"))
		tag["Value"] = textAt(pair, "Value")
		tag["PropagateAtLaunch"] = !slices.ContainsFunc(mapping.List(s.Properties["Tags"]), func(own any) bool {
			return textAt(own, "Key") == tag["Key"] && mapping.Get(own, "PropagateAtLaunch") == false
		})
		if tag["Key"] == mapping.MarkerTag {
			tag["PropagateAtLaunch"] = false
		}
		tags = append(tags, tag)
	}
	return tags
}

func removedGroupTags(s *mapping.Step) any {
	var tags []any
	for _, key := range mapping.List(s.Value("${tagKeys}")) {
		tags = append(tags, groupTag(s, key))
	}
	return tags
}
