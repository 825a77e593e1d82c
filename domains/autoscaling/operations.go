package autoscaling

import (
	"context"
	"slices"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/autoscaling"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

func (s *Service) operations() []aws.Operation {
	return slices.Concat(s.groupOperations(), s.instanceOperations(), s.readOperations())
}

func (s *Service) groupOperations() []aws.Operation {
	create := writes(api.OpCreateAutoScalingGroup, s.CreateAutoScalingGroup).WithQuota(s.groups().Use())
	attach := writes(api.OpAttachLoadBalancerTargetGroups, s.AttachLoadBalancerTargetGroups)
	detach := writes(api.OpDetachLoadBalancerTargetGroups, s.DetachLoadBalancerTargetGroups)
	return []aws.Operation{
		asCaller(aws.WithPlan(create, planCreate)),
		asCaller(aws.WithPlan(writes(api.OpUpdateAutoScalingGroup, s.UpdateAutoScalingGroup), planSettings)),
		aws.WithPlan(writes(api.OpDeleteAutoScalingGroup, s.DeleteAutoScalingGroup), planDelete),
		writes(api.OpSetDesiredCapacity, s.SetDesiredCapacity),
		writes(api.OpSuspendProcesses, s.SuspendProcesses),
		writes(api.OpResumeProcesses, s.ResumeProcesses),
		writes(api.OpEnableMetricsCollection, s.EnableMetricsCollection),
		writes(api.OpDisableMetricsCollection, s.DisableMetricsCollection),
		aws.WithPlan(attach, planAttachTargetGroups),
		aws.WithPlan(detach, planDetachTargetGroups),
		aws.WithPlan(writes(api.OpAttachTrafficSources, s.AttachTrafficSources), planAttachSources),
		aws.WithPlan(writes(api.OpDetachTrafficSources, s.DetachTrafficSources), planDetachSources),
		onTaggedGroups(writes(api.OpCreateOrUpdateTags, s.CreateOrUpdateTags),
			func(in *api.CreateOrUpdateTagsType) []api.Tag { return in.Tags }),
		onTaggedGroups(writes(api.OpDeleteTags, s.DeleteTags),
			func(in *api.DeleteTagsType) []api.Tag { return in.Tags }),
		aws.WithPlan(writes(api.OpPutLifecycleHook, s.PutLifecycleHook), planHook),
		writes(api.OpDeleteLifecycleHook, s.DeleteLifecycleHook),
		writes(api.OpPutNotificationConfiguration, s.PutNotificationConfiguration),
		writes(api.OpDeleteNotificationConfiguration, s.DeleteNotificationConfiguration),
		asCaller(aws.WithPlan(writes(api.OpStartInstanceRefresh, s.StartInstanceRefresh), planRefresh)),
		writes(api.OpCancelInstanceRefresh, s.CancelInstanceRefresh),
		writes(api.OpRollbackInstanceRefresh, s.RollbackInstanceRefresh),
	}
}

func (s *Service) instanceOperations() []aws.Operation {
	return []aws.Operation{
		onInstance(writes(api.OpTerminateInstanceInAutoScalingGroup, s.TerminateInstanceInAutoScalingGroup)),
		onInstance(writes(api.OpSetInstanceHealth, s.SetInstanceHealth)),
		writes(api.OpSetInstanceProtection, s.SetInstanceProtection),
		writes(api.OpAttachInstances, s.AttachInstances),
		writes(api.OpDetachInstances, s.DetachInstances),
		writes(api.OpEnterStandby, s.EnterStandby),
		writes(api.OpExitStandby, s.ExitStandby),
		writes(api.OpCompleteLifecycleAction, s.CompleteLifecycleAction),
		writes(api.OpRecordLifecycleActionHeartbeat, s.RecordLifecycleActionHeartbeat),
	}
}

func (s *Service) readOperations() []aws.Operation {
	return []aws.Operation{
		reads(api.OpDescribeAutoScalingGroups, s.DescribeAutoScalingGroups),
		reads(api.OpDescribeAutoScalingInstances, s.DescribeAutoScalingInstances),
		reads(api.OpDescribeScalingActivities, s.DescribeScalingActivities),
		reads(api.OpDescribeTags, s.DescribeTags),
		reads(api.OpDescribeLoadBalancerTargetGroups, s.DescribeLoadBalancerTargetGroups),
		reads(api.OpDescribeLoadBalancers, s.DescribeLoadBalancers),
		reads(api.OpDescribeTrafficSources, s.DescribeTrafficSources),
		reads(api.OpDescribeLifecycleHooks, s.DescribeLifecycleHooks),
		reads(api.OpDescribeNotificationConfigurations, s.DescribeNotificationConfigurations),
		reads(api.OpDescribeInstanceRefreshes, s.DescribeInstanceRefreshes),
		reads(api.OpDescribeLaunchConfigurations, s.DescribeLaunchConfigurations),
		reads(api.OpDescribeWarmPool, s.DescribeWarmPool),
		reads(api.OpDescribeAccountLimits, s.DescribeAccountLimits),
		reads(api.OpDescribeAutoScalingNotificationTypes, s.DescribeAutoScalingNotificationTypes),
		reads(api.OpDescribeLifecycleHookTypes, s.DescribeLifecycleHookTypes),
		reads(api.OpDescribeMetricCollectionTypes, s.DescribeMetricCollectionTypes),
		reads(api.OpDescribeScalingProcessTypes, s.DescribeScalingProcessTypes),
		reads(api.OpDescribeTerminationPolicyTypes, s.DescribeTerminationPolicyTypes),
	}
}

// reads returns an operation that is authorized on "*", as all of Auto Scaling's Describe calls are.
func reads[In, Out any](name string, handler func(context.Context, *aws.Call, In) (Out, error)) aws.Operation {
	return aws.NewOperation(signingName, name, false, nil, handler)
}

// writes returns an operation that is authorized on the group that its input names.
func writes[In, Out any](name string, handler func(context.Context, *aws.Call, In) (Out, error)) aws.Operation {
	op := aws.NewOperation(signingName, name, true, nil, handler)
	op.Refs = func(_ *aws.Call, in any) []aws.Ref {
		return []aws.Ref{groupRef(resource.Member(in, "AutoScalingGroupName"))}
	}
	return op
}

// groupRef leaves it to the handler to report a group that does not exist.
func groupRef(name string) aws.Ref { return aws.Ref{Type: groupType, Name: name, Optional: true} }

// onInstance authorizes an operation on the group of the instance that its input names.
func onInstance(op aws.Operation) aws.Operation {
	op.Refs = func(_ *aws.Call, in any) []aws.Ref {
		return []aws.Ref{groupRef(instancePrefix + resource.Member(in, "InstanceId"))}
	}
	return op
}

func asCaller(op aws.Operation) aws.Operation {
	op.CallsAsCaller = true
	return op
}
