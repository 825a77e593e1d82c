package cloudformation

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/cloudformation/engine"
	"github.com/mulgadc/spinifex/domains/cloudformation/store"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudformation"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// CreateStack checks a template and starts creating its resources.
func (s *Service) CreateStack(
	ctx context.Context, call *aws.Call, in *api.CreateStackInput,
) (*api.CreateStackOutput, error) {
	if err := checkName("stackName", *in.StackName); err != nil {
		return nil, err
	}
	snap, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	stack := store.FindStack(snap, *in.StackName)
	created := false
	if stack == nil || inReview(ctx, stack) {
		stack, created, err = s.createStack(ctx, call, snap, in)
		if err != nil {
			return nil, err
		}
	}
	if !created && !repeats(stack, api.OperationTypeCreateStack, in.ClientRequestToken) {
		return nil, stackExists(stack.Name)
	}
	return &api.CreateStackOutput{StackId: &stack.ARN, OperationId: &stack.Operation.ID}, nil
}

// inReview reports whether CreateStack may use a stack that so far has only change sets.
func inReview(ctx context.Context, stack *store.Stack) bool {
	return stack != nil && stack.Status == api.StackStatusReviewInProgress && nestingOf(ctx) == nil
}

// createStack returns the new stack, or the one that has taken its name meanwhile.
func (s *Service) createStack(
	ctx context.Context, call *aws.Call, snap *records.Snapshot, in *api.CreateStackInput,
) (stack *store.Stack, created bool, err error) {
	draft := s.newStack(call.Account, *in.StackName)
	reviewed := store.FindStack(snap, draft.Name)
	if reviewed != nil {
		draft = new(*reviewed)
	}
	draft.Protected = resource.Value(in.EnableTerminationProtection)
	draft.TimeoutMinutes = resource.Value(in.TimeoutInMinutes)
	if nested := nestingOf(ctx); nested != nil {
		draft.Ancestors = append(slices.Clone(nested.parent.Ancestors), nested.parent.ARN)
	}
	if err := checkDepth(draft.Ancestors); err != nil {
		return nil, false, err
	}
	draft.Policy, err = s.readPolicy(ctx, call, in.StackPolicyBody, in.StackPolicyURL)
	if err != nil {
		return nil, false, err
	}
	next := store.Operation{
		Token:                resource.Value(in.ClientRequestToken),
		RetainExceptOnCreate: resource.Value(in.RetainExceptOnCreate),
	}
	next.OnFailure, err = onFailure(in.OnFailure, in.DisableRollback, in.DeploymentConfig)
	if err != nil {
		return nil, false, err
	}
	prepared, err := s.prepare(ctx, call, snap, draft, deployRequest{
		body: in.TemplateBody, url: in.TemplateURL, parameters: in.Parameters, tags: in.Tags,
		capabilities: in.Capabilities, topics: in.NotificationARNs, types: in.ResourceTypes,
		rollback: in.RollbackConfiguration, role: resource.Value(in.RoleARN),
	})
	if permanent(err) && prepared != nil && prepared.macroFailed {
		next.Failure = store.ClipReason(messageOf(err)) // AWS runs macros after it has created the stack
	} else if err != nil {
		return nil, false, err
	}
	if err := s.authorizeTags(ctx, call, api.OpCreateStack, draft, prepared.deployment.Tags); err != nil {
		return nil, false, err
	}
	err = s.change(ctx, call.Account, func(tx *records.Tx, snap *records.Snapshot) error {
		stack = store.FindStack(snap, draft.Name)
		created = stack == nil || stack.ID == draft.ID && inReview(ctx, stack)
		switch {
		case !created:
			return nil
		case stack != nil:
			stack = new(*stack)
			stack.Protected = stack.Protected || draft.Protected
			stack.Policy = cmp.Or(draft.Policy, stack.Policy)
			stack.TimeoutMinutes = draft.TimeoutMinutes
		case reviewed != nil:
			return missingStack{draft.Name}
		default:
			stack = new(*draft)
		}
		if err := prepared.save(tx); err != nil {
			return err
		}
		return s.startDeployment(tx, stack, prepared.deployment, inherit(ctx, next), prepared.identity)
	})
	return stack, created, err
}

