package volumekeys

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/mulgadc/spinifex/domains/kms/kmsapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

// Keys manages volume keys. A refusal is a *kmsapi.Error; any other error is transient.
type Keys struct {
	kms     kmsapi.Keys
	enabled func(formats.Feature) bool
}

// New creates Keys. enabled is domainapi.Host.FormatEnabled.
func New(kms kmsapi.Keys, enabled func(formats.Feature) bool) *Keys {
	return &Keys{kms: kms, enabled: enabled}
}

// Request describes a key to create.
type Request struct {
	// Caller is a call of an operation with CallsAsCaller. It needs kms:DescribeKey and kms:CreateGrant.
	Caller *aws.Call
	// Service is the signing name of the disk's service, such as "rds".
	Service string
	// KMSKey is the ID, ARN or alias of a KMS key.
	KMSKey string
	// ContextName and ContextValue are the encryption context, such as "aws:rds:db-id" and the resource's ID.
	ContextName, ContextValue string
	// From is the key of an encrypted snapshot that is restored or copied. Its passphrase is wrapped again, for which
	// the caller needs kms:CreateGrant on its KMS key, or kms:Decrypt with EBS.
	// Without it, the passphrase is new.
	From machinesapi.VolumeKey
	// EBS also asks for the permissions that EBS does: kms:GenerateDataKeyWithoutPlaintext, and kms:ReEncrypt* with
	// From.
	EBS bool
}

func principal(service string) string { return service + ".amazonaws.com" }

func serviceOf(key machinesapi.VolumeKey) aws.Identity {
	return aws.Identity{Service: principal(key.Service), Account: key.Account}
}

func contextOf(key machinesapi.VolumeKey) kmsapi.Context {
	return kmsapi.Context{key.ContextName: key.ContextValue}
}

// Available returns a refusal while some node could not read the records of encrypted disks.
func (k *Keys) Available() error {
	if k.enabled(formats.EncryptedVolumes) {
		return nil
	}
	return &kmsapi.Error{
		Reason:  kmsapi.ErrNotEnabled,
		Code:    "UnsupportedOperation",
		Message: fmt.Sprintf(formats.NotEnabled, "Encrypted volumes"),
	}
}

// Resolve returns a KMS key if the caller can encrypt disks with it.
func (k *Keys) Resolve(ctx context.Context, caller *aws.Call, service, kmsKey string) (kmsapi.Key, error) {
	if err := k.Available(); err != nil {
		return kmsapi.Key{}, err
	}
	return k.kms.Resolve(ctx, aws.Identity{Service: principal(service), Caller: caller}, kmsKey)
}

// Create wraps a passphrase, and grants the service the right to unwrap it.
func (k *Keys) Create(ctx context.Context, r Request) (machinesapi.VolumeKey, error) {
	resolved, err := k.Resolve(ctx, r.Caller, r.Service, r.KMSKey)
	if err != nil {
		return machinesapi.VolumeKey{}, err
	}
	caller := aws.Identity{Service: principal(r.Service), Caller: r.Caller}
	if r.EBS {
		if err := kmsapi.Authorize(ctx, k.kms, caller, ebsUses(r, resolved.ARN)...); err != nil {
			return machinesapi.VolumeKey{}, err
		}
	}
	var secret []byte
	if !r.From.IsZero() {
		if secret, err = k.unwrapSource(ctx, caller, r); err != nil {
			return machinesapi.VolumeKey{}, err
		}
		defer clear(secret)
	}
	key := machinesapi.VolumeKey{
		KMSKey:       resolved.ARN,
		Account:      r.Caller.Account,
		Service:      r.Service,
		ContextName:  r.ContextName,
		ContextValue: r.ContextValue,
	}
	request := kmsapi.GrantRequest{KeyARN: key.KMSKey, Name: r.ContextValue, Context: contextOf(key)}
	grant, err := k.kms.CreateGrant(ctx, caller, request)
	if err != nil {
		return machinesapi.VolumeKey{}, err
	}
	key.Grant = grant.ID
	wrapped, err := k.wrap(ctx, key, secret)
	if err != nil {
		return machinesapi.VolumeKey{}, errors.Join(err, k.Retire(ctx, key))
	}
	key.Wrapped = base64.StdEncoding.EncodeToString(wrapped)
	return key, nil
}

