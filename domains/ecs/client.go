package ecs

import (
	"context"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ecs"
)

// schedulerPrincipal identifies ECS in the calls that it makes without a task's role.
const schedulerPrincipal = "ecs.amazonaws.com"

// interfaces creates and deletes the tasks' network interfaces.
func (s *Service) interfaces() ec2api.Networks {
	return ec2api.NetworksAs(schedulerPrincipal, s.deps.Networks, s.deps.Host.Calls, s.deps.Host.Region)
}

// registerTarget adds a task to a target group.
func (s *Service) registerTarget(ctx context.Context, t *task, b api.LoadBalancer) error {
	return s.changeTargets(ctx, t, "RegisterTargets", *b.TargetGroupArn, func(ctx context.Context) (string, error) {
		return "", s.deps.TargetGroups.Register(ctx, t.Account, *b.TargetGroupArn, t.target(b))
	})
}

// deregisterTarget removes a task from a target group.
func (s *Service) deregisterTarget(ctx context.Context, t *task, b api.LoadBalancer) error {
	return s.changeTargets(ctx, t, "DeregisterTargets", *b.TargetGroupArn, func(ctx context.Context) (string, error) {
		return "", s.deps.TargetGroups.Deregister(ctx, t.Account, *b.TargetGroupArn, t.target(b))
	})
}

func (s *Service) changeTargets(
	ctx context.Context, t *task, operation, group string, change func(context.Context) (string, error),
) error {
	client := s.deps.Host.Client(aws.Identity{Service: schedulerPrincipal, Account: t.Account, SourceARN: t.arn()})
	return client.Do(ctx, aws.Action{Service: "elasticloadbalancing", Name: operation, Resource: group}, change)
}
