package scheduler

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/scheduler"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const defaultPageSize = 100

func (s *Service) groupSummary(g *group) api.ScheduleGroupSummary {
	state := "ACTIVE"
	if g.Deleting {
		state = "DELETING"
	}
	return api.ScheduleGroupSummary{
		Arn:                  new(groupARN(s.host.Region, g.Account, g.Name)),
		Name:                 new(g.Name),
		State:                &state,
		CreationDate:         new(g.Created),
		LastModificationDate: new(g.Created),
	}
}

// CreateScheduleGroup creates an empty group.
func (s *Service) CreateScheduleGroup(
	ctx context.Context, call *aws.Call, in *api.CreateScheduleGroupInput,
) (*api.CreateScheduleGroupOutput, error) {
	tags, err := s.groups().Tags.Add(nil, resource.TagsFrom(in.Tags))
	if err != nil {
		return nil, err
	}
	g := &group{Head: resource.NewHead(call, "", tags), Name: *in.Name}
	g.ID = resource.NameID(g.Name)
	if err := g.SetRequest(in.ClientToken, in); err != nil {
		return nil, err
	}
	err = s.change(ctx, call, func(tx *records.Tx, snap *records.Snapshot) error {
		existing, err := findGroup(snap, g.Name)
		if err != nil {
			tx.Put(g)
		} else if existing.Deleting || !g.Repeats(&existing.Head) {
			return conflict("Schedule group %s already exists.", g.Name)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return &api.CreateScheduleGroupOutput{ScheduleGroupArn: s.groupSummary(g).Arn}, nil
}

// GetScheduleGroup describes a group.
func (s *Service) GetScheduleGroup(
	ctx context.Context, call *aws.Call, in *api.GetScheduleGroupInput,
) (*api.GetScheduleGroupOutput, error) {
	snap, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	g, err := findGroup(snap, *in.Name)
	if err != nil {
		return nil, err
	}
	return new(api.GetScheduleGroupOutput(s.groupSummary(g))), nil
}

// ListScheduleGroups lists groups by name.
func (s *Service) ListScheduleGroups(
	ctx context.Context, call *aws.Call, in *api.ListScheduleGroupsInput,
) (*api.ListScheduleGroupsOutput, error) {
	snap, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	all := []api.ScheduleGroupSummary{}
	add := func(g *group) {
		if strings.HasPrefix(g.Name, resource.Value(in.NamePrefix)) {
			all = append(all, s.groupSummary(g))
		}
	}
	builtIn, _ := findGroup(snap, defaultGroup) // it always exists
	add(builtIn)
	for g := range records.Each[group](snap) {
		if g.Name != defaultGroup {
			add(g)
		}
	}
	request := pageRequest(call, api.OpListScheduleGroups, in.NamePrefix, in.NextToken, in.MaxResults)
	name := func(g api.ScheduleGroupSummary) string { return *g.Name }
	page, next, err := resource.Page(s.host.Sealer, request, all, name)
	return &api.ListScheduleGroupsOutput{ScheduleGroups: page, NextToken: next}, err
}

func pageRequest(call *aws.Call, operation string, filters any, token *string, size *int32) resource.PageRequest {
	return resource.PageRequest{
		Call:      call,
		Operation: signingName + " " + operation,
		Filters:   filters,
		Token:     token,
		Size:      int(cmp.Or(resource.Value(size), defaultPageSize)),
		Code:      api.CodeValidationException,
	}
}

// DeleteScheduleGroup deletes a group and its schedules. The firing loop finishes the deletion of a large group.
func (s *Service) DeleteScheduleGroup(
	ctx context.Context, call *aws.Call, in *api.DeleteScheduleGroupInput,
) (*api.DeleteScheduleGroupOutput, error) {
	if *in.Name == defaultGroup {
		return nil, invalid("The default schedule group cannot be deleted.")
	}
	return &api.DeleteScheduleGroupOutput{}, s.change(ctx, call, func(tx *records.Tx, snap *records.Snapshot) error {
		g, err := findGroup(snap, *in.Name)
		if err != nil {
			return err
		}
		if !emptyGroup(tx, g) {
			deleting := *g
			deleting.Deleting = true
			tx.Put(&deleting)
		}
		return nil
	})
}

// storeDefaultGroup stores the record of the default group if this is its first use.
func storeDefaultGroup(tx *records.Tx, snap *records.Snapshot) {
	if records.Find[group](snap, resource.NameID(defaultGroup)) == nil {
		g, _ := findGroup(snap, defaultGroup) // it always exists
		g.Created = time.Now().UTC()
		tx.Put(g)
	}
}

func (s *Service) isDefaultGroup(call *aws.Call, arn string) bool {
	return arn == groupARN(s.host.Region, call.Account, defaultGroup)
}

func (s *Service) changeTags(ctx context.Context, call *aws.Call, arn string, add []api.Tag, remove []string) error {
	if s.isDefaultGroup(call, arn) {
		err := s.change(ctx, call, func(tx *records.Tx, snap *records.Snapshot) error {
			storeDefaultGroup(tx, snap)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return s.groups().ChangeTags(ctx, call, arn, resource.TagsFrom(add), remove)
}

// TagResource adds tags to a group.
func (s *Service) TagResource(
	ctx context.Context, call *aws.Call, in *api.TagResourceInput,
) (*api.TagResourceOutput, error) {
	return &api.TagResourceOutput{}, s.changeTags(ctx, call, *in.ResourceArn, in.Tags, nil)
}

// UntagResource removes tags from a group.
func (s *Service) UntagResource(
	ctx context.Context, call *aws.Call, in *api.UntagResourceInput,
) (*api.UntagResourceOutput, error) {
	return &api.UntagResourceOutput{}, s.changeTags(ctx, call, *in.ResourceArn, nil, in.TagKeys)
}

// ListTagsForResource returns the tags of a group.
func (s *Service) ListTagsForResource(
	ctx context.Context, call *aws.Call, in *api.ListTagsForResourceInput,
) (*api.ListTagsForResourceOutput, error) {
	snap, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	g, err := findGroup(snap, strings.TrimPrefix(*in.ResourceArn, groupARN(s.host.Region, call.Account, "")))
	if err != nil {
		return nil, err
	}
	return &api.ListTagsForResourceOutput{Tags: resource.TagsAs[api.Tag](g.Tags)}, nil
}
