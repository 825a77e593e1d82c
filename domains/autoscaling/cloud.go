package autoscaling

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/api/elbv2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	groupNameTag = "aws:autoscaling:groupName"
	// idsPerFilter stays within EC2's limit on the values of filters.
	idsPerFilter = 100
)

// cloud calls EC2 and the load balancers of one account.
type cloud struct{ client aws.Client }

// refusal returns the error with which a service has definitely rejected a call, or nil if its outcome is unknown or it
// may succeed when repeated.
func refusal(err error) *aws.Error {
	refused, ok := errors.AsType[*aws.Error](err)
	switch {
	case !ok:
		return nil
	case strings.HasPrefix(refused.Code, "Insufficient"):
		return refused
	case refused.Status >= http.StatusInternalServerError, refused.Status == http.StatusTooManyRequests:
		return nil
	case refused.Code == "IdempotentParameterMismatch": // an earlier attempt has succeeded
		return nil
	}
	return refused
}

func filterBy(name string, values ...string) []ec2.Filter {
	return []ec2.Filter{{Name: &name, Values: values}}
}

// observe reads the instances and target groups of a group.
func (c cloud) observe(ctx context.Context, g *group) (observation, error) {
	seen := observation{instances: map[string]instance{}, targets: map[string]map[string][]target{}}
	pattern := strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`).Replace(g.Name)
	if err := c.findInstances(ctx, filterBy("tag:"+groupNameTag, pattern), seen.instances); err != nil {
		return seen, err
	}
	var untagged []string
	for _, m := range g.Members {
		if _, found := seen.instances[m.ID]; !found && m.ID != "" {
			untagged = append(untagged, m.ID)
			seen.instances[m.ID] = instance{id: m.ID, state: ec2.InstanceStateNameTerminated}
		}
	}
	for ids := range slices.Chunk(untagged, idsPerFilter) {
		if err := c.findInstances(ctx, filterBy("instance-id", ids...), seen.instances); err != nil {
			return seen, err
		}
	}
	if slices.ContainsFunc(g.Members, (*member).inService) {
		if err := c.markImpaired(ctx, seen.instances); err != nil {
			return seen, err
		}
	}
	for _, a := range g.TargetGroups {
		targets, err := c.targets(ctx, a.ARN)
		if err != nil {
			return seen, err
		}
		seen.targets[a.ARN] = targets
	}
	return seen, nil
}

// findInstances adds the instances that pass filters to found.
func (c cloud) findInstances(ctx context.Context, filters []ec2.Filter, found map[string]instance) error {
	var token *string
	for {
		in := &ec2.DescribeInstancesRequest{Filters: filters, NextToken: token}
		out, err := aws.Invoke[ec2.DescribeInstancesResult](ctx, c.client, ec2.Service, ec2.OpDescribeInstances, in)
		if err != nil {
			return fmt.Errorf("describe instances: %w", err)
		}
		for _, reservation := range out.Reservations {
			for _, described := range reservation.Instances {
				found[*described.InstanceId] = instanceFrom(described)
			}
		}
		if token = out.NextToken; token == nil {
			return nil
		}
	}
}

func instanceFrom(described ec2.Instance) instance {
	tags := resource.TagMap(resource.TagsFrom(described.Tags))
	return instance{
		id:              *described.InstanceId,
		token:           resource.Value(described.ClientToken),
		state:           resource.Value(resource.Value(described.State).Name),
		zone:            resource.Value(resource.Value(described.Placement).AvailabilityZone),
		subnet:          resource.Value(described.SubnetId),
		vpc:             resource.Value(described.VpcId),
		typ:             resource.Value(described.InstanceType),
		launched:        resource.Value(described.LaunchTime),
		templateID:      tags["aws:ec2launchtemplate:id"],
		templateVersion: tags["aws:ec2launchtemplate:version"],
		groupName:       tags[groupNameTag],
	}
}

// markImpaired applies EC2's status checks. A failed system check also fails the instance's own.
func (c cloud) markImpaired(ctx context.Context, instances map[string]instance) error {
	var token *string
	for {
		in := &ec2.DescribeInstanceStatusRequest{
			Filters:   filterBy("instance-status.status", "impaired"),
			NextToken: token,
		}
		out, err := aws.Invoke[ec2.DescribeInstanceStatusResult](
			ctx, c.client, ec2.Service, ec2.OpDescribeInstanceStatus, in)
		if err != nil {
			return fmt.Errorf("describe instance status: %w", err)
		}
		for _, status := range out.InstanceStatuses {
			if i, found := instances[*status.InstanceId]; found {
				i.impaired = true
				instances[i.id] = i
			}
		}
		if token = out.NextToken; token == nil {
			return nil
		}
	}
}

// targets returns nil for a target group that does not exist.
func (c cloud) targets(ctx context.Context, arn string) (map[string][]target, error) {
	in := &elbv2.DescribeTargetHealthInput{TargetGroupArn: &arn}
	out, err := aws.Invoke[elbv2.DescribeTargetHealthOutput](
		ctx, c.client, elbv2.Service, elbv2.OpDescribeTargetHealth, in)
	if refused := refusal(err); refused != nil && refused.Code == "TargetGroupNotFound" {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("describe the targets of %s: %w", arn, err)
	}
	targets := map[string][]target{}
	for _, described := range out.TargetHealthDescriptions {
		id := *described.Target.Id
		t := target{port: resource.Value(described.Target.Port), state: resource.Value(described.TargetHealth.State)}
		targets[id] = append(targets[id], t)
	}
	return targets, nil
}

// templateVersion reads one version of a template, which is named by its ID or else by its name.
func (c cloud) templateVersion(ctx context.Context, from source) (*ec2.LaunchTemplateVersion, error) {
	out, err := aws.Invoke[ec2.DescribeLaunchTemplateVersionsResult](
		ctx, c.client, ec2.Service, ec2.OpDescribeLaunchTemplateVersions, templateQuery(from))
	if err != nil {
		return nil, err
	}
	if len(out.LaunchTemplateVersions) == 0 {
		return nil, invalid("The launch template has no version %s.", resource.Clip(from.Version))
	}
	return &out.LaunchTemplateVersions[0], nil
}

func templateQuery(from source) *ec2.DescribeLaunchTemplateVersionsRequest {
	in := &ec2.DescribeLaunchTemplateVersionsRequest{Versions: []string{from.Version}}
	if from.TemplateID != "" {
		in.LaunchTemplateId = &from.TemplateID
	} else {
		in.LaunchTemplateName = &from.TemplateName
	}
	return in
}

// launchRequest builds the call that launches one instance, without tags and client token.
func launchRequest(
	template *ec2.LaunchTemplateVersion, from source, at location, placementGroup string,
) *ec2.RunInstancesRequest {
	in := &ec2.RunInstancesRequest{
		LaunchTemplate: &ec2.LaunchTemplateSpecification{
			LaunchTemplateId: template.LaunchTemplateId,
			Version:          new(fmt.Sprint(*template.VersionNumber)),
		},
		InstanceType: resource.Optional(from.Type),
		ImageId:      resource.Optional(from.Image),
		MinCount:     new(int32(1)),
		MaxCount:     new(int32(1)),
		Placement:    &ec2.Placement{AvailabilityZone: &at.Zone, GroupName: resource.Optional(placementGroup)},
	}
	if at.Subnet == "" {
		return in
	}
	// EC2 takes the subnet from the interfaces if the template has any.
	for _, inherited := range resource.Value(template.LaunchTemplateData).NetworkInterfaces {
		spec := ec2.InstanceNetworkInterfaceSpecification{DeviceIndex: new(resource.Value(inherited.DeviceIndex))}
		if inherited.NetworkInterfaceId == nil && (*spec.DeviceIndex == 0 || inherited.SubnetId == nil) {
			spec.SubnetId = &at.Subnet
		}
		in.NetworkInterfaces = append(in.NetworkInterfaces, spec)
	}
	if len(in.NetworkInterfaces) == 0 {
		in.SubnetId = &at.Subnet
	}
	return in
}

// instanceTags returns the tags that a group gives to an instance. One that it has not launched may belong to another
// stack, and gets no system tags.
func instanceTags(g *group, launched bool) []ec2.Tag {
	tags := filter(g.Tags, g.propagates)
	if !launched {
		tags = resource.WithoutStackTags(tags)
	}
	return resource.TagsAs[ec2.Tag](append(tags, resource.Tag{Key: groupNameTag, Value: g.Name}))
}

func (c cloud) launch(ctx context.Context, g *group, m *member) (instance, error) {
	template, err := c.templateVersion(ctx, m.Source)
	if err != nil {
		return instance{}, err
	}
	in := launchRequest(template, m.Source, location{Zone: m.Zone, Subnet: m.Subnet}, g.PlacementGroup)
	in.ClientToken = new(m.Token)
	tags := instanceTags(g, true)
	in.TagSpecifications = []ec2.TagSpecification{{ResourceType: new(ec2.ResourceTypeInstance), Tags: tags}}
	out, err := aws.Invoke[ec2.Reservation](ctx, c.client, ec2.Service, ec2.OpRunInstances, in)
	if err != nil {
		return instance{}, err
	}
	return instanceFrom(out.Instances[0]), nil
}

// perform makes a call. Only a launch returns an instance.
func (c cloud) perform(ctx context.Context, g *group, call memberCall) (launched instance, err error) {
	ids := []string{call.member.ID}
	targets := []elbv2.TargetDescription{{Id: new(call.member.ID), Port: resource.Optional(call.port)}}
	switch call.kind {
	case callLaunch:
		return c.launch(ctx, g, call.member)
	case callTag:
		in := &ec2.CreateTagsRequest{Resources: ids, Tags: instanceTags(g, false)}
		_, err = c.client.Call(ctx, ec2.Service, ec2.OpCreateTags, in)
	case callUntag:
		in := &ec2.DeleteTagsRequest{Resources: ids, Tags: []ec2.Tag{{Key: new(groupNameTag), Value: new(g.Name)}}}
		_, err = c.client.Call(ctx, ec2.Service, ec2.OpDeleteTags, in)
	case callTerminate:
		in := &ec2.TerminateInstancesRequest{InstanceIds: ids}
		_, err = c.client.Call(ctx, ec2.Service, ec2.OpTerminateInstances, in)
	case callRegister:
		in := &elbv2.RegisterTargetsInput{TargetGroupArn: &call.targetGroup, Targets: targets}
		_, err = c.client.Call(ctx, elbv2.Service, elbv2.OpRegisterTargets, in)
	case callDeregister:
		in := &elbv2.DeregisterTargetsInput{TargetGroupArn: &call.targetGroup, Targets: targets}
		_, err = c.client.Call(ctx, elbv2.Service, elbv2.OpDeregisterTargets, in)
	}
	return instance{}, err
}