// UpdateStack checks a template and starts changing the stack's resources to match it.
func (s *Service) UpdateStack(
	ctx context.Context, call *aws.Call, in *api.UpdateStackInput,
) (*api.UpdateStackOutput, error) {
	snap, planned, err := s.readStack(ctx, call, in.StackName)
	if err != nil {
		return nil, err
	}
	out := &api.UpdateStackOutput{StackId: &planned.ARN, OperationId: &planned.Operation.ID}
	if repeats(planned, api.OperationTypeUpdateStack, in.ClientRequestToken) {
		return out, nil
	}
	if err := checkUpdatable(ctx, snap, planned); err != nil {
		return nil, err
	}
	next := store.Operation{
		Token:                resource.Value(in.ClientRequestToken),
		RetainExceptOnCreate: resource.Value(in.RetainExceptOnCreate),
	}
	next.OnFailure, err = onFailure(nil, in.DisableRollback, in.DeploymentConfig)
	if err != nil {
		return nil, err
	}
	next.Policy, err = s.readPolicy(ctx, call, in.StackPolicyDuringUpdateBody, in.StackPolicyDuringUpdateURL)
	if err != nil {
		return nil, err
	}
	policy, err := s.readPolicy(ctx, call, in.StackPolicyBody, in.StackPolicyURL)
	if err != nil {
		return nil, err
	}
	prepared, err := s.prepare(ctx, call, snap, planned, deployRequest{
		body: in.TemplateBody, url: in.TemplateURL, usePrevious: resource.Value(in.UsePreviousTemplate),
		parameters: in.Parameters, tags: in.Tags, capabilities: in.Capabilities, topics: in.NotificationARNs,
		types: in.ResourceTypes, rollback: in.RollbackConfiguration, role: resource.Value(in.RoleARN),
	})
	if err != nil {
		return nil, err
	}
	if err := s.authorizeTags(ctx, call, api.OpUpdateStack, planned, prepared.deployment.Tags); err != nil {
		return nil, err
	}
	// AWS keeps showing the earlier capabilities. Nested stacks would inherit them, without the user's consent.
	if in.Capabilities == nil && !slices.Contains(resourceTypes(prepared.template), store.StackType) {
		prepared.deployment.Capabilities = planned.Current.Capabilities
	}
	// AWS runs transforms after it has accepted an update, so it cannot tell that nothing changes.
	transformed := prepared.bodies.Processed != nil && nestingOf(ctx) == nil
	if !prepared.changed && !transformed && cmp.Or(policy, planned.Policy) == planned.Policy {
		return nil, invalid(noUpdates)
	}
	return out, s.editStack(ctx, call.Account, planned.ARN, func(tx *records.Tx, stack *store.Stack) error {
		out.OperationId = &stack.Operation.ID
		if repeats(stack, api.OperationTypeUpdateStack, in.ClientRequestToken) {
			return nil
		}
		if stack.Phase() != planned.Phase() {
			return wrongState(stack, "updated")
		}
		if err := prepared.save(tx); err != nil {
			return err
		}
		update := inherit(ctx, next)
		update.Policy = cmp.Or(update.Policy, stack.Policy)
		stack.Policy = cmp.Or(policy, stack.Policy)
		return s.startDeployment(tx, stack, prepared.deployment, update, prepared.identity)
	})
}

