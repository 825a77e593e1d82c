package ec2

import (
	"context"
	"strings"

	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/domains/tagging/taggingapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// Taggable returns the resource types for the Tagging API. With a nil Service it returns only the metadata.
func Taggable(s *Service) []taggingapi.Kind {
	var out []taggingapi.Kind
	for _, r := range core.Kinds() {
		out = append(out, taggingapi.Kind{
			Type:  "ec2:" + r.Type,
			Tag:   "ec2:" + api.OpCreateTags,
			Untag: "ec2:" + api.OpDeleteTags,
			List: func(ctx context.Context, account string) ([]taggingapi.Resource, error) {
				snapshot, err := s.store.ReadAccount(ctx, &aws.Call{Account: account})
				if err != nil {
					return nil, err
				}
				var out []taggingapi.Resource
				eachTagged(snapshot, func(id, typ string, tags []resource.Tag) {
					if typ == r.Type {
						one := taggingapi.Resource{ARN: s.region.ARN(account, typ, id), Tags: map[string]string{}}
						for _, t := range tags {
							one.Tags[t.Key] = t.Value
						}
						out = append(out, one)
					}
				})
				return out, nil
			},
			Change: func(
				ctx context.Context, call *aws.Call, arn string, add map[string]string, remove []string) error {
				var added []resource.Tag
				for key, value := range add {
					added = append(added, resource.Tag{Key: key, Value: value})
				}
				id := arn[strings.LastIndexByte(arn, '/')+1:]
				if of, _ := core.Kinds().OfID(id); of.Type != r.Type || arn != s.region.ARN(call.Account, r.Type, id) {
					return aws.Errorf(r.NotFound, "The %s '%s' does not exist", r.Noun, resource.Clip(arn))
				}
				_, err := s.retag(ctx, call, []string{id}, func(tags []resource.Tag) ([]resource.Tag, error) {
					return core.TagRules().Add(core.TagRules().Remove(tags, remove), added)
				})
				return err
			},
		})
	}
	return out
}
