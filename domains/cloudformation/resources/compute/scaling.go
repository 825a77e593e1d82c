package compute

import (
	"github.com/mulgadc/spinifex/domains/cloudformation/mapping"
	"github.com/mulgadc/spinifex/foundation/aws/api/autoscaling"
)

const noScalingResource = "ValidationError: not found"

func scalingPolicy() mapping.Type {
	return mapping.Type{
		Name: mapping.Name{Property: "PolicyName"},
		ID:   "${out.PolicyARN}",
		Key: mapping.Args{
			groupName: "${AutoScalingGroupName}", "PolicyName": "${name}", "PolicyNames": "${name}",
		},
		NotFound:   []string{noScalingResource},
		Refuse:     []string{"PredictiveScalingConfiguration"},
		Create:     mapping.Call{In: autoscaling.PutScalingPolicyType{}},
		Updates:    []mapping.Call{{In: autoscaling.PutScalingPolicyType{}, Props: []string{"*"}, Put: true}},
		Read:       mapping.Call{In: autoscaling.DescribePoliciesType{}, Result: "ScalingPolicies[0]"},
		Delete:     mapping.Call{In: autoscaling.DeletePolicyType{}},
		Attributes: mapping.Args{"Arn": "${id}"},
	}
}

func scheduledAction() mapping.Type {
	put := autoscaling.PutScheduledUpdateGroupActionType{}
	return mapping.Type{
		Name: mapping.Name{Property: "ScheduledActionName"},
		Key: mapping.Args{
			groupName:              "${AutoScalingGroupName}",
			"ScheduledActionName":  "${id}",
			"ScheduledActionNames": "${id}",
		},
		NotFound: []string{noScalingResource},
		Create:   mapping.Call{In: put},
		Updates:  []mapping.Call{{In: put, Props: []string{"*"}, Put: true}},
		Read: mapping.Call{
			In: autoscaling.DescribeScheduledActionsType{}, Result: "ScheduledUpdateGroupActions[0]",
		},
		Drift:  map[string]mapping.Call{"StartTime": {}}, // advances with each recurrence
		Delete: mapping.Call{In: autoscaling.DeleteScheduledActionType{}},
	}
}

const noHook = "ValidationError: No Lifecycle Hook found"

func lifecycleHook() mapping.Type {
	return mapping.Type{
		Name: mapping.Name{Property: "LifecycleHookName"},
		Key: mapping.Args{
			groupName:            "${AutoScalingGroupName}",
			"LifecycleHookName":  "${id}",
			"LifecycleHookNames": "${id}",
		},
		NotFound: []string{noScalingResource, noHook},
		Part:     hookPart("${AutoScalingGroupName}", ""),
		Create:   mapping.Call{In: autoscaling.PutLifecycleHookType{}},
		Updates:  []mapping.Call{{In: defaultHook(), Props: []string{"*"}, Put: true}},
		Read:     mapping.Call{In: autoscaling.DescribeLifecycleHooksType{}, Result: "LifecycleHooks[0]"},
		Delete:   mapping.Call{In: autoscaling.DeleteLifecycleHookType{}},
	}
}

// hookPart describes the hook whose members have a prefix in templates.
func hookPart(group, prefix string) mapping.Part {
	content := mapping.Args{}
	for _, name := range []string{
		"DefaultResult", "HeartbeatTimeout", "LifecycleTransition", "NotificationMetadata", "NotificationTargetARN",
		"RoleARN",
	} {
		content[name] = "${" + prefix + name + "}"
	}
	return mapping.Part{Name: "lifecycle hook ${" + prefix + "LifecycleHookName} of group " + group, Content: content}
}

// defaultHook resets what an update omits. The API has no way to remove NotificationMetadata.
func defaultHook() autoscaling.PutLifecycleHookType {
	return autoscaling.PutLifecycleHookType{
		DefaultResult:         new("ABANDON"),
		HeartbeatTimeout:      new(int32(3600)),
		NotificationTargetARN: new(""),
	}
}
