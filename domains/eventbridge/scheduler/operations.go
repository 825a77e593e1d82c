package scheduler

import (
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/scheduler"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	reads  = false
	writes = true
)

func (s *Service) operations() []aws.Operation {
	create := onSchedule(aws.NewOperation(signingName, api.OpCreateSchedule, writes, nil, s.CreateSchedule))
	create = aws.WithPassedRoles(create, func(call *aws.Call, in *api.CreateScheduleInput) []aws.PassedRole {
		return passedRole(call, in, in.Target)
	})
	update := onSchedule(aws.NewOperation(signingName, api.OpUpdateSchedule, writes, nil, s.UpdateSchedule))
	update = aws.WithPassedRoles(update, func(call *aws.Call, in *api.UpdateScheduleInput) []aws.PassedRole {
		return passedRole(call, in, in.Target)
	})
	createGroup := aws.NewOperation(signingName, api.OpCreateScheduleGroup, writes, newGroupARN, s.CreateScheduleGroup)
	deleteGroup := aws.NewOperation(signingName, api.OpDeleteScheduleGroup, writes, nil, s.DeleteScheduleGroup)
	return []aws.Operation{
		usesKMS(create).WithQuota(s.schedules().Use()),
		usesKMS(update),
		usesKMS(onSchedule(aws.NewOperation(signingName, api.OpGetSchedule, reads, nil, s.GetSchedule))),
		onSchedule(aws.NewOperation(signingName, api.OpDeleteSchedule, writes, nil, s.DeleteSchedule)),
		aws.NewOperation(signingName, api.OpListSchedules, reads, allSchedules, s.ListSchedules),

		aws.WithPermissions(createGroup, needsTagging).WithQuota(s.groups().Use()),
		onGroup("Name", aws.WithPlan(deleteGroup, planGroupDeletion)),
		onGroup("Name", aws.NewOperation(signingName, api.OpGetScheduleGroup, reads, nil, s.GetScheduleGroup)),
		aws.NewOperation(signingName, api.OpListScheduleGroups, reads, nil, s.ListScheduleGroups),

		onGroup("ResourceArn", aws.NewOperation(signingName, api.OpTagResource, writes, nil, s.TagResource)),
		onGroup("ResourceArn", aws.NewOperation(signingName, api.OpUntagResource, writes, nil, s.UntagResource)),
		onGroup("ResourceArn",
			aws.NewOperation(signingName, api.OpListTagsForResource, reads, nil, s.ListTagsForResource)),
	}
}

func usesKMS(op aws.Operation) aws.Operation {
	op.CallsAsCaller = true
	return op
}

// onSchedule authorizes an operation on the schedule that its input names, with the tags of the schedule's group.
func onSchedule(op aws.Operation) aws.Operation {
	op.Refs = func(_ *aws.Call, in any) []aws.Ref {
		return []aws.Ref{{Type: kindSchedule, Name: pathOf(in)}}
	}
	return op
}

// onGroup authorizes an operation on a group. The reference is optional because the default group may not be stored.
func onGroup(member string, op aws.Operation) aws.Operation {
	op.Refs = func(_ *aws.Call, in any) []aws.Ref {
		return []aws.Ref{{Type: groupType, Name: resource.Member(in, member), Optional: true}}
	}
	return op
}

// pathOf returns "group/name" for an input with the members GroupName and Name.
func pathOf(in any) string {
	return schedulePath(resource.Member(in, "GroupName"), resource.Member(in, "Name"))
}

func passedRole(call *aws.Call, in any, target *api.Target) []aws.PassedRole {
	if target == nil || target.RoleArn == nil {
		return nil
	}
	arn := scheduleARN(call.Region, call.Account, pathOf(in))
	return []aws.PassedRole{{ARN: *target.RoleArn, Service: servicePrincipal, Resource: arn}}
}

func newGroupARN(call *aws.Call, in *api.CreateScheduleGroupInput) []string {
	return []string{groupARN(call.Region, call.Account, resource.Value(in.Name))}
}

func needsTagging(call *aws.Call, in *api.CreateScheduleGroupInput) []aws.Permission {
	if len(in.Tags) == 0 {
		return nil
	}
	return []aws.Permission{{Action: "scheduler:TagResource", Resource: newGroupARN(call, in)[0]}}
}

// planGroupDeletion asks for the permission to delete the group's schedules, which have the group's tags.
func planGroupDeletion(p *aws.Plan, in *api.DeleteScheduleGroupInput) error {
	all := schedulePath(resource.Value(in.Name), "*")
	p.Refs = append(p.Refs, aws.Ref{Type: kindSchedule, Name: all, Action: "scheduler:DeleteSchedule"})
	return nil
}

// allSchedules returns the ARN that AWS authorizes ListSchedules on.
func allSchedules(call *aws.Call, _ *api.ListSchedulesInput) []string {
	return []string{scheduleARN(call.Region, call.Account, "*/*")}
}
