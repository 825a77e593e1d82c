package rds

import (
	"context"
	"crypto/rand"

	"github.com/mulgadc/spinifex/domains/kms/kmsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/rds"
)

// grantSecretKey lets RDS write a managed secret under the request's MasterUserSecretKmsKeyId. The result is zero if
// there is none, and has no ID for the default key of Secrets Manager, which needs no grant.
func (s *Service) grantSecretKey(ctx context.Context, call *aws.Call, r *request) (kmsapi.Grant, error) {
	id := value(r.MasterUserSecretKmsKeyId)
	if id == "" {
		return kmsapi.Grant{}, nil
	}
	caller := aws.Identity{Service: servicePrincipal, Caller: call}
	key, err := s.KMS.Resolve(ctx, caller, id)
	if err != nil {
		return kmsapi.Grant{}, keyError(id, err)
	}
	if !key.AWSManaged {
		// On AWS, the caller creates the secret, and so needs the permissions of a secret's writer.
		writer := aws.Identity{Service: "secretsmanager.amazonaws.com", Caller: call}
		err := kmsapi.Authorize(ctx, s.KMS, writer,
			kmsapi.Use{Action: "GenerateDataKey", KeyARN: key.ARN}, kmsapi.Use{Action: "Decrypt", KeyARN: key.ARN})
		if err != nil {
			return kmsapi.Grant{}, keyError(id, err)
		}
		request := kmsapi.GrantRequest{KeyARN: key.ARN, Name: "rds-secret-" + rand.Text()}
		grant, err := s.KMS.CreateGrant(ctx, caller, request)
		return grant, keyError(id, err)
	}
	defaultKey, err := s.KMS.Resolve(ctx, caller, kmsapi.AliasSecretsManager)
	if err != nil {
		return kmsapi.Grant{}, keyError(id, err)
	}
	if key.ARN != defaultKey.ARN {
		return kmsapi.Grant{}, aws.Errorf(api.CodeKMSKeyNotAccessibleFault,
			"MasterUserSecretKmsKeyId must be a customer managed key or %s.", kmsapi.AliasSecretsManager)
	}
	return kmsapi.Grant{KeyARN: key.ARN}, nil
}

func (s *Service) retireSecretKey(ctx context.Context, account string, grant kmsapi.Grant) error {
	if grant.ID == "" {
		return nil
	}
	return s.KMS.RetireGrant(ctx, aws.Identity{Service: servicePrincipal, Account: account}, grant)
}

// setSecretKey applies MasterUserSecretKmsKeyId, after ManageMasterUserPassword has been applied.
func (c *change) setSecretKey(d *database, wasManaged bool) error {
	requested := c.secretKey.KeyARN
	switch {
	case d.Managed && !wasManaged && d.SecretKey.KeyARN != "":
		return conflicting("The previous master user secret is still being deleted. Try again shortly.")
	case requested == "":
	case !d.Managed:
		return conflicting("MasterUserSecretKmsKeyId requires ManageMasterUserPassword.")
	case !wasManaged:
		d.SecretKey = c.secretKey
		c.usesSecretKey = true
	case requested != d.SecretKey.KeyARN:
		return conflicting("The KMS key of an existing master user secret cannot be changed.")
	}
	return nil
}

// customSecretKey returns the ARN of the managed secret's key, or "" for the default key.
func (d *database) customSecretKey() string {
	if d.SecretKey.ID == "" {
		return ""
	}
	return d.SecretKey.KeyARN
}
