package rds

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"net/http"

	"github.com/mulgadc/spinifex/domains/kms/kmsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/rds"
)

// futureSecret returns the name and ARN of a request's managed secret, with "*" for the parts that are generated later.
func (s *Service) futureSecret(call *aws.Call, r *request) (name, arn string) {
	name = "rds!db-*"
	if r.DBInstanceIdentifier == nil && r.DBClusterIdentifier != nil {
		name = "rds!cluster-*"
	}
	secret := aws.ARN{Service: "secretsmanager", Region: s.Region, Account: call.Account, Resource: "secret:" + name}
	return name, secret.String()
}

// authorizeSecret checks the permissions to create or rotate a managed secret, which AWS does as the caller.
func (s *Service) authorizeSecret(ctx context.Context, call *aws.Call, r *request) error {
	if !kmsapi.CanCheckCaller(call) {
		return nil
	}
	existing, err := s.existingSecret(ctx, call, r)
	switch {
	case err != nil:
		return err
	case existing != "" && r.RotateMasterUserPassword:
		return s.callerMay(ctx, call, aws.Permission{Action: "secretsmanager:RotateSecret", Resource: existing})
	case existing != "" || !value(r.ManageMasterUserPassword):
		return nil
	}
	caller := aws.Identity{Service: servicePrincipal, Caller: call}
	if value(r.MasterUserSecretKmsKeyId) == "" {
		_, err := s.KMS.Resolve(ctx, caller, kmsapi.AliasSecretsManager)
		if err != nil && !errors.Is(err, kmsapi.ErrNotEnabled) {
			return keyError(kmsapi.AliasSecretsManager, err)
		}
	}
	name, arn := s.futureSecret(call, r)
	keys := aws.Keys{"secretsmanager:Name": {name}}
	keys.Add("secretsmanager:KmsKeyId", value(r.MasterUserSecretKmsKeyId))
	for _, action := range []string{"secretsmanager:CreateSecret", "secretsmanager:TagResource"} {
		if err := s.callerMay(ctx, call, aws.Permission{Action: action, Resource: arn, Conditions: keys}); err != nil {
			return err
		}
	}
	return nil
}

// existingSecret returns the ARN of the managed secret that a request concerns, or "".
func (s *Service) existingSecret(ctx context.Context, call *aws.Call, r *request) (string, error) {
	if !value(r.ManageMasterUserPassword) && !r.RotateMasterUserPassword {
		return "", nil
	}
	account, err := s.read(ctx, call)
	if err != nil {
		return "", err
	}
	var d *database
	if r.DBInstanceIdentifier != nil {
		d, _ = findInstance(account, instances.name(call, r.DBInstanceIdentifier))
	} else {
		d = findCluster(account, clusters.name(call, r.DBClusterIdentifier))
	}
	if d == nil || !d.Managed {
		return "", nil
	}
	_, future := s.futureSecret(call, r)
	return cmp.Or(d.SecretARN, future), nil
}

// callerMay evaluates a permission as for a call that RDS makes as its caller.
func (s *Service) callerMay(ctx context.Context, call *aws.Call, need aws.Permission) error {
	may, err := s.Client(aws.Identity{Service: servicePrincipal, Caller: call}).Permit(ctx)
	if err != nil {
		return err
	}
	err = may(ctx, need, aws.ResourcePolicy{})
	if denial, ok := errors.AsType[*aws.Error](err); ok && denial.Status < http.StatusInternalServerError {
		return &aws.Error{Code: "AccessDenied", Status: http.StatusForbidden, Message: denial.Message}
	}
	return err
}

// grantSecretKey lets RDS write a managed secret under the request's MasterUserSecretKmsKeyId. The result is zero if
// there is none, and has no ID for the default key of Secrets Manager, which needs no grant.
func (s *Service) grantSecretKey(ctx context.Context, call *aws.Call, r *request) (kmsapi.Grant, error) {
	if err := s.authorizeSecret(ctx, call, r); err != nil {
		return kmsapi.Grant{}, err
	}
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
		_, arn := s.futureSecret(call, r)
		pairs := kmsapi.Context{"SecretARN": arn, "SecretVersionId": "RequestToValidateKeyAccess"}
		err := kmsapi.Authorize(ctx, s.KMS, writer,
			kmsapi.Use{Action: "GenerateDataKey", KeyARN: key.ARN, Context: pairs},
			kmsapi.Use{Action: "Decrypt", KeyARN: key.ARN, Context: pairs})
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
