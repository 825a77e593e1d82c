package kmsapi

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/awstest"
)

// failingKMS fails every operation, but evaluates permissions.
type failingKMS struct {
	awstest.Invoker
	err error
}

func (f *failingKMS) Invoke(context.Context, aws.Identity, string, string, any) (any, error) {
	return nil, f.err
}

func TestDefaultKey_KMSFails(t *testing.T) {
	calls := &failingKMS{err: errors.Join(ErrNotCreated, aws.Unavailable("The disk is full."))}
	key := NewDefaultKey(calls, AliasSSM)
	call := &aws.Call{Account: "111111111111", Key: &aws.CallerKey{}, Forwarded: aws.Keys{}}
	decrypt := func() error { return key.Authorize(t.Context(), call, call.Account, "Decrypt", nil) }
	assert.NoError(t, decrypt(), "data stays readable if the key cannot be created")

	calls.Permits = func(aws.Identity) (aws.Permit, error) {
		return func(context.Context, aws.Permission, aws.ResourcePolicy) error {
			return aws.Errorf(CodeAccessDenied, "denied")
		}, nil
	}
	assert.ErrorIs(t, decrypt(), ErrDenied)

	calls.err = aws.Unavailable("The records are unavailable.")
	assert.ErrorIs(t, decrypt(), calls.err, "a key that may exist could be denied by its ARN")

	call.Forwarded = nil
	assert.NoError(t, decrypt(), "an earlier release's gateway sends the key, but not the client's network")
}
