package policies

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/mulgadc/spinifex/domains/autoscaling/autoscalingapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/autoscaling"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/schedule"
)

const maxBatch = 50

// sizeConditions returns the condition keys with which an IAM policy limits the sizes of a scheduled action.
func sizeConditions(in *api.PutScheduledUpdateGroupActionType) map[string][]string {
	keys := map[string][]string{}
	for name, size := range map[string]*int32{"MinSize": in.MinSize, "MaxSize": in.MaxSize} {
		if size != nil {
			keys[api.Service+":"+name] = []string{strconv.Itoa(int(*size))}
		}
	}
	return keys
}

// PutScheduledAction serves PutScheduledUpdateGroupAction, which creates or replaces an action.
func (s *Service) PutScheduledAction(ctx context.Context, call *aws.Call,
	in *api.PutScheduledUpdateGroupActionType) (*struct{}, error) {
	if in.Time != nil && in.StartTime != nil && !in.Time.Equal(*in.StartTime) {
		return nil, invalid("Time and StartTime must be equal if both are specified.")
	}
	request := api.ScheduledUpdateGroupActionRequest{
		ScheduledActionName: in.ScheduledActionName,
		MinSize:             in.MinSize,
		MaxSize:             in.MaxSize,
		DesiredCapacity:     in.DesiredCapacity,
		StartTime:           cmp.Or(in.StartTime, in.Time),
		EndTime:             in.EndTime,
		Recurrence:          in.Recurrence,
		TimeZone:            in.TimeZone,
	}
	return &struct{}{}, s.edit(ctx, call, *in.AutoScalingGroupName, func(p *plan, _ autoscalingapi.Group) error {
		return p.putAction(call, request)
	})
}

// BatchPutActions serves BatchPutScheduledUpdateGroupAction, which stores the valid actions and returns the others.
func (s *Service) BatchPutActions(ctx context.Context, call *aws.Call,
	in *api.BatchPutScheduledUpdateGroupActionType) (*api.BatchPutScheduledUpdateGroupActionAnswer, error) {
	if len(in.ScheduledUpdateGroupActions) > maxBatch {
		return nil, invalid("A request can have at most %d scheduled actions.", maxBatch)
	}
	var failed failures
	err := s.edit(ctx, call, *in.AutoScalingGroupName, func(p *plan, _ autoscalingapi.Group) error {
		failed = failures{}
		for _, request := range in.ScheduledUpdateGroupActions {
			failed.add(*request.ScheduledActionName, p.putAction(call, request))
		}
		return nil
	})
	return &api.BatchPutScheduledUpdateGroupActionAnswer{FailedScheduledUpdateGroupActions: failed}, err
}

// failures are the rejected entries of a batch.
type failures []api.FailedScheduledUpdateGroupActionRequest

func (f *failures) add(name string, err error) {
	if rejected, ok := errors.AsType[*aws.Error](err); ok {
		*f = append(*f, api.FailedScheduledUpdateGroupActionRequest{
			ScheduledActionName: &name, ErrorCode: &rejected.Code, ErrorMessage: &rejected.Message,
		})
	}
}

// putAction adds or replaces an action. Its errors are *aws.Error, and leave the plan unchanged.
func (p *plan) putAction(call *aws.Call, request api.ScheduledUpdateGroupActionRequest) error {
	a, err := newAction(request, time.Now())
	if err != nil {
		return err
	}
	sameStart := func(other action) bool { return other.Name != a.Name && other.Next.Equal(a.Next) }
	i := slices.IndexFunc(p.Actions, func(other action) bool { return other.Name == a.Name })
	switch {
	case request.StartTime != nil && slices.ContainsFunc(p.Actions, sameStart):
		return aws.Errorf(api.CodeAlreadyExistsFault, "Scheduled action with this scheduled start time already exists")
	case i >= 0:
		a.ARN = p.Actions[i].ARN
		p.Actions[i] = a
	case len(p.Actions) >= maxActions:
		return aws.Errorf(api.CodeLimitExceededFault, "A group can have at most %d scheduled actions.", maxActions)
	default:
		a.ARN = newARN(call, "scheduledUpdateGroupAction", p.Group, "scheduledActionName/"+a.Name)
		p.Actions = append(p.Actions, a)
	}
	return nil
}

