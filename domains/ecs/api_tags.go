package ecs

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/tagging/taggingapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ecs"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// tagged is a record that has tags. Its kind is the resource type of its ARN.
type tagged interface {
	resource.Record
	arn() string
}

func tagRules() resource.TagRules {
	return resource.TagRules{Most: 50, Refuse: func(fault resource.TagFault, key string) *aws.Error {
		return aws.Errorf(api.CodeInvalidParameterException, "%s", strings.TrimSuffix(string(fault)+": "+key, ": "))
	}}
}

func newTags(given []api.Tag) ([]resource.Tag, error) {
	return tagRules().Add(nil, resource.TagsFrom(given))
}

func includedTags(tags []resource.Tag, include []string) []api.Tag {
	if !slices.Contains(include, "TAGS") {
		tags = nil
	}
	return resource.TagsAs[api.Tag](tags)
}

func findTagged(now *records.Snapshot, call *aws.Call, arn string) (tagged, error) {
	kind, name, _ := strings.Cut(strings.TrimPrefix(arn, arnOf(call)), "/")
	if kind == kindTask {
		name = path.Base(name)
	}
	r, ok := now.Get(kind, strings.NewReplacer("/", ".", ":", ".").Replace(name)).(tagged)
	if !ok || r.arn() != arn {
		return nil, invalid("The specified resource could not be found. Specify the full ARN of a cluster, service, " +
			"task, task set or task definition.")
	}
	return r, nil
}

func checkTaggable(r tagged) error {
	switch r := r.(type) {
	case *cluster:
		if !r.Deleted.IsZero() {
			return invalid("The specified cluster is inactive. Specify an active cluster and try again.")
		}
	case *service:
		if r.Status == inactive {
			return invalid("The specified service is inactive. Specify an active service and try again.")
		}
	case *taskSet:
		return r.checkActive()
	case *task:
		if r.Phase == stopped {
			return invalid("The specified task is stopped. Specify a running task and try again.")
		}
	}
	return nil
}

func (s *Service) retag(ctx context.Context, call *aws.Call, arn string, add []resource.Tag, remove []string) error {
	if slices.ContainsFunc(remove, func(key string) bool { return strings.HasPrefix(key, "aws:") }) {
		return invalid("%s", resource.TagReserved)
	}
	_, err := change(ctx, s, call, func(tx *records.Tx, now *records.Snapshot) (tagged, error) {
		r, err := findTagged(now, call, arn)
		if err := cmp.Or(err, checkTaggable(r)); err != nil {
			return nil, err
		}
		r = tx.Edit(call.Account, r.Kind(), r.Meta().ID).(tagged)
		r.Meta().Tags, err = tagRules().Add(tagRules().Remove(r.Meta().Tags, remove), add)
		if len(add) > 0 {
			err = cmp.Or(err, checkRoom(now))
		}
		tx.Put(r)
		return r, err
	})
	return err
}

// TagResource adds or replaces tags.
func (s *Service) TagResource(ctx context.Context, call *aws.Call,
	in *api.TagResourceRequest) (*api.TagResourceResponse, error) {
	return &api.TagResourceResponse{}, s.retag(ctx, call, *in.ResourceArn, resource.TagsFrom(in.Tags), nil)
}

// UntagResource removes tags.
func (s *Service) UntagResource(ctx context.Context, call *aws.Call,
	in *api.UntagResourceRequest) (*api.UntagResourceResponse, error) {
	return &api.UntagResourceResponse{}, s.retag(ctx, call, *in.ResourceArn, nil, in.TagKeys)
}

// ListTagsForResource returns a resource's tags.
func (s *Service) ListTagsForResource(ctx context.Context, call *aws.Call,
	in *api.ListTagsForResourceRequest) (*api.ListTagsForResourceResponse, error) {
	now, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	r, err := findTagged(now, call, *in.ResourceArn)
	if err != nil {
		return nil, err
	}
	return &api.ListTagsForResourceResponse{Tags: resource.TagsAs[api.Tag](r.Meta().Tags)}, nil
}

func (s *Service) taggable() (all []taggingapi.Kind) {
	for _, kind := range []string{kindCluster, kindDefinition, kindService, kindTask, kindTaskSet} {
		all = append(all, taggingapi.Kind{
			Type: "ecs:" + kind, Tag: "ecs:TagResource", Untag: "ecs:UntagResource",
			List: func(ctx context.Context, account string) ([]taggingapi.Resource, error) {
				return s.listTagged(ctx, account, kind)
			},
			Change: func(ctx context.Context, call *aws.Call, arn string, add map[string]string, remove []string) error {
				return s.retag(ctx, call, arn, resource.TagList(add), remove)
			},
		})
	}
	return all
}

func (s *Service) listTagged(ctx context.Context, account, kind string) (all []taggingapi.Resource, err error) {
	now, err := s.read(ctx, &aws.Call{Account: account})
	if err != nil {
		return nil, err
	}
	for _, record := range now.All(kind) {
		if r := record.(tagged); len(r.Meta().Tags) > 0 {
			all = append(all, taggingapi.Resource{ARN: r.arn(), Tags: resource.TagMap(r.Meta().Tags)})
		}
	}
	return all, nil
}

// TaskTags returns the tags of a task for its metadata endpoint, only to the node that runs the task.
func (s *Service) TaskTags(ctx context.Context, node, account, id string) (map[string]string, error) {
	m, err := s.deps.Machines.Get(ctx, account, id)
	if err != nil {
		return nil, fmt.Errorf("tags of task %.64s: %w", id, err)
	}
	now, err := s.records.Read(ctx, account)
	if err != nil {
		return nil, fmt.Errorf("tags of task %s: %w", id, err)
	}
	t := records.Find[task](now, id)
	if t == nil || m.Node != node {
		return nil, fmt.Errorf("tags of task %s: task is not running on node %s", id, node)
	}
	tags := map[string]string{}
	for _, tag := range t.Tags {
		tags[tag.Key] = tag.Value
	}
	return tags, nil
}
