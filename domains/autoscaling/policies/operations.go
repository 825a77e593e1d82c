package policies

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/autoscaling/autoscalingapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/autoscaling"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	reads  = false
	writes = true

	codeValidation = "ValidationError"

	defaultPage = 50
	maxPage     = 100
	maxNames    = 50
)

func (s *Service) operations() []aws.Operation {
	const service = api.Service
	return []aws.Operation{
		onGroup(aws.NewOperation(service, api.OpPutScalingPolicy, writes, nil, s.PutScalingPolicy)),
		onGroup(aws.NewOperation(service, api.OpDeletePolicy, writes, nil, s.DeletePolicy)),
		onGroup(aws.NewOperation(service, api.OpExecutePolicy, writes, nil, s.ExecutePolicy)),
		aws.NewOperation(service, api.OpDescribePolicies, reads, nil, s.DescribePolicies),
		aws.NewOperation(service, api.OpDescribeAdjustmentTypes, reads, nil, s.DescribeAdjustmentTypes),
		onGroup(aws.NewOperation(service, api.OpPutScheduledUpdateGroupAction, writes, nil, s.PutScheduledAction)),
		onGroup(aws.NewOperation(service, api.OpBatchPutScheduledUpdateGroupAction, writes, nil, s.BatchPutActions)),
		onGroup(aws.NewOperation(service, api.OpDeleteScheduledAction, writes, nil, s.DeleteScheduledAction)),
		onGroup(aws.NewOperation(service, api.OpBatchDeleteScheduledAction, writes, nil, s.BatchDeleteActions)),
		aws.NewOperation(service, api.OpDescribeScheduledActions, reads, nil, s.DescribeScheduledActions),
	}
}

// onGroup authorizes an operation on the group that its input names, with that group's tags.
func onGroup(op aws.Operation) aws.Operation {
	op.Refs = func(_ *aws.Call, in any) []aws.Ref {
		ref := aws.Ref{Type: "autoScalingGroup", Name: groupName(in), Optional: true}
		if scheduled, ok := in.(*api.PutScheduledUpdateGroupActionType); ok {
			ref.Conditions = sizeConditions(scheduled)
		}
		return []aws.Ref{ref}
	}
	return op
}

// groupName returns the group that an input names, directly or in the ARN of a policy.
func groupName(in any) string {
	return cmp.Or(resource.Member(in, "AutoScalingGroupName"), groupOfPolicy(resource.Member(in, "PolicyName")))
}

// groupOfPolicy returns the group's name in a policy's ARN, and "" for any other text.
func groupOfPolicy(arn string) string {
	_, rest, _ := strings.Cut(arn, ":autoScalingGroupName/")
	name, _, _ := strings.Cut(rest, ":policyName/")
	return name
}

func invalid(format string, args ...any) error { return aws.Errorf(codeValidation, format, args...) }

// group returns a group of the caller.
func (s *Service) group(ctx context.Context, call *aws.Call, name string) (autoscalingapi.Group, error) {
	if name == "" {
		return autoscalingapi.Group{}, invalid("Specify AutoScalingGroupName, or the ARN of the policy as PolicyName.")
	}
	group, err := s.deps.Groups.Get(ctx, call.Account, name)
	if errors.Is(err, autoscalingapi.ErrNoGroup) {
		return group, invalid("Group %s not found", resource.Clip(name))
	}
	return group, resource.StoreError(api.Service, err)
}

