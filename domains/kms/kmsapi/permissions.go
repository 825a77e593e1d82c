package kmsapi

import (
	"context"
	"fmt"

	"github.com/mulgadc/spinifex/foundation/aws"
	types "github.com/mulgadc/spinifex/foundation/aws/api/kms"
)

// Use is one use of a key that is authorized, but not carried out.
type Use struct {
	// Action is a policy action without its prefix, such as "ReEncryptFrom".
	Action  string
	KeyARN  string
	Context Context
	// OtherKeyARN is the second key of a re-encryption.
	OtherKeyARN string
	// Grantee is the service principal that CreateGrant would let decrypt.
	Grantee string
}

// CanCheckCaller reports whether the policies of a caller can be applied to further permissions. A service principal
// has none. A gateway of an earlier release does not forward the client's network, so a policy that allows only that
// network would deny the caller.
func CanCheckCaller(call *aws.Call) bool {
	fromOldGateway := call.Forwarded == nil && len(call.Via) == 0
	return !call.IsService() && !fromOldGateway
}

func (u Use) permission() aws.Permission {
	keys := aws.Keys{}
	switch u.Action {
	case types.OpCreateGrant:
		keys.Add("kms:GrantIsForAWSResource", "true")
		keys.Add("kms:GrantOperations", types.GrantOperationDecrypt)
		keys.Add("kms:GrantConstraintType", "EncryptionContextSubset")
		keys.Add("kms:GranteePrincipal", u.Grantee)
		keys.Add("kms:RetiringPrincipal", u.Grantee)
	default:
		keys.Add("kms:EncryptionAlgorithm", types.EncryptionAlgorithmSpecSymmetricDefault)
	}
	for name, value := range u.Context {
		keys.Add("kms:EncryptionContext:"+name, value)
		keys.Add("kms:EncryptionContextKeys", name)
	}
	keys.Add("kms:ReEncryptOnSameKey", u.OtherKeyARN) // KMS replaces it by the result of the comparison
	return aws.Permission{Action: types.Service + ":" + u.Action, Resource: u.KeyARN, Conditions: keys}
}

type authorizer interface {
	Authorize(ctx context.Context, as aws.Identity, use Use) error
}

// Authorize checks permissions that AWS's service asks of its caller, where ours does the work under its grant. keys
// must come from New or kmstest.
func Authorize(ctx context.Context, keys Keys, as aws.Identity, uses ...Use) error {
	a, ok := keys.(authorizer)
	if !ok {
		return fmt.Errorf("kms: %T cannot evaluate permissions", keys)
	}
	for _, use := range uses {
		if err := a.Authorize(ctx, as, use); err != nil {
			return err
		}
	}
	return nil
}

// localClient is the client of a daemon, which can also evaluate permissions.
type localClient struct {
	client
	calls aws.Invoker
}

// Authorize implements authorizer.
func (c localClient) Authorize(ctx context.Context, as aws.Identity, use Use) error {
	permit, err := c.calls.Permit(ctx, as)
	if err == nil {
		err = permit(ctx, use.permission(), aws.ResourcePolicy{})
	}
	return classify(err)
}
