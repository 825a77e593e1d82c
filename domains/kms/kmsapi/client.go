package kmsapi

import (
	"context"
	"errors"
	"fmt"

	"github.com/mulgadc/spinifex/foundation/aws"
	types "github.com/mulgadc/spinifex/foundation/aws/api/kms"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// maxKeyIDLength is the API's limit for a key's ID, ARN or alias.
const maxKeyIDLength = 2048

// client implements Keys with the operations of the KMS API.
type client struct {
	// call runs an operation. It returns the output, either in blank or in a new value of the same type.
	call func(ctx context.Context, as aws.Identity, operation string, in, blank any) (any, error)
}

// New returns the Keys of a service that runs in a daemon.
func New(calls aws.Invoker) Keys {
	call := func(ctx context.Context, as aws.Identity, operation string, in, _ any) (any, error) {
		return calls.Invoke(ctx, as, types.Service, operation, in)
	}
	return localClient{client: client{call: call}, calls: calls}
}

func invoke[Out any](ctx context.Context, c client, as aws.Identity, operation string, in any) (*Out, error) {
	if as.Caller != nil && as.Caller.Principal == aws.Anonymous {
		const message = "Anonymous requests cannot use KMS keys."
		return nil, &Error{Reason: ErrDenied, Code: CodeAccessDenied, Message: message}
	}
	out, err := c.call(ctx, as, operation, in, new(Out))
	if err != nil {
		return nil, classify(err)
	}
	typed, ok := out.(*Out)
	if !ok {
		return nil, fmt.Errorf("kms %s returned %T, want %T", operation, out, typed)
	}
	return typed, nil
}

// checkKeyID reports a key ID that would fail input validation as a key that does not exist.
func checkKeyID(keyID string) error {
	if keyID == "" || len(keyID) > maxKeyIDLength {
		return &Error{Reason: ErrNotFound, Code: types.CodeNotFoundException, Message: "Invalid keyId."}
	}
	return nil
}

// Resolve implements Keys.
func (c client) Resolve(ctx context.Context, as aws.Identity, keyID string) (Key, error) {
	if err := checkKeyID(keyID); err != nil {
		return Key{}, err
	}
	out, err := invoke[types.DescribeKeyResponse](ctx, c, as, types.OpDescribeKey,
		&types.DescribeKeyRequest{KeyId: &keyID})
	if err != nil {
		return Key{}, err
	}
	described := out.KeyMetadata
	arn := resource.Value(described.Arn)
	if resource.Value(described.KeySpec) != types.KeySpecSymmetricDefault {
		return Key{}, classify(aws.Errorf(types.CodeInvalidKeyUsageException,
			"%s is not a symmetric encryption key.", arn))
	}
	if err := StateError(arn, resource.Value(described.KeyState)); err != nil {
		return Key{}, classify(err)
	}
	managed := resource.Value(described.KeyManager) == types.KeyManagerTypeAWS
	return Key{ARN: arn, ID: resource.Value(described.KeyId), AWSManaged: managed}, nil
}

// StateError returns the API's error for using a key in a state, or nil if the key is enabled.
func StateError(arn, state string) error {
	switch state {
	case types.KeyStateEnabled:
		return nil
	case types.KeyStateDisabled:
		return aws.Errorf(types.CodeDisabledException, "%s is disabled.", arn)
	case types.KeyStatePendingDeletion:
		return aws.Errorf(types.CodeKMSInvalidStateException, "%s%s", arn, PendingDeletionSuffix)
	}
	return aws.Errorf(types.CodeKMSInvalidStateException, "%s is pending import.", arn)
}

// GenerateDataKey implements Keys.
func (c client) GenerateDataKey(ctx context.Context, as aws.Identity, keyID string, context Context) (DataKey, error) {
	if err := checkKeyID(keyID); err != nil {
		return DataKey{}, err
	}
	in := &types.GenerateDataKeyRequest{
		KeyId: &keyID, KeySpec: new(types.DataKeySpecAes256), EncryptionContext: context,
	}
	out, err := invoke[types.GenerateDataKeyResponse](ctx, c, as, types.OpGenerateDataKey, in)
	if err != nil {
		return DataKey{}, err
	}
	return DataKey{KeyARN: resource.Value(out.KeyId), Plaintext: out.Plaintext, Ciphertext: out.CiphertextBlob}, nil
}

// Encrypt implements Keys.
func (c client) Encrypt(
	ctx context.Context, as aws.Identity, keyID string, plaintext []byte, context Context,
) ([]byte, string, error) {
	if err := checkKeyID(keyID); err != nil {
		return nil, "", err
	}
	in := &types.EncryptRequest{KeyId: &keyID, Plaintext: plaintext, EncryptionContext: context}
	out, err := invoke[types.EncryptResponse](ctx, c, as, types.OpEncrypt, in)
	if err != nil {
		return nil, "", err
	}
	return out.CiphertextBlob, resource.Value(out.KeyId), nil
}

// Decrypt implements Keys.
func (c client) Decrypt(ctx context.Context, as aws.Identity, ciphertext []byte, context Context) ([]byte, error) {
	in := &types.DecryptRequest{CiphertextBlob: ciphertext, EncryptionContext: context}
	out, err := invoke[types.DecryptResponse](ctx, c, as, types.OpDecrypt, in)
	if err != nil {
		return nil, err
	}
	return out.Plaintext, nil
}

// CreateGrant implements Keys.
func (c client) CreateGrant(ctx context.Context, as aws.Identity, request GrantRequest) (Grant, error) {
	in := &types.CreateGrantRequest{
		KeyId:             &request.KeyARN,
		GranteePrincipal:  &as.Service,
		RetiringPrincipal: &as.Service,
		Operations: []string{
			types.GrantOperationDecrypt,
			types.GrantOperationDescribeKey,
			types.GrantOperationEncrypt,
			types.GrantOperationGenerateDataKey,
			types.GrantOperationCreateGrant,
			types.GrantOperationRetireGrant,
		},
	}
	if request.Name != "" {
		in.Name = &request.Name
	}
	if len(request.Context) > 0 {
		in.Constraints = &types.GrantConstraints{EncryptionContextSubset: request.Context}
	}
	out, err := invoke[types.CreateGrantResponse](ctx, c, as, types.OpCreateGrant, in)
	if err != nil {
		return Grant{}, err
	}
	return Grant{KeyARN: request.KeyARN, ID: resource.Value(out.GrantId)}, nil
}

// RetireGrant implements Keys.
func (c client) RetireGrant(ctx context.Context, as aws.Identity, grant Grant) error {
	in := &types.RetireGrantRequest{KeyId: &grant.KeyARN, GrantId: &grant.ID}
	_, err := c.call(ctx, as, types.OpRetireGrant, in, &struct{}{})
	if err = classify(err); errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}
