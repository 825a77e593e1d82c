package ssm

import (
	"context"
	"encoding/base64"
	"errors"

	"github.com/mulgadc/spinifex/domains/kms/kmsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ssm"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// payload is what a new version seals: the value, or its ciphertext under a KMS key.
type payload struct {
	data     []byte
	keyID    string
	envelope bool
}

func asCaller(call *aws.Call) aws.Identity {
	return aws.Identity{Service: "ssm.amazonaws.com", Caller: call}
}

func encryptionContext(arn string) kmsapi.Context { return kmsapi.Context{"PARAMETER_ARN": arn} }

// keyFailure converts a refusal by KMS.
func keyFailure(err error) error {
	refused, ok := kmsapi.AsError(err)
	switch {
	case !ok:
		return err
	case errors.Is(err, kmsapi.ErrDenied):
		return aws.Errorf(kmsapi.CodeAccessDenied, "%s", refused.Message)
	}
	return aws.Errorf(api.CodeInvalidKeyId, "%s (Service: AWSKMS; Error Code: %s)", refused.Message, refused.Code)
}

func keyNeedsSecureString() error {
	return invalid("KeyId is allowed only for a parameter of type SecureString.")
}

// encrypt encrypts a request's value as the caller. Under the default key a value is only sealed. As in AWS,
// the standard tier needs kms:Encrypt and the advanced tier kms:GenerateDataKey.
func (s *Service) encrypt(
	ctx context.Context, call *aws.Call, name string, in *api.PutParameterRequest,
) (payload, error) {
	plain := []byte(*in.Value)
	keyID := resource.Value(in.KeyId)
	usesDefault := keyID == "" || keyID == kmsapi.AliasSSM
	if usesDefault && in.Type != nil && *in.Type != api.ParameterTypeSecureString {
		return payload{data: plain}, nil
	}
	snap, err := s.snapshot(ctx, call.Account)
	if err != nil {
		return payload{}, err
	}
	ref := parse(call, name)
	last := version{Tier: api.ParameterTierStandard}
	if p := records.Find[parameter](snap, ref.id()); p != nil {
		if !resource.Value(in.Overwrite) {
			return payload{}, alreadyExists()
		}
		last = *p.latest()
	}
	next, err := nextVersion(last, in)
	if err != nil {
		return payload{}, err
	}
	if usesDefault {
		return payload{data: plain}, s.authorizeDefaultWrite(ctx, call, ref.arn(), next.Type, next.Tier)
	}
	if next.Type != api.ParameterTypeSecureString {
		return payload{}, keyNeedsSecureString()
	}
	out := payload{keyID: keyID, envelope: next.Tier == api.ParameterTierAdvanced}
	context := encryptionContext(ref.arn())
	if out.envelope {
		out.data, _, err = kmsapi.SealEnvelope(ctx, s.keys, asCaller(call), keyID, plain, context)
	} else {
		out.data, _, err = s.keys.Encrypt(ctx, asCaller(call), keyID, plain, context)
	}
	return out, keyFailure(err)
}

// authorizeDefaultWrite checks that the caller may encrypt a new version with the default key, if it needs one.
func (s *Service) authorizeDefaultWrite(ctx context.Context, call *aws.Call, arn, kind, tier string) error {
	if kind != api.ParameterTypeSecureString {
		return nil
	}
	action := "Encrypt"
	if tier == api.ParameterTierAdvanced {
		action = "GenerateDataKey"
	}
	return keyFailure(s.defaultKey.Authorize(ctx, call, call.Account, action, encryptionContext(arn)))
}

// store puts a payload into a new version of p.
func (s *Service) store(p *parameter, v *version, value payload) (err error) {
	if value.keyID != "" && v.Type != api.ParameterTypeSecureString {
		return keyNeedsSecureString()
	}
	v.KeyID = value.keyID
	v.Envelope = value.envelope
	v.Sealed, err = s.host.Sealer.Seal(value.data, p.sealContext(v))
	return err
}

// valueOf returns a version's value as the caller. A SecureString stays encrypted unless decrypt is true.
func (s *Service) valueOf(ctx context.Context, call *aws.Call, p *parameter, v *version, decrypt bool) (string, error) {
	if v.Type == api.ParameterTypeSecureString && v.KeyID == "" {
		if !decrypt {
			return v.Sealed, nil
		}
		if err := s.defaultKey.Authorize(ctx, call, p.Account, "Decrypt", encryptionContext(s.arn(p))); err != nil {
			return "", keyFailure(err)
		}
	}
	data, err := s.host.Sealer.Open(v.Sealed, p.sealContext(v))
	switch {
	case err != nil || v.KeyID == "":
		return string(data), err
	case !decrypt:
		return base64.StdEncoding.EncodeToString(data), nil
	case v.Envelope:
		data, err = kmsapi.OpenEnvelope(ctx, s.keys, asCaller(call), data, encryptionContext(s.arn(p)))
	default:
		data, err = s.keys.Decrypt(ctx, asCaller(call), data, encryptionContext(s.arn(p)))
	}
	return string(data), keyFailure(err)
}
