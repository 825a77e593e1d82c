package ecr

import (
	"cmp"
	"context"

	"github.com/mulgadc/spinifex/domains/kms/kmsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ecr"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

const servicePrincipal = "ecr.amazonaws.com"

// repositoryKMS is the key of a repository with the encryption type KMS.
type repositoryKMS struct {
	// RepositoryARN is in the encryption context.
	RepositoryARN string `json:"repository_arn"`
	// Grant lets ECR use the key, so that pushes and pulls need no KMS permission.
	Grant kmsapi.Grant `json:"grant"`
	// WrappedKey is the data key of all the repository's blobs, as KMS encrypted it.
	WrappedKey []byte `json:"wrapped_key"`
}

func (k *repositoryKMS) context() kmsapi.Context {
	return kmsapi.Context{"aws:ecr:arn": k.RepositoryARN}
}

// identity is ECR itself, acting for a repository with a KMS key.
func (r *repository) identity() aws.Identity {
	return aws.Identity{Service: servicePrincipal, Account: r.Account, SourceARN: r.KMS.RepositoryARN}
}

// blobRow returns the key of the row of some content. A repository with a KMS key shares none with other repositories.
func (r *repository) blobRow(digest string) string {
	if r.KMS != nil {
		return r.row(blobRows, digest)
	}
	return blobRows + digest
}

func (r *repository) encryptionConfiguration() *api.EncryptionConfiguration {
	if r.KMS == nil {
		return &api.EncryptionConfiguration{EncryptionType: new(api.EncryptionTypeAes256)}
	}
	return &api.EncryptionConfiguration{EncryptionType: new(api.EncryptionTypeKMS), KmsKey: &r.KMS.Grant.KeyARN}
}

// kmsError converts a refusal by KMS to ECR's error.
func kmsError(err error) error {
	refusal, ok := kmsapi.AsError(err)
	if !ok {
		return err
	}
	failure := aws.Errorf(api.CodeKmsException, "%s", refusal)
	failure.Detail = &api.KmsException{KmsError: &refusal.Code}
	return failure
}

// setUpEncryption gives a new repository the key that c asks for, if any. After an error no grant is left.
func (s *Service) setUpEncryption(ctx context.Context, call *aws.Call, r *repository,
	c *api.EncryptionConfiguration) error {
	switch {
	case c == nil, *c.EncryptionType == api.EncryptionTypeAes256 && resource.Value(c.KmsKey) == "":
		return nil
	case *c.EncryptionType != api.EncryptionTypeKMS:
		return invalid("The encryptionType must be AES256, without a kmsKey, or KMS.")
	case r.Account != call.Account:
		return invalid("Only the registry's own account can create a repository with the encryptionType KMS.")
	case !s.host.FormatEnabled(formats.EncryptedBlobs), !s.host.FormatEnabled(formats.KMS):
		return invalid(formats.NotEnabled, "The encryptionType KMS")
	}
	caller := aws.Identity{Service: servicePrincipal, Caller: call}
	key, err := s.keys.Resolve(ctx, caller, cmp.Or(resource.Value(c.KmsKey), kmsapi.AliasECR))
	if err != nil {
		return kmsError(err)
	}
	k := &repositoryKMS{RepositoryARN: s.arn(r)}
	request := kmsapi.GrantRequest{KeyARN: key.ARN, Name: r.ID, Context: k.context()}
	if k.Grant, err = s.keys.CreateGrant(ctx, caller, request); err != nil {
		return kmsError(err)
	}
	r.KMS = k
	generated, err := s.keys.GenerateDataKey(ctx, r.identity(), key.ARN, k.context())
	if err != nil {
		s.abandonGrant(ctx, r)
		return kmsError(err)
	}
	k.WrappedKey = generated.Ciphertext
	return nil
}

// abandonGrant retires the grant of a repository that was not created.
func (s *Service) abandonGrant(ctx context.Context, r *repository) {
	if err := s.retireGrant(context.WithoutCancel(ctx), r); err != nil {
		s.host.Log.Warn("cannot retire an unused KMS grant", "repository", s.arn(r), "error", err)
	}
}

// retireGrant returns only errors that are worth a retry. If KMS refuses, the key's owner can revoke the grant.
func (s store) retireGrant(ctx context.Context, r *repository) error {
	if r.KMS == nil {
		return nil
	}
	err := s.keys.RetireGrant(ctx, r.identity(), r.KMS.Grant)
	if _, refused := kmsapi.AsError(err); refused {
		return nil
	}
	return err
}

// dataKey returns nil for a repository without a KMS key. Nothing is cached, so a disabled key fails the next request.
func (s store) dataKey(ctx context.Context, r *repository) ([]byte, error) {
	if r.KMS == nil {
		return nil, nil
	}
	key, err := s.keys.Decrypt(ctx, r.identity(), r.KMS.WrappedKey, r.KMS.context())
	return key, kmsError(err)
}

// blobsOf returns the store in which a repository's blobs are written and read.
func (s store) blobsOf(ctx context.Context, r *repository) (objectstore.Store, error) {
	if r.KMS == nil {
		return s.blobs, nil
	}
	key, err := s.dataKey(ctx, r)
	if err != nil {
		return nil, err
	}
	return objectstore.Encrypting(s.blobs, key)
}