func newAction(in api.ScheduledUpdateGroupActionRequest, now time.Time) (action, error) {
	a := action{
		Name:       *in.ScheduledActionName,
		sizes:      sizes{Min: in.MinSize, Max: in.MaxSize, Desired: in.DesiredCapacity},
		Recurrence: resource.Value(in.Recurrence),
		TimeZone:   resource.Value(in.TimeZone),
		Next:       resource.Value(in.StartTime).UTC(),
		End:        resource.Value(in.EndTime).UTC(),
	}
	if err := a.sizes.validate(); err != nil {
		return a, err
	}
	if _, err := schedule.LoadZone(a.TimeZone); err != nil {
		return a, invalid("TimeZone is not valid: %s.", err)
	}
	if a.Recurrence != "" {
		expression, err := schedule.ParseUnix(a.Recurrence, a.TimeZone)
		if err != nil {
			return a, invalid("Given recurrence string: %s is invalid: %s.", a.Recurrence, err)
		}
		first, ok := expression.Next(now, now)
		if !ok {
			return a, invalid("Given recurrence string: %s never occurs.", a.Recurrence)
		}
		if in.StartTime == nil {
			a.Next = first
			a.Planned = now.UTC()
		}
	}
	switch {
	case in.StartTime == nil && a.Recurrence == "":
		return a, invalid("A scheduled action needs a StartTime, a Recurrence or both.")
	case !a.Next.After(now):
		return a, invalid("Given start time is in the past")
	case a.Next.Year() > 9999 || a.End.Year() > 9999:
		return a, invalid("StartTime and EndTime must be before the year 10000.")
	case in.EndTime != nil && a.End.Before(a.Next):
		return a, invalid("EndTime must not be before the action's first run at %s.", a.Next.Format(time.RFC3339))
	}
	return a, nil
}

func (z sizes) validate() error {
	var given []int32
	for _, size := range []*int32{z.Min, z.Desired, z.Max} {
		if size != nil {
			given = append(given, *size)
		}
	}
	switch {
	case len(given) == 0:
		return invalid("A scheduled action needs at least one of MinSize, MaxSize and DesiredCapacity.")
	case slices.Min(given) < 0:
		return invalid("MinSize, MaxSize and DesiredCapacity cannot be negative.")
	case !slices.IsSorted(given):
		return invalid("MinSize must not exceed MaxSize, and DesiredCapacity must be between them.")
	}
	return nil
}

// DeleteScheduledAction deletes an action.
func (s *Service) DeleteScheduledAction(ctx context.Context, call *aws.Call,
	in *api.DeleteScheduledActionType) (*struct{}, error) {
	return &struct{}{}, s.edit(ctx, call, *in.AutoScalingGroupName, func(p *plan, _ autoscalingapi.Group) error {
		return p.deleteAction(*in.ScheduledActionName)
	})
}

// BatchDeleteActions serves BatchDeleteScheduledAction, which returns the actions that do not exist.
func (s *Service) BatchDeleteActions(ctx context.Context, call *aws.Call,
	in *api.BatchDeleteScheduledActionType) (*api.BatchDeleteScheduledActionAnswer, error) {
	if len(in.ScheduledActionNames) > maxBatch {
		return nil, invalid("A request can have at most %d scheduled actions.", maxBatch)
	}
	var failed failures
	err := s.edit(ctx, call, *in.AutoScalingGroupName, func(p *plan, _ autoscalingapi.Group) error {
		failed = failures{}
		for _, name := range in.ScheduledActionNames {
			failed.add(name, p.deleteAction(name))
		}
		return nil
	})
	return &api.BatchDeleteScheduledActionAnswer{FailedScheduledActions: failed}, err
}

func (p *plan) deleteAction(name string) error {
	i := slices.IndexFunc(p.Actions, func(a action) bool { return a.Name == name })
	if i < 0 {
		return invalid("Scheduled action %s not found", resource.Clip(name))
	}
	p.Actions = slices.Delete(p.Actions, i, i+1)
	return nil
}

// DescribeScheduledActions lists the actions that will still run. StartTime is that of the next run.
func (s *Service) DescribeScheduledActions(ctx context.Context, call *aws.Call,
	in *api.DescribeScheduledActionsType) (*api.ScheduledActionsType, error) {
	list := listing{
		api.OpDescribeScheduledActions, in.AutoScalingGroupName, in.ScheduledActionNames, in.MaxRecords, in.NextToken,
	}
	selected := func(p *plan) (all []api.ScheduledUpdateGroupAction) {
		for _, a := range p.Actions {
			outside := in.StartTime != nil && a.Next.Before(*in.StartTime) ||
				in.EndTime != nil && a.Next.After(*in.EndTime)
			// As in AWS, names take precedence over the time range.
			if list.selects(a.Name, a.ARN) && (len(list.names) > 0 || !outside) {
				all = append(all, a.view(p.Group))
			}
		}
		return all
	}
	all, next, err := page(ctx, s, call, list, selected, func(a api.ScheduledUpdateGroupAction) string {
		return *a.AutoScalingGroupName + ":" + *a.ScheduledActionName
	})
	return &api.ScheduledActionsType{ScheduledUpdateGroupActions: all, NextToken: next}, err
}

func (a action) view(group string) api.ScheduledUpdateGroupAction {
	return api.ScheduledUpdateGroupAction{
		AutoScalingGroupName: &group,
		ScheduledActionName:  &a.Name,
		ScheduledActionARN:   &a.ARN,
		MinSize:              a.Min,
		MaxSize:              a.Max,
		DesiredCapacity:      a.Desired,
		StartTime:            &a.Next,
		Time:                 &a.Next,
		EndTime:              resource.Optional(a.End),
		Recurrence:           resource.Optional(a.Recurrence),
		TimeZone:             resource.Optional(a.TimeZone),
	}
}
