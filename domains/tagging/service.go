package tagging

import (
	"github.com/mulgadc/spinifex/domains/tagging/taggingapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/resourcegroupstaggingapi"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// Deps are what a Service needs.
type Deps struct {
	// Kinds are those of all domains.
	Kinds []taggingapi.Kind
	// Sealer makes the pagination tokens; every process of the cloud has the same key.
	Sealer resource.Sealer
}

// Service carries out the operations. It is safe for concurrent use.
type Service struct{ deps Deps }

// New makes a Service.
func New(deps Deps) *Service { return &Service{deps} }

func (s *Service) operations() []aws.Operation {
	const (
		reads  = false
		writes = true
	)
	svc := "tagging"
	return []aws.Operation{
		aws.NewOperation(svc, api.OpGetResources, reads, nil, s.GetResources),
		aws.NewOperation(svc, api.OpGetTagKeys, reads, nil, s.GetTagKeys),
		aws.NewOperation(svc, api.OpGetTagValues, reads, nil, s.GetTagValues),
		aws.WithPlan(aws.NewOperation(svc, api.OpTagResources, writes, nil, s.TagResources),
			func(p *aws.Plan, in *api.TagResourcesInput) error {
				return s.planChange(p, in.ResourceARNList, func(k taggingapi.Kind) string { return k.Tag })
			}),
		aws.WithPlan(aws.NewOperation(svc, api.OpUntagResources, writes, nil, s.UntagResources),
			func(p *aws.Plan, in *api.UntagResourcesInput) error {
				return s.planChange(p, in.ResourceARNList, func(k taggingapi.Kind) string { return k.Untag })
			}),
	}
}

// planChange authorizes a change of tags.
func (s *Service) planChange(p *aws.Plan, arns []string, action func(taggingapi.Kind) string) error {
	p.On(aws.AnyResource, nil)
	p.Needs = needed(s.deps.Kinds, arns, action)
	return nil
}

// needed are the services' own permissions for changing the tags of resources. What is of no kind is refused by
// the handler.
func needed(kinds []taggingapi.Kind, arns []string, action func(taggingapi.Kind) string) []aws.Permission {
	var out []aws.Permission
	for _, text := range arns {
		if k, ok := kindOf(kinds, text); ok {
			out = append(out, aws.Permission{Action: action(k), Resource: text})
		}
	}
	return out
}

func kindOf(kinds []taggingapi.Kind, arn string) (taggingapi.Kind, bool) {
	a, err := aws.ParseARN(arn)
	if err != nil {
		return taggingapi.Kind{}, false
	}
	for _, k := range kinds {
		if k.Has(a) {
			return k, true
		}
	}
	return taggingapi.Kind{}, false
}
