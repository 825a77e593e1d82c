package autoscaling

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/autoscaling"
	"github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/authz"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	keyTargetGroups     = "autoscaling:TargetGroupARNs"
	keyTrafficSources   = "autoscaling:TrafficSourceIdentifiers"
	keyVersionSpecified = "autoscaling:LaunchTemplateVersionSpecified"
)

// groupKeys returns the keys of the one group that an operation's Refs have put into a plan.
func groupKeys(p *aws.Plan) aws.Keys {
	if p.Refs[0].Conditions == nil {
		p.Refs[0].Conditions = aws.Keys{}
	}
	return p.Refs[0].Conditions
}

func passRole(p *aws.Plan, role *string) {
	p.Pass(resource.Value(role), servicePrincipal, groupARN(p.Call.Region, p.Call.Account, "*", p.Refs[0].Name))
}

// newGroupKeys returns the keys for the tags of a new group. As on AWS, they already count as the resource's.
func newGroupKeys(tags []api.Tag) aws.Keys {
	keys := aws.Keys{}
	for _, tag := range tags {
		name, value := resource.Value(tag.Key), resource.Value(tag.Value)
		keys.AddRequestTag(name, value)
		keys.AddTag("aws:ResourceTag/", name, value)
		keys.AddTag("autoscaling:ResourceTag/", name, value)
	}
	return keys
}

func planCreate(p *aws.Plan, in *api.CreateAutoScalingGroupType) error {
	maps.Copy(groupKeys(p), newGroupKeys(in.Tags))
	attached := slices.Concat(in.TargetGroupARNs, identifiers(in.TrafficSources)) // either member attaches them
	p.Keys.Add(keyTargetGroups, attached...)
	p.Keys.Add(keyTrafficSources, attached...)
	for _, hook := range in.LifecycleHookSpecificationList {
		passRole(p, hook.RoleARN)
	}
	return planSettings(p, settingsOf(in))
}

// authorizeTags fails if a policy denies the caller the tags of a new group. It asks for no Allow, because the
// policies in AWS's guide create tagged groups without one.
func (s *Service) authorizeTags(ctx context.Context, call *aws.Call, g *group, tags []api.Tag) error {
	if len(tags) == 0 {
		return nil
	}
	permit, err := s.host.Client(aws.Identity{Service: servicePrincipal, Caller: call}).Permit(ctx)
	if err != nil {
		return err
	}
	need := aws.Permission{Action: "autoscaling:CreateOrUpdateTags", Resource: s.arn(g), Conditions: newGroupKeys(tags)}
	if err := permit(ctx, need, aws.ResourcePolicy{Account: call.Account}); !authz.IsImplicitDenial(err) {
		return err
	}
	return nil
}

func planSettings(p *aws.Plan, in *settings) error {
	p.Keys.AddInt32("autoscaling:MinSize", in.MinSize)
	p.Keys.AddInt32("autoscaling:MaxSize", in.MaxSize)
	p.Keys.Add("autoscaling:VPCZoneIdentifiers", splitList(resource.Value(in.VPCZoneIdentifier))...)
	if resource.Value(in.ServiceLinkedRoleARN) != defaultServiceRole(p.Call.Account) {
		passRole(p, in.ServiceLinkedRoleARN)
	}
	return planLaunches(p, launchConfig{Template: in.LaunchTemplate, Mixed: in.MixedInstancesPolicy})
}

func planRefresh(p *aws.Plan, in *api.StartInstanceRefreshType) error {
	desired := resource.Value(in.DesiredConfiguration)
	return planLaunches(p, launchConfig{Template: desired.LaunchTemplate, Mixed: desired.MixedInstancesPolicy})
}

// planLaunches adds the keys of a configuration. The keys for the image and the template's version have one value, so
// the group is decided once for each combination among the overrides.
func planLaunches(p *aws.Plan, config launchConfig) error {
	if config == (launchConfig{}) {
		return nil
	}
	launches, err := lookupLaunches(p, config)
	if err != nil {
		return err
	}
	if len(launches.Overrides) == 0 {
		launches.Overrides = []api.LaunchTemplateOverrides{{}}
	}
	overrides := launches.Overrides[:min(len(launches.Overrides), maxOverrides)] // the handler rejects more
	common := groupKeys(p)
	for _, override := range overrides {
		common.AddString("autoscaling:InstanceTypes", override.InstanceType)
	}
	var refs []aws.Ref
	seen := map[source]bool{}
	for _, override := range overrides {
		template := cmp.Or(override.LaunchTemplateSpecification, launches.LaunchTemplateSpecification)
		from := launchConfig{Template: template}.source()
		from.Image = resource.Value(override.ImageId)
		if seen[from] {
			continue
		}
		seen[from] = true
		image, err := lookupImage(p, from)
		if err != nil {
			return err
		}
		keys := maps.Clone(common)
		keys.Add("autoscaling:ImageId", image)
		_, err = strconv.Atoi(from.Version)
		keys.Add(keyVersionSpecified, strconv.FormatBool(err == nil))
		ref := p.Refs[0]
		ref.Conditions = keys
		refs = append(refs, ref)
	}
	p.Refs = refs
	p.Keys[keyVersionSpecified] = refs[0].Conditions[keyVersionSpecified] // stored policies test it on iam:PassRole
	return nil
}