func ebsUses(r Request, keyARN string) []kmsapi.Use {
	pairs := kmsapi.Context{r.ContextName: r.ContextValue}
	uses := []kmsapi.Use{{Action: "GenerateDataKeyWithoutPlaintext", KeyARN: keyARN, Context: pairs}}
	if r.From.IsZero() {
		return uses
	}
	return append(uses,
		kmsapi.Use{Action: "ReEncryptFrom", KeyARN: r.From.KMSKey, Context: contextOf(r.From), OtherKeyARN: keyARN},
		kmsapi.Use{Action: "ReEncryptTo", KeyARN: keyARN, Context: pairs, OtherKeyARN: r.From.KMSKey})
}

// unwrapSource returns the passphrase of r.From. Only EBS asks its callers for kms:Decrypt; other services use a
// temporary grant.
func (k *Keys) unwrapSource(ctx context.Context, caller aws.Identity, r Request) ([]byte, error) {
	if r.EBS || r.Caller.IsService() {
		return k.unwrap(ctx, caller, r.From)
	}
	request := kmsapi.GrantRequest{
		KeyARN: r.From.KMSKey, Name: "source-of-" + r.ContextValue, Context: contextOf(r.From),
	}
	grant, err := k.kms.CreateGrant(ctx, caller, request)
	if err != nil {
		return nil, err
	}
	service := aws.Identity{Service: caller.Service, Account: r.Caller.Account}
	secret, err := k.unwrap(ctx, service, r.From)
	return secret, errors.Join(err, k.kms.RetireGrant(context.WithoutCancel(ctx), service, grant))
}

// wrap encrypts a secret, or a new one if it is nil.
func (k *Keys) wrap(ctx context.Context, key machinesapi.VolumeKey, secret []byte) ([]byte, error) {
	if secret != nil {
		wrapped, _, err := k.kms.Encrypt(ctx, serviceOf(key), key.KMSKey, secret, contextOf(key))
		return wrapped, err
	}
	generated, err := k.kms.GenerateDataKey(ctx, serviceOf(key), key.KMSKey, contextOf(key))
	clear(generated.Plaintext)
	return generated.Ciphertext, err
}

func (k *Keys) unwrap(ctx context.Context, as aws.Identity, key machinesapi.VolumeKey) ([]byte, error) {
	wrapped, err := base64.StdEncoding.DecodeString(key.Wrapped)
	if err != nil {
		return nil, fmt.Errorf("decode the key of %s: %w", key.ContextValue, err)
	}
	return k.kms.Decrypt(ctx, as, wrapped, contextOf(key))
}

// Passphrase unwraps a key with its grant. The result is text, because QEMU accepts no other passphrase.
func (k *Keys) Passphrase(ctx context.Context, key machinesapi.VolumeKey) ([]byte, error) {
	secret, err := k.unwrap(ctx, serviceOf(key), key)
	if err != nil {
		return nil, err
	}
	defer clear(secret)
	return hex.AppendEncode(nil, secret), nil
}

// Check returns the error that opening a disk would get from KMS now. It accepts the zero key.
func (k *Keys) Check(ctx context.Context, key machinesapi.VolumeKey) error {
	if key.IsZero() {
		return nil
	}
	secret, err := k.unwrap(ctx, serviceOf(key), key)
	clear(secret)
	return err
}

// AuthorizeAttachment checks that a caller may let a machine open a disk, for which EBS creates a grant as the caller.
// It accepts the zero key.
func (k *Keys) AuthorizeAttachment(ctx context.Context, caller *aws.Call, key machinesapi.VolumeKey) error {
	if key.IsZero() || !kmsapi.CanCheckCaller(caller) {
		return nil
	}
	as := aws.Identity{Service: principal(key.Service), Caller: caller}
	use := kmsapi.Use{Action: "CreateGrant", KeyARN: key.KMSKey, Context: contextOf(key), Grantee: as.Service}
	return kmsapi.Authorize(ctx, k.kms, as, use)
}

// Retire deletes a key's grant. The key no longer opens disks, but still serves as Request.From. Retiring the zero key,
// or a key twice, is no error.
func (k *Keys) Retire(ctx context.Context, key machinesapi.VolumeKey) error {
	if key.Grant == "" {
		return nil
	}
	return k.kms.RetireGrant(ctx, serviceOf(key), kmsapi.Grant{KeyARN: key.KMSKey, ID: key.Grant})
}
