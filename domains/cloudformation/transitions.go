package cloudformation

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/cloudformation/store"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudformation"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// start begins an operation, which the engine then runs.
func (s *Service) start(
	tx *records.Tx, stack *store.Stack, next store.Operation, as aws.Identity, status string,
) (err error) {
	next.ID = resource.NewUUID()
	next.Started = time.Now().UTC()
	next.Identity, err = s.store.SealIdentity(stack, as)
	if err != nil {
		return err
	}
	if stack.Running() {
		next.Interrupted = stack.Operation.Identity
		stack.QueueEvents(stack.Current.Topics, stack.Events) // the new identity may not be allowed to publish them
	}
	stack.Operation = next
	stack.Role = cmp.Or(as.Role, stack.Role)
	if err := s.store.SetStatus(tx, stack, status, "User Initiated"); err != nil {
		return err
	}
	store.Prune(tx, stack)
	return nil
}

// startDeployment begins the creation or an update of a stack.
func (s *Service) startDeployment(
	tx *records.Tx, stack *store.Stack, deployment store.Deployment, next store.Operation, as aws.Identity,
) error {
	previous := stack.Current
	stack.Current = deployment
	stack.Tags = deployment.Tags
	if deployment.ImportOnly {
		stack.Stable = previous
		stack.Current.Imports = previous.Imports
		stack.Updated = time.Now().UTC()
		next.Type = api.OperationTypeUpdateStack
		return s.start(tx, stack, next, as, api.StackStatusImportInProgress)
	}
	if previous.ID == "" {
		if next.ChangeSet != "" {
			stack.Updated = time.Now().UTC()
		}
		next.Type = api.OperationTypeCreateStack
		return s.start(tx, stack, next, as, api.StackStatusCreateInProgress)
	}
	if stack.Stable.ID == "" {
		stack.Stable = previous
	} else {
		stack.Current.Imports = previous.Imports // the resources of an unfinished update may still use them
	}
	if !stack.Stable.Applied {
		next.OnFailure = api.OnFailureDoNothing // the creation failed, so there is no state to return to
	}
	stack.Updated = time.Now().UTC()
	next.Type = api.OperationTypeUpdateStack
	next.Policy = cmp.Or(next.Policy, stack.Policy)
	return s.start(tx, stack, next, as, api.StackStatusUpdateInProgress)
}

// inherit applies the settings of the parent's operation if the request is for a nested stack.
func inherit(ctx context.Context, next store.Operation) store.Operation {
	if nested := nestingOf(ctx); nested != nil {
		next.Held = true
		next.OnFailure = nested.parent.Operation.OnFailure
		next.RetainExceptOnCreate = nested.parent.Operation.RetainExceptOnCreate
	}
	return next
}

// checkNotHeld keeps users out of a nested stack whose parent has not finished with it.
func checkNotHeld(ctx context.Context, snap *records.Snapshot, stack *store.Stack) error {
	if !stack.Operation.Held || nestingOf(ctx) != nil {
		return nil
	}
	parent := store.FindStack(snap, stack.Ancestors[len(stack.Ancestors)-1])
	if parent == nil || strings.HasSuffix(parent.Status, "_COMPLETE") {
		return nil
	}
	return invalid("Stack [%s] is part of an operation on its root stack. Use %s instead.",
		stack.Name, stack.Ancestors[0])
}

func checkUpdatable(ctx context.Context, snap *records.Snapshot, stack *store.Stack) error {
	switch stack.Status {
	case api.StackStatusCreateComplete, api.StackStatusUpdateComplete, api.StackStatusUpdateRollbackComplete,
		api.StackStatusCreateFailed, api.StackStatusUpdateFailed,
		api.StackStatusImportComplete, api.StackStatusImportRollbackComplete:
		return checkNotHeld(ctx, snap, stack)
	case api.StackStatusUpdateCompleteCleanupInProgress:
		if stack.Operation.Held && nestingOf(ctx) != nil {
			return nil
		}
	}
	return wrongState(stack, "updated")
}

// repeats reports whether a request is a retry of the one that started the stack's operation.
func repeats(stack *store.Stack, operationType string, token *string) bool {
	return stack != nil && token != nil && stack.Operation.Token == *token && stack.Operation.Type == operationType
}

// onFailure combines the ways in which a request can disable the rollback.
func onFailure(stated *string, disable *bool, config *api.DeploymentConfig) (string, error) {
	disabled := resource.Value(disable) || resource.Value(resource.Value(config).DisableRollback)
	if !disabled {
		return resource.Value(stated), nil
	}
	if stated != nil && *stated != api.OnFailureDoNothing {
		return "", invalid("Either DisableRollback or OnFailure can be specified, but not both.")
	}
	return api.OnFailureDoNothing, nil
}

func stackExists(name string) error {
	return aws.Errorf(api.CodeAlreadyExistsException, "Stack [%s] already exists", name)
}