// edit changes the plan of a group of the caller. change may run more than once.
func (s *Service) edit(ctx context.Context, call *aws.Call, name string,
	change func(*plan, autoscalingapi.Group) error) error {
	if !s.host.FormatEnabled(formats.ScalingGroups) {
		return invalid(formats.NotEnabled, "EC2 Auto Scaling")
	}
	group, err := s.group(ctx, call, name)
	if err != nil {
		return err
	}
	_, err = records.Change(ctx, s.records, func(tx *records.Tx) (any, error) {
		if err := tx.Snapshot(call.Account).Fault(); err != nil {
			return nil, err
		}
		p := records.Edit[plan](tx, call.Account, planID(group.Name))
		if p == nil || p.GroupID != group.ID {
			p = &plan{Head: resource.NewHead(call, "", nil), Group: group.Name, GroupID: group.ID}
			p.Desired = group.Desired
			p.ID = planID(group.Name)
		}
		if err := change(p, group); err != nil {
			return nil, err
		}
		p.Failure = ""
		encoded, err := json.Marshal(p)
		if err != nil {
			return nil, err
		}
		if len(encoded) > maxPlanBytes && len(encoded) > storedSize(tx.Snapshot(call.Account), p.ID) {
			return nil, aws.Errorf(api.CodeLimitExceededFault,
				"The policies and scheduled actions of a group can have at most %d KiB.", maxPlanBytes>>10)
		}
		tx.Put(p)
		return nil, nil
	}, call.Account)
	return resource.StoreError(api.Service, err)
}

// storedSize returns the size of a plan before a change, so that one which is over the limit can still shrink.
func storedSize(snap *records.Snapshot, id string) int {
	encoded, _ := json.Marshal(records.Find[plan](snap, id)) // it was decoded from JSON
	return len(encoded)
}

// plans returns the plan of one group of the caller, or all plans in the order of listings. The latter can belong to
// deleted groups. They must not be modified.
func (s *Service) plans(ctx context.Context, call *aws.Call, name *string) ([]*plan, error) {
	snap, err := s.records.Read(ctx, call.Account)
	if err == nil {
		err = snap.Fault()
	}
	if err != nil {
		return nil, resource.StoreError(api.Service, err)
	}
	if name != nil {
		group, err := s.group(ctx, call, *name)
		p := records.Find[plan](snap, planID(group.Name))
		if err != nil || p == nil || p.GroupID != group.ID {
			return nil, err
		}
		return []*plan{p}, nil
	}
	return slices.SortedFunc(records.Each[plan](snap), func(a, b *plan) int {
		return cmp.Compare(a.Group+":", b.Group+":")
	}), nil
}

// listing is what the two Describe operations have in common.
type listing struct {
	operation string
	group     *string
	names     []string
	size      *int32
	token     *string
}

// selects reports whether the listing asks for an item with this name and ARN.
func (l listing) selects(name, arn string) bool {
	return len(l.names) == 0 || slices.Contains(l.names, name) || slices.Contains(l.names, arn)
}

// page returns a page of the items that selected finds in the plans. It reads only the groups that the page needs. A
// key is the group's name, a colon and the item's name.
func page[T any](ctx context.Context, s *Service, call *aws.Call, l listing, selected func(*plan) []T,
	key func(T) string) ([]T, *string, error) {
	plans, err := s.plans(ctx, call, l.group)
	if err != nil {
		return nil, nil, err
	}
	size := *cmp.Or(l.size, new(int32(defaultPage)))
	switch {
	case size < 1 || size > maxPage:
		return nil, nil, invalid("MaxRecords must be between 1 and %d.", maxPage)
	case len(l.names) > maxNames:
		return nil, nil, invalid("A request can have at most %d names.", maxNames)
	}
	request := resource.PageRequest{
		Call:      call,
		Operation: api.Service + " " + l.operation,
		Filters:   []any{l.group, l.names},
		Token:     l.token,
		Size:      int(size),
		Code:      api.CodeInvalidNextToken,
	}
	var after string
	if resource.Value(l.token) != "" {
		if after, err = request.After(s.host.Sealer); err != nil {
			return nil, nil, err
		}
	}
	var items []T
	for _, p := range plans {
		if len(items) > request.Size {
			break
		}
		found := slices.DeleteFunc(selected(p), func(item T) bool { return key(item) <= after })
		if len(found) > 0 && l.group == nil {
			_, err := s.groupOf(ctx, p)
			if errors.Is(err, autoscalingapi.ErrNoGroup) {
				continue
			}
			if err != nil {
				return nil, nil, resource.StoreError(api.Service, err)
			}
		}
		items = append(items, found...)
	}
	items, next, err := resource.Page(s.host.Sealer, request, items, key)
	return append([]T{}, items...), next, err
}
