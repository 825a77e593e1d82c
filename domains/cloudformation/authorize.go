package cloudformation

import (
	"context"
	"errors"
	"slices"

	"github.com/mulgadc/spinifex/domains/cloudformation/store"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudformation"
	"github.com/mulgadc/spinifex/foundation/aws/authz"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const keyPolicyURL = "cloudformation:StackPolicyUrl"

// planUpdate keeps a caller who may only update a stack from lifting its stack policy.
func planUpdate(p *aws.Plan, in *api.UpdateStackInput) error {
	if len(p.Refs) == 0 {
		p.On(aws.AnyResource, nil)
		return nil
	}
	// The key has one value, so each policy is decided separately. One that is given as a body has no URL.
	var urls []*string
	if in.StackPolicyBody != nil || in.StackPolicyURL != nil {
		urls = append(urls, in.StackPolicyURL)
	}
	if in.StackPolicyDuringUpdateBody != nil || in.StackPolicyDuringUpdateURL != nil {
		urls = append(urls, in.StackPolicyDuringUpdateURL)
	}
	if len(urls) == 0 {
		return nil
	}
	stack := p.Refs[0]
	for _, role := range p.Passes { // stored policies test the key on iam:PassRole
		if url := p.Keys[keyPolicyURL]; url != nil {
			p.KeysByARN = map[string]map[string][]string{role.ARN: {keyPolicyURL: url}}
		}
	}
	delete(p.Keys, keyPolicyURL)
	p.Refs = nil
	for _, url := range urls {
		keys := aws.Keys{}
		keys.AddString(keyPolicyURL, url)
		stack.Conditions = keys
		set := stack
		set.Pin = nil
		set.Action = api.Service + ":" + api.OpSetStackPolicy
		p.Refs = append(p.Refs, stack, set)
	}
	return nil
}

// planEvents also authorizes DescribeEvents on the change set that it names.
func planEvents(p *aws.Plan, in *api.DescribeEventsInput) error {
	if len(p.Refs) == 0 {
		p.On(aws.AnyResource, nil)
		return nil
	}
	if in.ChangeSetName == nil {
		return nil
	}
	query := &api.DescribeChangeSetInput{StackName: &p.Refs[0].Name, ChangeSetName: in.ChangeSetName}
	out, err := p.Lookup(api.Service, api.OpDescribeChangeSet, query)
	if refused, ok := errors.AsType[*aws.Error](err); ok &&
		(refused.Code == codeValidation || refused.Code == api.CodeChangeSetNotFoundException) {
		return nil // the handler reports it
	}
	if err != nil {
		return err
	}
	set := out.(*api.DescribeChangeSetOutput)
	p.On(*set.ChangeSetId, resourceTagKeys(resource.TagsFrom(set.Tags)))
	return nil
}

func resourceTagKeys(tags []resource.Tag) aws.Keys {
	keys := aws.Keys{}
	for _, tag := range tags {
		keys.AddTag("aws:ResourceTag/", tag.Key, tag.Value)
	}
	return keys
}

// authorizeTags fails if a policy denies the caller the change from a stack's deployed tags to the given ones. It asks
// for no Allow, because the CDK's deployment role tags stacks without one.
func (s *Service) authorizeTags(
	ctx context.Context, call *aws.Call, operation string, stack *store.Stack, tags []resource.Tag,
) error {
	needs := taggingNeeds(operation, stack, tags)
	if len(needs) == 0 {
		return nil
	}
	permit, err := s.host.Client(callerIdentity(call)).Permit(ctx)
	if err != nil {
		return err
	}
	for _, need := range needs {
		err := permit(ctx, need, aws.ResourcePolicy{Account: call.Account})
		if err != nil && !authz.IsImplicitDenial(err) {
			return err
		}
	}
	return nil
}

func taggingNeeds(operation string, stack *store.Stack, tags []resource.Tag) (needs []aws.Permission) {
	need := func(action string, keys aws.Keys) {
		if len(keys) > 0 {
			keys.Add("cloudformation:CreateAction", operation)
			needs = append(needs, aws.Permission{Action: action, Resource: stack.ARN, Conditions: keys})
		}
	}
	added := aws.Keys{}
	for _, tag := range tags {
		if !slices.Contains(stack.Current.Tags, tag) {
			added.AddRequestTag(tag.Key, tag.Value)
		}
	}
	need("cloudformation:TagResource", added)
	removed := aws.Keys{}
	kept := resource.TagMap(tags)
	for _, tag := range stack.Current.Tags {
		if _, found := kept[tag.Key]; !found {
			removed.Add("aws:TagKeys", tag.Key)
		}
	}
	need("cloudformation:UntagResource", removed)
	return needs
}
