package cloudformation

import (
	"context"

	"github.com/mulgadc/spinifex/domains/cloudformation/store"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudformation"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// UpdateTerminationProtection allows or prevents the deletion of a root stack and its nested stacks.
func (s *Service) UpdateTerminationProtection(
	ctx context.Context, call *aws.Call, in *api.UpdateTerminationProtectionInput,
) (*api.UpdateTerminationProtectionOutput, error) {
	out := &api.UpdateTerminationProtectionOutput{}
	return out, s.editStack(ctx, call.Account, *in.StackName, func(tx *records.Tx, stack *store.Stack) error {
		if len(stack.Ancestors) > 0 {
			return invalid("Termination protection can be set only on the root stack %s.", stack.Ancestors[0])
		}
		if stack.Status == api.StackStatusDeleteInProgress {
			return wrongState(stack, "protected")
		}
		out.StackId = &stack.ARN
		stack.Protected = *in.EnableTerminationProtection
		tx.Put(stack)
		return nil
	})
}

// SetStackPolicy sets the policy that protects a stack's resources from later updates.
func (s *Service) SetStackPolicy(ctx context.Context, call *aws.Call, in *api.SetStackPolicyInput) (*struct{}, error) {
	policy, err := s.readPolicy(ctx, call, in.StackPolicyBody, in.StackPolicyURL)
	if err != nil {
		return nil, err
	}
	if policy == "" {
		return nil, invalid("Specify StackPolicyBody or StackPolicyURL.")
	}
	return &struct{}{}, s.editStack(ctx, call.Account, *in.StackName, func(tx *records.Tx, stack *store.Stack) error {
		stack.Policy = policy
		tx.Put(stack)
		return nil
	})
}

// GetStackPolicy returns a stack's policy, if it has one.
func (s *Service) GetStackPolicy(
	ctx context.Context, call *aws.Call, in *api.GetStackPolicyInput,
) (*api.GetStackPolicyOutput, error) {
	_, stack, err := s.readStack(ctx, call, in.StackName)
	if err != nil {
		return nil, err
	}
	return &api.GetStackPolicyOutput{StackPolicyBody: resource.Optional(stack.Policy)}, nil
}
