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
}

func (u Use) permission() aws.Permission {
	keys := aws.Keys{"kms:EncryptionAlgorithm": {types.EncryptionAlgorithmSpecSymmetricDefault}}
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
