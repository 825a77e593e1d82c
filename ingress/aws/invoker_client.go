package awsingress

import (
	"context"
	"fmt"
	"net/http"
	"runtime/debug"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/sts"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
)

// InvokeAsClient is Invoke for a call whose operation and input a user has chosen, as in a state machine. Such a call
// is paced like the user's own, may be for any operation that runs in the gateway, and survives a handler's panic.
// An error from before the dispatch wraps aws.ErrNotDispatched.
func (i *Invoker) InvokeAsClient(
	ctx context.Context, as aws.Identity, service, operation string, in any,
) (out any, requestID string, err error) {
	defer func() {
		if value := recover(); value != nil {
			i.opts.Log.Error("a call between services panicked",
				"service", service, "operation", operation, "panic", value, "stack", string(debug.Stack()))
			err = aws.InternalFailure()
		}
	}()
	p, x, err := i.prepare(ctx, as, service, operation, in)
	if err != nil {
		return nil, "", notDispatched(err)
	}
	if err := p.pace(ctx, x); err != nil {
		return nil, x.id, notDispatched(err)
	}
	if err := ctx.Err(); err != nil {
		return nil, x.id, notDispatched(err)
	}
	if service == "kms" {
		// The user gets the plaintext or the grant, so the call must satisfy neither kms:ViaService nor
		// kms:GrantIsForAWSResource.
		x.invokedBy = as.Service
		x.call.Via = nil
		x.call.Forwarded = aws.Keys{}
	}
	if x.op.InGateway {
		key := hosted.Key{ID: x.scope.AccessKeyID, SessionToken: x.serviceToken}
		ctx = hosted.WithCaller(ctx, hosted.Caller{Key: key, Header: http.Header{}})
		ctx = hosted.WithDaemons(ctx, ownOperations{p.services})
	}
	if x.op.Mutating && !x.op.Transfers && !x.op.LongPoll {
		// As at the gateway, a caller that leaves does not interrupt a change.
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(context.WithoutCancel(ctx), x.call.Deadline)
		defer cancel()
	}
	out, dispatched, err := i.run(ctx, p, as, x)
	if !dispatched {
		err = notDispatched(err)
	}
	return out, x.id, err
}

func notDispatched(err error) error { return fmt.Errorf("%w: %w", aws.ErrNotDispatched, err) }

// ownOperations runs in this process what a handler in the gateway would send to a daemon.
type ownOperations struct{ services *services }

// Call implements hosted.Daemons.
func (o ownOperations) Call(ctx context.Context, call *aws.Call, op aws.Operation, in any) (any, error) {
	_, served, err := o.services.operation(op.Service, op.Name)
	if err != nil {
		return nil, err
	}
	return served.Handler(ctx, call, in)
}

// ChainRole calls AssumeRole as an identity, and returns the identity of the new session. It is valid for an hour.
func (i *Invoker) ChainRole(ctx context.Context, as aws.Identity, role, externalID string) (aws.Identity, error) {
	in := &sts.AssumeRoleRequest{RoleArn: &role, RoleSessionName: &as.SessionName, ExternalId: &externalID}
	out, _, err := i.InvokeAsClient(ctx, as, sts.Service, sts.OpAssumeRole, in)
	if err != nil {
		return aws.Identity{}, err
	}
	granted := out.(*sts.AssumeRoleResponse).Credentials
	key := &aws.CallerKey{ID: *granted.AccessKeyId, SessionToken: *granted.SessionToken}
	found, err := i.opts.Lookup(ctx, key.ID, key.SessionToken)
	if err != nil {
		return aws.Identity{}, aws.Unavailable("The role's credentials cannot be checked; try again.").WithCause(err)
	}
	as.Role = ""
	as.Account = found.Identity.Account
	as.Caller = &aws.Call{
		Account:   found.Identity.Account,
		Principal: found.Identity.Principal,
		UserID:    found.Identity.UserID,
		Session:   found.Identity.SessionKind,
		Forwarded: aws.Keys{assumedByKey: {as.Service}},
		Key:       key,
	}
	return as, nil
}
