package secretsmanager

import (
	"context"
	"errors"
	"strings"

	"github.com/mulgadc/spinifex/domains/kms/kmsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/secretsmanager"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// validationVersion stands for the version ID when a key is tested before there is a value, as in AWS.
const validationVersion = "RequestToValidateKeyAccess"

// requestedKey returns the KeyID of a secret for a request's KmsKeyId. Under the default key a value is only sealed.
func requestedKey(given *string) string {
	if resource.Value(given) == kmsapi.AliasSecretsManager {
		return ""
	}
	return resource.Value(given)
}

// qualifiedKey returns the ARN of the secret's key or alias, so that a caller from another account uses the same key.
func (s *Service) qualifiedKey(c *secret) string {
	return qualifyKey(s.host.Region, c.Account, c.KeyID)
}

func qualifyKey(region, account, name string) string {
	switch {
	case strings.HasPrefix(name, "arn:"):
		return name
	case !strings.HasPrefix(name, "alias/"):
		name = "key/" + name
	}
	return aws.ARN{Service: "kms", Region: region, Account: account, Resource: name}.String()
}

func (c *secret) sealContext(versionID string) string { return c.ARN + " " + versionID }

func (c *secret) encryptionContext(versionID string) kmsapi.Context {
	return kmsapi.Context{"SecretARN": c.ARN, "SecretVersionId": versionID}
}

func asCaller(call *aws.Call) aws.Identity {
	return aws.Identity{Service: servicePrincipal, Caller: call}
}

// useDefaultKey authorizes a KMS action on a version under the default key, which another account cannot use.
func (s *Service) useDefaultKey(ctx context.Context, call *aws.Call, c *secret, action, versionID string) error {
	if call.Account == c.Account {
		return s.defaultKey.Authorize(ctx, call, c.Account, action, c.encryptionContext(versionID))
	}
	return aws.Errorf(api.CodeInvalidRequestException, "You can't access a secret from a different AWS account if you "+
		"encrypt the secret with the default KMS service key.")
}

// keyFailure converts a refusal by KMS. code is EncryptionFailure or DecryptionFailure.
func keyFailure(code string, err error) error {
	refused, ok := kmsapi.AsError(err)
	switch {
	case !ok:
		return err
	case errors.Is(err, kmsapi.ErrDenied):
		return aws.Errorf(kmsapi.CodeAccessDenied, "Access to KMS is not allowed. %s", refused.Message)
	}
	return aws.Errorf(code, "Secrets Manager can't use the secret's KMS key. %s: %s", refused.Code, refused.Message)
}

// encrypt encrypts a version's value with the secret's key, as the caller.
func (s *Service) encrypt(
	ctx context.Context, call *aws.Call, c *secret, versionID string, plain []byte,
) (stored encryptedValue, err error) {
	if c.KeyID == "" {
		err = s.useDefaultKey(ctx, call, c, "GenerateDataKey", versionID)
	} else {
		plain, stored.KeyARN, err = kmsapi.SealEnvelope(
			ctx, s.keys, asCaller(call), s.qualifiedKey(c), plain, c.encryptionContext(versionID))
	}
	if err != nil {
		return stored, keyFailure(api.CodeEncryptionFailure, err)
	}
	stored.Sealed, err = s.host.Sealer.Seal(plain, c.sealContext(versionID))
	return stored, err
}

// decrypt returns a version's value, as the caller.
func (s *Service) decrypt(ctx context.Context, call *aws.Call, c *secret, v *version) ([]byte, error) {
	if v.KeyARN == "" {
		if err := s.useDefaultKey(ctx, call, c, "Decrypt", v.ID); err != nil {
			return nil, keyFailure(api.CodeDecryptionFailure, err)
		}
	}
	opened, err := s.host.Sealer.Open(v.Sealed, c.sealContext(v.ID))
	if err != nil || v.KeyARN == "" {
		return opened, err
	}
	plain, err := kmsapi.OpenEnvelope(ctx, s.keys, asCaller(call), opened, c.encryptionContext(v.ID))
	return plain, keyFailure(api.CodeDecryptionFailure, err)
}

// checkKey tests whether the caller can encrypt and decrypt values with the secret's KMS key.
func (s *Service) checkKey(ctx context.Context, call *aws.Call, c *secret) error {
	if c.KeyID == "" {
		return nil
	}
	pairs := c.encryptionContext(validationVersion)
	key, err := s.keys.GenerateDataKey(ctx, asCaller(call), s.qualifiedKey(c), pairs)
	if err == nil {
		_, err = s.keys.Decrypt(ctx, asCaller(call), key.Ciphertext, pairs)
	}
	return keyFailure(api.CodeEncryptionFailure, err)
}

// reEncrypt returns the current, previous and pending versions under the secret's key, by ID. As in AWS, a version that
// the caller cannot decrypt keeps its key.
func (s *Service) reEncrypt(ctx context.Context, call *aws.Call, c *secret) (map[string]encryptedValue, error) {
	moved := map[string]encryptedValue{}
	for _, stage := range []string{stageCurrent, stagePrevious, stagePending} {
		v := c.version(c.Stages[stage])
		if v == nil {
			continue
		}
		plain, err := s.decrypt(ctx, call, c, v)
		if refusal(err) != nil {
			continue
		}
		if err != nil {
			return nil, err
		}
		if moved[v.ID], err = s.encrypt(ctx, call, c, v.ID, plain); err != nil {
			return nil, err
		}
	}
	return moved, nil
}
