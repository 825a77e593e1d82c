package elbv2api

import (
	"context"

	api "github.com/mulgadc/spinifex/foundation/aws/api/elbv2"
)

// Stacks is how a service keeps load balancers in an account. They count towards the account's quotas, and its users
// see them. Calls for one key must not overlap. Errors that are an *aws.Error may be shown to the account's users.
type Stacks interface {
	// EnsureStack creates or changes a stack, and writes nothing if it is as wanted. It goes on where a failed call has
	// ended, and undoes what users have changed. A new name, type or scheme replaces the balancer.
	EnsureStack(ctx context.Context, account string, stack Stack) (Endpoint, error)
	// SetStackTargets changes only the targets of the groups that a stack has, by their names in it. It keeps a stack
	// serving whose other changes are refused.
	SetStackTargets(ctx context.Context, account, key string, targets func(group string) []Target) error
	// RemoveStack deletes a stack with its interfaces, despite deletion protection if force is set. One that is gone is
	// no error.
	RemoveStack(ctx context.Context, account, key string, force bool) error
	// StackKeys returns the keys with a prefix of which anything exists.
	StackKeys(ctx context.Context, account, prefix string) ([]string, error)
	// Watch calls changed, which must not block, whenever an Endpoint may have changed, until ctx ends.
	Watch(ctx context.Context, changed func()) error
}

// Stack is a load balancer with its listeners, rules, target groups and targets.
type Stack struct {
	// Key identifies it in its account, and begins with the name of the service that keeps it.
	Key string
	// Balancer's tags are also those of the groups.
	Balancer api.CreateLoadBalancerInput
	// KeepSubnets uses Balancer's subnets only for a new one, so that its addresses never change.
	KeepSubnets bool
	// Attributes that are absent have their defaults, here and in groups.
	Attributes map[string]string
	Groups     []StackGroup
	Listeners  []StackListener
}

// StackGroup is a target group in the VPC of its stack's balancer.
type StackGroup struct {
	// Settings has a Name that is unique in the stack, and which actions have in the place of a target group's ARN. The
	// group's real name begins like it, up to a slash.
	Settings   api.CreateTargetGroupInput
	Attributes map[string]string
	Targets    []Target
}

// StackListener is a listener of a stack's balancer.
type StackListener struct {
	// Settings may have several certificates, of which the first is the default.
	Settings api.CreateListenerInput
	// Rules are in the order of evaluation, and need only conditions and actions.
	Rules []api.CreateRuleInput
}

// Forward returns the actions that send everything to the StackGroup of that name.
func Forward(group string) []api.Action {
	return []api.Action{{Type: new(api.ActionTypeEnumForward), TargetGroupArn: &group}}
}
