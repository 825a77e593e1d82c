package ecs

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/autoscaling"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ecs"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const maxProviders = 1000 // of an account

var reservedProviderName = regexp.MustCompile(`(?i)^(aws|ecs|fargate)`)

func needsScalingGroup() error {
	return invalid("Specify an autoScalingGroupProvider. This cloud does not support managed instances.")
}

// scalingGroupARN returns the ARN of the caller's Auto Scaling group with a name or ARN.
func (s *Service) scalingGroupARN(ctx context.Context, call *aws.Call, ref string) (*string, error) {
	_, name, isARN := strings.Cut(ref, ":autoScalingGroupName/")
	if !isARN {
		name = ref
	}
	in := &autoscaling.AutoScalingGroupNamesType{AutoScalingGroupNames: []string{name}}
	client := s.deps.Host.Client(aws.Identity{Service: schedulerPrincipal, Caller: call})
	out, err := aws.Invoke[autoscaling.AutoScalingGroupsType](
		ctx, client, autoscaling.Service, autoscaling.OpDescribeAutoScalingGroups, in)
	if r := refusal(err); r != nil {
		return nil, clientError("The Auto Scaling group cannot be read: %s", r.Message)
	}
	if err != nil {
		return nil, err
	}
	for _, group := range out.AutoScalingGroups {
		if value(group.AutoScalingGroupName) == ref || value(group.AutoScalingGroupARN) == ref {
			return group.AutoScalingGroupARN, nil
		}
	}
	return nil, clientError("The Auto Scaling group '%.255s' was not found. Specify its name or ARN.", ref)
}

func (s *Service) newProvider(ctx context.Context, call *aws.Call,
	in *api.CreateCapacityProviderRequest) (*capacityProvider, error) {
	group := in.AutoScalingGroupProvider
	tags, err := newTags(in.Tags)
	switch {
	case err != nil:
		return nil, err
	case !s.deps.Host.FormatEnabled(formats.Stacks):
		return nil, invalid(formats.NotEnabled, "Capacity providers")
	case !validName.MatchString(*in.Name) || reservedProviderName.MatchString(*in.Name):
		return nil, invalid("The capacity provider name must have up to 255 letters, digits, hyphens and " +
			"underscores, and cannot begin with aws, ecs or fargate.")
	case group == nil || in.ManagedInstancesProvider != nil:
		return nil, needsScalingGroup()
	case value(in.Cluster) != "":
		return nil, invalid("Omit the cluster, and associate the capacity provider with PutClusterCapacityProviders.")
	}
	p := &capacityProvider{head: newHead(call, *in.Name, tags)}
	p.Group.AutoScalingGroupArn, err = s.scalingGroupARN(ctx, call, *group.AutoScalingGroupArn)
	if err != nil {
		return nil, err
	}
	return p, p.configure(api.AutoScalingGroupProviderUpdate{
		ManagedDraining:              group.ManagedDraining,
		ManagedScaling:               group.ManagedScaling,
		ManagedTerminationProtection: group.ManagedTerminationProtection,
	})
}

// CreateCapacityProvider creates a provider whose tasks have the launch type EC2.
func (s *Service) CreateCapacityProvider(ctx context.Context, call *aws.Call,
	in *api.CreateCapacityProviderRequest) (*api.CreateCapacityProviderResponse, error) {
	p, err := s.newProvider(ctx, call, in)
	if err != nil {
		return nil, err
	}
	view, err := change(ctx, s, call, func(tx *records.Tx, now *records.Snapshot) (*api.CapacityProvider, error) {
		switch {
		case records.Find[capacityProvider](now, p.ID) != nil:
			return nil, clientError("The specified capacity provider already exists. Update it, or use another name.")
		case now.Len(kindProvider) >= maxProviders:
			return nil, aws.Errorf(api.CodeLimitExceededException,
				"The account can have at most %d capacity providers.", maxProviders)
		}
		tx.Put(p)
		return p.view("TAGS"), checkRoom(now)
	})
	return &api.CreateCapacityProviderResponse{CapacityProvider: view}, err
}

