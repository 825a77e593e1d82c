package cloudtrail

import (
	"context"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudtrail"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	reads  = false
	writes = true
)

func (s *Service) operations() []aws.Operation {
	return append(Operations(s),
		aws.WithPlan(operation(api.OpCreateTrail, writes, s.CreateTrail), planCreate),
		onTrail("Name", operation(api.OpUpdateTrail, writes, s.UpdateTrail)),
		onTrail("Name", operation(api.OpDeleteTrail, writes, s.DeleteTrail)),
		onTrail("Name", operation(api.OpGetTrail, reads, s.GetTrail)),
		onAccount(operation(api.OpDescribeTrails, reads, s.DescribeTrails)),
		onAccount(operation(api.OpListTrails, reads, s.ListTrails)),
		onTrail("Name", operation(api.OpStartLogging, writes, s.StartLogging)),
		onTrail("Name", operation(api.OpStopLogging, writes, s.StopLogging)),
		onTrail("Name", operation(api.OpGetTrailStatus, reads, s.GetTrailStatus)),
		onTrail("TrailName", operation(api.OpPutEventSelectors, writes, s.PutEventSelectors)),
		onTrail("TrailName", operation(api.OpGetEventSelectors, reads, s.GetEventSelectors)),
		onTrail("TrailName", operation(api.OpGetInsightSelectors, reads, s.GetInsightSelectors)),
		aws.WithPlan(operation(api.OpAddTags, writes, s.AddTags), planAddTags),
		aws.WithPlan(operation(api.OpRemoveTags, writes, s.RemoveTags), planRemoveTags),
		aws.WithPlan(operation(api.OpListTags, reads, s.ListTags), planListTags),
		onAccount(operation(api.OpListPublicKeys, reads, s.ListPublicKeys)),
	)
}

func operation[In, Out any](
	name string, mutating bool, handler func(context.Context, *aws.Call, In) (Out, error),
) aws.Operation {
	return aws.NewOperation(api.Service, name, mutating, nil, handler)
}

func onAccount(op aws.Operation) aws.Operation {
	return aws.WithPlan(op, func(p *aws.Plan, _ any) error {
		p.On(aws.AnyResource, nil)
		return nil
	})
}

// onTrail authorizes an operation on the trail that a member of its input names, and on the role that it passes.
func onTrail(member string, op aws.Operation) aws.Operation {
	return aws.WithPlan(op, func(p *aws.Plan, in any) error {
		arn := planTrail(p, resource.Member(in, member))
		p.Pass(resource.Member(in, "CloudWatchLogsRoleArn"), servicePrincipal, arn)
		return nil
	})
}

func planTrail(p *aws.Plan, name string) string {
	arn := trailARN(p.Call.Region, p.Call.Account, name)
	p.On(arn, nil)
	return arn
}

func planTags(p *aws.Plan, tags []api.Tag) {
	p.OwnRequestTags = true
	for _, tag := range tags {
		p.Keys.AddRequestTag(*tag.Key, resource.Value(tag.Value))
	}
}

func planCreate(p *aws.Plan, in *api.CreateTrailRequest) error {
	arn := planTrail(p, *in.Name)
	p.Pass(resource.Value(in.CloudWatchLogsRoleArn), servicePrincipal, arn)
	planTags(p, in.TagsList)
	if len(in.TagsList) > 0 {
		p.Need(api.Service+":"+api.OpAddTags, arn, nil)
	}
	return nil
}

func planAddTags(p *aws.Plan, in *api.AddTagsRequest) error {
	planTrail(p, *in.ResourceId)
	planTags(p, in.TagsList)
	return nil
}

func planRemoveTags(p *aws.Plan, in *api.RemoveTagsRequest) error {
	planTrail(p, *in.ResourceId)
	p.OwnRequestTags = true
	p.Keys.Add("aws:TagKeys", tagKeys(in.TagsList)...)
	return nil
}

func planListTags(p *aws.Plan, in *api.ListTagsRequest) error {
	const most = 20
	if len(in.ResourceIdList) == 0 || len(in.ResourceIdList) > most {
		return aws.Errorf(api.CodeCloudTrailARNInvalidException, "ResourceIdList must have 1 to %d ARNs.", most)
	}
	for _, arn := range in.ResourceIdList {
		planTrail(p, arn)
	}
	return nil
}