// lookupLaunches returns the template and the overrides of a configuration, including those that it inherits from the
// group in resolveConfig.
func lookupLaunches(p *aws.Plan, config launchConfig) (api.LaunchTemplate, error) {
	if config.Mixed == nil {
		return api.LaunchTemplate{LaunchTemplateSpecification: config.Template}, nil
	}
	given := resource.Value(config.Mixed.LaunchTemplate)
	if given.LaunchTemplateSpecification != nil && given.Overrides != nil {
		return given, nil
	}
	query := &api.AutoScalingGroupNamesType{AutoScalingGroupNames: []string{p.Refs[0].Name}}
	out, err := p.Lookup(signingName, api.OpDescribeAutoScalingGroups, query)
	if err != nil {
		return given, err
	}
	for _, g := range out.(*api.AutoScalingGroupsType).AutoScalingGroups {
		old := resource.Value(resource.Value(g.MixedInstancesPolicy).LaunchTemplate)
		given.LaunchTemplateSpecification = cmp.Or(given.LaunchTemplateSpecification, old.LaunchTemplateSpecification)
		if given.Overrides == nil {
			given.Overrides = old.Overrides
		}
	}
	return given, nil
}

// lookupImage returns the image that a source launches. It leaves a missing template for the handler to report.
func lookupImage(p *aws.Plan, from source) (string, error) {
	if from.Image != "" {
		return from.Image, nil
	}
	from.Version = cmp.Or(from.Version, "$Default")
	out, err := p.Lookup(ec2.Service, ec2.OpDescribeLaunchTemplateVersions, templateQuery(from))
	if refusal(err) != nil {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	versions := out.(*ec2.DescribeLaunchTemplateVersionsResult).LaunchTemplateVersions
	if len(versions) == 0 {
		return "", nil
	}
	return resource.Value(resource.Value(versions[0].LaunchTemplateData).ImageId), nil
}

func planDelete(p *aws.Plan, in *api.DeleteAutoScalingGroupType) error {
	p.Keys.Add("autoscaling:ForceDelete", strconv.FormatBool(resource.Value(in.ForceDelete)))
	return nil
}

func planAttachTargetGroups(p *aws.Plan, in *api.AttachLoadBalancerTargetGroupsType) error {
	p.Keys.Add(keyTargetGroups, in.TargetGroupARNs...)
	return nil
}

func planDetachTargetGroups(p *aws.Plan, in *api.DetachLoadBalancerTargetGroupsType) error {
	p.Keys.Add(keyTargetGroups, in.TargetGroupARNs...)
	return nil
}

func planAttachSources(p *aws.Plan, in *api.AttachTrafficSourcesType) error {
	p.Keys.Add(keyTrafficSources, identifiers(in.TrafficSources)...)
	return nil
}

func planDetachSources(p *aws.Plan, in *api.DetachTrafficSourcesType) error {
	p.Keys.Add(keyTrafficSources, identifiers(in.TrafficSources)...)
	return nil
}

func planHook(p *aws.Plan, in *api.PutLifecycleHookType) error {
	passRole(p, in.RoleARN)
	return nil
}

// onTaggedGroups authorizes an operation on each group that its tags name, with only the tags meant for that group.
func onTaggedGroups[In any](op aws.Operation, tags func(In) []api.Tag) aws.Operation {
	op = aws.WithRefs(op, func(_ *aws.Call, in In) []aws.Ref { return tagRefs(tags(in)) })
	return aws.WithPlan(op, func(p *aws.Plan, _ In) error {
		p.OwnRequestTags = true
		if len(p.Refs) == 0 {
			p.On(aws.AnyResource, nil)
		}
		return nil
	})
}

func tagRefs(tags []api.Tag) []aws.Ref {
	var refs []aws.Ref
	names := taggedGroups(tags)
	for _, name := range names[:min(len(names), maxTaggedGroups)] { // the handler rejects a request with more
		keys := aws.Keys{}
		for _, tag := range tags {
			if resource.Value(tag.ResourceId) == name {
				keys.AddRequestTag(resource.Value(tag.Key), resource.Value(tag.Value))
			}
		}
		ref := groupRef(name)
		ref.Conditions = keys
		refs = append(refs, ref)
	}
	return refs
}