// DescribeCapacityProviders describes the named providers, or else those of a cluster, or else all.
func (s *Service) DescribeCapacityProviders(ctx context.Context, call *aws.Call,
	in *api.DescribeCapacityProvidersRequest) (*api.DescribeCapacityProvidersResponse, error) {
	now, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	refs, err := requestedProviders(now, call, in)
	if err != nil {
		return nil, err
	}
	var found []api.CapacityProvider
	failures := []api.Failure{}
	for _, ref := range refs {
		name := nameOf(call, kindProvider, ref)
		switch p := records.Find[capacityProvider](now, name); {
		case p != nil:
			found = append(found, *p.view(in.Include...))
		case isFargateProvider(name):
			found = append(found, api.CapacityProvider{
				CapacityProviderArn: new(arnOf(call, kindProvider, name)),
				Name:                &name,
				Type:                &name,
				Status:              new(active),
				Tags:                []api.Tag{},
			})
		default:
			failures = append(failures, missing(call, ref, kindProvider))
		}
	}
	found, next, err := page(s, call, paging{api.OpDescribeCapacityProviders, in.MaxResults, in.NextToken}, found,
		func(p api.CapacityProvider) string { return *p.Name })
	return &api.DescribeCapacityProvidersResponse{CapacityProviders: found, Failures: failures, NextToken: next}, err
}

func requestedProviders(now *records.Snapshot, call *aws.Call,
	in *api.DescribeCapacityProvidersRequest) ([]string, error) {
	if len(in.CapacityProviders) > 0 {
		return in.CapacityProviders, checkCount("Capacity providers", len(in.CapacityProviders), maxPage)
	}
	names := slices.Clone(fargateProviders)
	if value(in.Cluster) != "" {
		c, err := findCluster(now, call, in.Cluster)
		names = append(names, value(c).Providers...)
		slices.Sort(names)
		return slices.Compact(names), err
	}
	for p := range records.Each[capacityProvider](now) {
		names = append(names, p.ID)
	}
	return names, nil
}

func editProvider(tx *records.Tx, call *aws.Call, ref string) (*capacityProvider, error) {
	name := nameOf(call, kindProvider, ref)
	if isFargateProvider(name) {
		return nil, invalid("The capacity provider %s is reserved and cannot be changed or deleted.", name)
	}
	p := records.Edit[capacityProvider](tx, call.Account, name)
	if p == nil {
		return nil, clientError("The specified capacity provider does not exist. Specify a valid name or ARN.")
	}
	return p, nil
}

// UpdateCapacityProvider changes the settings that the request has.
func (s *Service) UpdateCapacityProvider(ctx context.Context, call *aws.Call,
	in *api.UpdateCapacityProviderRequest) (*api.UpdateCapacityProviderResponse, error) {
	if in.AutoScalingGroupProvider == nil || in.ManagedInstancesProvider != nil {
		return nil, needsScalingGroup()
	}
	view, err := change(ctx, s, call, func(tx *records.Tx, _ *records.Snapshot) (*api.CapacityProvider, error) {
		p, err := editProvider(tx, call, *in.Name)
		if err != nil {
			return nil, err
		}
		if err := p.configure(*in.AutoScalingGroupProvider); err != nil {
			return nil, err
		}
		p.Updated = true
		tx.Put(p)
		return p.view("TAGS"), nil
	})
	return &api.UpdateCapacityProviderResponse{CapacityProvider: view}, err
}

// DeleteCapacityProvider deletes a provider that no active cluster has.
func (s *Service) DeleteCapacityProvider(ctx context.Context, call *aws.Call,
	in *api.DeleteCapacityProviderRequest) (*api.DeleteCapacityProviderResponse, error) {
	view, err := change(ctx, s, call, func(tx *records.Tx, now *records.Snapshot) (*api.CapacityProvider, error) {
		p, err := editProvider(tx, call, *in.CapacityProvider)
		if err != nil {
			return nil, err
		}
		uses := func(c *cluster) bool { return c.Deleted.IsZero() && slices.Contains(c.Providers, p.ID) }
		if c := records.First(now, uses); c != nil {
			return nil, invalid("The capacity provider cannot be deleted because it is associated with cluster %s. "+
				"Remove it with PutClusterCapacityProviders first.", c.ID)
		}
		tx.Delete(p)
		view := p.view()
		view.Status = new(inactive)
		view.UpdateStatus = new("DELETE_COMPLETE")
		return view, nil
	})
	return &api.DeleteCapacityProviderResponse{CapacityProvider: view}, err
}
