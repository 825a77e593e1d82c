package elbv2

import (
	"context"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/aws"
)

const (
	// servicePrincipal identifies Elastic Load Balancing in its calls to other services.
	servicePrincipal = "elasticloadbalancing.amazonaws.com"
	// stackPrincipal makes the calls for stacks. EKS is the only service that has any.
	stackPrincipal = "eks.amazonaws.com"
)

// interfaces creates, changes and deletes the appliances' network interfaces.
func (s *Service) interfaces() ec2api.Networks {
	return ec2api.NetworksAs(servicePrincipal, s.deps.Networks, s.deps.Calls, s.deps.Region)
}

func (s *Service) stackClient(account string) aws.Client {
	return s.deps.Client(aws.Identity{Service: stackPrincipal, Account: account})
}

// stackPart names the stack that a call creates a resource for, and the resource's name in that stack. It travels in
// the context, where no caller of the API can put it.
type stackPart struct{ stack, name string }

type stackPartKey struct{}

func withStackPart(ctx context.Context, part stackPart) context.Context {
	return context.WithValue(ctx, stackPartKey{}, part)
}

// joinStack marks a new resource as a part of the context's stack, if there is one.
func (e *entity) joinStack(ctx context.Context) {
	part, _ := ctx.Value(stackPartKey{}).(stackPart)
	e.Stack = part.stack
	e.Part = part.name
}
