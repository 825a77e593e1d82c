package kmsapi

import (
	"context"
	"errors"
	"path"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	types "github.com/mulgadc/spinifex/foundation/aws/api/kms"
	"github.com/mulgadc/spinifex/foundation/cache"
)

// An AWS managed key never changes, so these only bound the memory of a DefaultKey.
const (
	cachedAccounts = 4096
	cacheTime      = 24 * time.Hour
)

// ErrNotCreated means that an account has no AWS managed key for a service yet, and that creating it failed.
var ErrNotCreated = errors.New("kms: cannot create the AWS managed key")

// DefaultKey applies callers' policies to the AWS managed key of a service that only seals the data under that key.
// The key allows every caller, so only a Deny has an effect. It is safe for concurrent use.
type DefaultKey struct {
	calls   aws.Invoker
	alias   string
	service string
	arns    *cache.Cache[string, string] // by account
}

// NewDefaultKey returns the DefaultKey for an alias that ends in its service's name, such as AliasSSM.
func NewDefaultKey(calls aws.Invoker, alias string) *DefaultKey {
	arns := cache.New[string, string](cachedAccounts)
	return &DefaultKey{calls: calls, alias: alias, service: path.Base(alias), arns: arns}
}

// Authorize returns an *Error if the caller is denied an action, such as "Decrypt", on the key of the data's owner.
// The call's operation must have CallsAsCaller.
func (k *DefaultKey) Authorize(ctx context.Context, call *aws.Call, owner, action string, context Context) error {
	if !CanCheckCaller(call) {
		return nil
	}
	arn, err := k.arn(ctx, call.Region, owner)
	if err != nil {
		return err
	}
	permit, err := k.calls.Permit(ctx, aws.Identity{Service: k.principal(), Caller: call})
	if err != nil {
		return classify(err)
	}
	// All AWS managed keys have the same attributes, which saves a read of KMS's records for each value.
	need := Use{Action: action, KeyARN: arn, Context: context}.permission()
	keys := aws.Keys(need.Conditions)
	keys.Add("kms:CallerAccount", call.Account)
	keys.Add("kms:ViaService", k.service+"."+call.Region+".amazonaws.com")
	keys.Add("kms:ResourceAliases", k.alias)
	keys.Add("kms:KeySpec", types.KeySpecSymmetricDefault)
	keys.Add("kms:KeyUsage", types.KeyUsageTypeEncryptDecrypt)
	keys.Add("kms:KeyOrigin", "AWS_KMS")
	keys.Add("kms:MultiRegion", "false")
	if action != types.OpDecrypt {
		keys.Add("kms:RequestAlias", k.alias)
	}
	grant := aws.Grant{Grantee: call.Principal, Issuer: call.Account}
	return classify(permit(ctx, need, aws.ResourcePolicy{Account: owner, Grants: []aws.Grant{grant}}))
}

func (k *DefaultKey) principal() string { return k.service + ".amazonaws.com" }

// arn returns the ARN of an account's key, which KMS creates on first use.
func (k *DefaultKey) arn(ctx context.Context, region, account string) (string, error) {
	if arn, ok := k.arns.Get(account, time.Now()); ok {
		return arn, nil
	}
	key, err := New(k.calls).Resolve(ctx, aws.Identity{Service: k.principal(), Account: account}, k.alias)
	if errors.Is(err, ErrNotCreated) || errors.Is(err, ErrNotEnabled) {
		// Data must stay readable on a full disk. No policy can name a key that does not exist, so any ID will do.
		const placeholder = "key/00000000-0000-0000-0000-000000000000"
		return aws.ARN{Service: types.Service, Region: region, Account: account, Resource: placeholder}.String(), nil
	}
	if err != nil {
		return "", err
	}
	k.arns.Put(account, key.ARN, time.Now().Add(cacheTime))
	return key.ARN, nil
}