// DeleteStack starts deleting a stack. It succeeds if there is none.
func (s *Service) DeleteStack(ctx context.Context, call *aws.Call, in *api.DeleteStackInput) (*struct{}, error) {
	next := store.Operation{
		Type:  api.OperationTypeDeleteStack,
		Token: resource.Value(in.ClientRequestToken),
		Skip:  in.RetainResources,
		Force: resource.Value(in.DeletionMode) == api.DeletionModeForceDeleteStack,
	}
	nested := nestingOf(ctx)
	if nested != nil {
		next.Force = nested.parent.Operation.Force
		next.UndoesCreation = engine.UndoesCreation(nested.parent)
		next.RetainExceptOnCreate = nested.parent.Operation.RetainExceptOnCreate
	}
	_, err := s.operate(ctx, call, in, next, func(snap *records.Snapshot, stack *store.Stack) (string, error) {
		if stack.Status == api.StackStatusDeleteInProgress {
			return "", nil
		}
		if nested == nil {
			if err := s.checkDeletable(snap, stack, next); err != nil {
				return "", err
			}
		}
		return api.StackStatusDeleteInProgress, store.CheckExports(snap, stack, nil)
	})
	if isMissing(err) {
		err = nil
	}
	return &struct{}{}, err
}

func (s *Service) checkDeletable(snap *records.Snapshot, stack *store.Stack, deletion store.Operation) error {
	switch {
	case isProtected(snap, stack):
		return invalid("Stack [%s] cannot be deleted while TerminationProtection is enabled", stack.Name)
	case stack.Running() && (strings.HasPrefix(stack.Status, "UPDATE_") || strings.HasPrefix(stack.Status, "IMPORT_")):
		return invalid("Stack [%s] cannot be deleted while in status %s", stack.Name, stack.Status)
	case (len(deletion.Skip) > 0 || deletion.Force) && stack.Status != api.StackStatusDeleteFailed:
		return invalid("Invalid operation on stack [%s]. RetainResources and FORCE_DELETE_STACK can be specified only "+
			"when the stack is in the DELETE_FAILED state.", stack.ARN)
	}
	return s.checkResourceNames(snap, stack, deletion.Skip)
}

// isProtected reports whether a stack or its root has termination protection.
func isProtected(snap *records.Snapshot, stack *store.Stack) bool {
	if len(stack.Ancestors) > 0 {
		stack = cmp.Or(store.FindStack(snap, stack.Ancestors[0]), stack)
	}
	return stack.Protected
}

func (s *Service) checkResourceNames(snap *records.Snapshot, stack *store.Stack, logicalIDs []string) error {
	if len(logicalIDs) == 0 {
		return nil
	}
	all, err := s.store.Resources(snap, stack)
	for _, id := range logicalIDs {
		if _, exists := all[id]; !exists && err == nil {
			return missingResource(stack.Name, id)
		}
	}
	return err
}

// operate starts an operation without a template on the stack and with the role that an input names. choose returns
// the first status, or "" if there is nothing to do.
func (s *Service) operate(
	ctx context.Context, call *aws.Call, in any, next store.Operation,
	choose func(*records.Snapshot, *store.Stack) (string, error),
) (*store.Stack, error) {
	_, result, err := s.readStack(ctx, call, new(resource.Member(in, "StackName")))
	if err != nil {
		return nil, err
	}
	identity, err := s.identity(ctx, call, result, resource.Member(in, "RoleARN"))
	if err != nil {
		return nil, err
	}
	err = s.editStack(ctx, call.Account, result.ARN, func(tx *records.Tx, stack *store.Stack) error {
		result = stack
		snap := tx.Snapshot(call.Account)
		if repeats(stack, next.Type, resource.Optional(next.Token)) {
			return nil
		}
		if err := checkNotHeld(ctx, snap, stack); err != nil {
			return err
		}
		status, err := choose(snap, stack)
		if status == "" || err != nil {
			return err
		}
		started := next
		if strings.Contains(status, "ROLLBACK") && stack.Operation.RetainExceptOnCreate {
			started.RetainExceptOnCreate = true
		}
		return s.start(tx, stack, started, identity, status)
	})
	return result, err
}
