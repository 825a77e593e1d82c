package ochre

import (
	"context"

	"github.com/mulgadc/spinifex/domains/ochre/engine"
	"github.com/mulgadc/spinifex/domains/tagging/taggingapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/bedrock"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const maxTags = 50

var taggable = []string{kindGuardrail, kindProfile, kindThroughput}

func tagRules() resource.TagRules {
	return resource.TagRules{Most: maxTags, Refuse: func(fault resource.TagFault, key string) *aws.Error {
		if fault == resource.TagsTooMany {
			return aws.Errorf(api.CodeTooManyTagsException, "A resource can have at most %d tags.", maxTags)
		}
		return engine.Invalid("%s: '%s'", fault, key)
	}}
}

func findTagged(account *records.Snapshot, call *aws.Call, arn string) (resource.Record, error) {
	for _, kind := range taggable {
		if r, ok := account.Get(kind, idOf(call, kind, arn)).(resource.Record); ok && r.Meta().ID != arn {
			return r, nil
		}
	}
	return nil, notFound("resource", arn)
}

func changeTags(tx *records.Tx, call *aws.Call, arn string, add []resource.Tag, remove []string) error {
	found, err := findTagged(tx.Snapshot(call.Account), call, arn)
	if err != nil {
		return err
	}
	r := tx.Edit(call.Account, found.Kind(), found.Meta().ID).(resource.Record)
	r.Meta().Tags, err = tagRules().Add(tagRules().Remove(r.Meta().Tags, remove), add)
	tx.Put(r)
	return err
}

func tagResource(tx *records.Tx, call *aws.Call, in *api.TagResourceRequest) (*api.TagResourceResponse, error) {
	return &api.TagResourceResponse{}, changeTags(tx, call, *in.ResourceARN, resource.TagsFrom(in.Tags), nil)
}

func untagResource(tx *records.Tx, call *aws.Call, in *api.UntagResourceRequest) (*api.UntagResourceResponse, error) {
	return &api.UntagResourceResponse{}, changeTags(tx, call, *in.ResourceARN, nil, in.TagKeys)
}

func listTags(account *records.Snapshot, call *aws.Call, in *api.ListTagsForResourceRequest) (*api.ListTagsForResourceResponse, error) {
	r, err := findTagged(account, call, *in.ResourceARN)
	if err != nil {
		return nil, err
	}
	return &api.ListTagsForResourceResponse{Tags: append([]api.Tag{}, resource.TagsAs[api.Tag](r.Meta().Tags)...)}, nil
}

func (s *Service) tagKind(kind string) taggingapi.Kind {
	return taggingapi.Kind{
		Type: "bedrock:" + kind, Tag: "bedrock:TagResource", Untag: "bedrock:UntagResource",
		List: func(ctx context.Context, account string) (out []taggingapi.Resource, _ error) {
			now, err := s.records.Read(ctx, account)
			if err != nil {
				return nil, resource.StoreError(api.Service, err)
			}
			owner := &aws.Call{Account: account, Region: s.deps.Host.Region}
			for id, r := range now.All(kind) {
				tags := resource.TagMap(r.(resource.Record).Meta().Tags)
				out = append(out, taggingapi.Resource{ARN: arnOf(owner, kind, id), Tags: tags})
			}
			return out, nil
		},
		Change: func(ctx context.Context, call *aws.Call, arn string, add map[string]string, remove []string) error {
			_, err := records.Change(ctx, s.records, func(tx *records.Tx) (any, error) {
				return nil, changeTags(tx, call, arn, resource.TagList(add), remove)
			}, call.Account)
			return resource.StoreError(api.Service, err)
		},
	}
}
