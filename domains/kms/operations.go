package kms

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/kms"
)

func (s *Service) operations() []aws.Operation {
	return slices.Concat(
		s.keyOperations(),
		s.settingOperations(),
		s.materialOperations(),
		s.aliasOperations(),
		s.grantOperations(),
		s.encryptionOperations(),
		s.dataKeyOperations(),
		s.signingOperations(),
	)
}

// onKey returns a read-only operation that is authorized against one key.
func onKey[In, Out any](
	name string, handler func(context.Context, *aws.Call, In) (Out, error), ref func(*aws.Call, In) aws.Ref,
) aws.Operation {
	op := aws.NewOperation(api.Service, name, false, nil, handler)
	return aws.WithRefs(op, func(call *aws.Call, in In) []aws.Ref { return []aws.Ref{ref(call, in)} })
}

// managing is onKey for an operation that has no condition keys of its own and accepts no alias.
func managing[In, Out any](
	name string, handler func(context.Context, *aws.Call, In) (Out, error), field func(In) **string,
) aws.Operation {
	return onKey(name, handler, func(_ *aws.Call, in In) aws.Ref { return keyRef(field(in), nil) })
}

// using is onKey for a cryptographic operation, which accepts aliases and is audited.
func using[In, Out any](
	name string, handler func(context.Context, *aws.Call, In) (Out, error), key func(In) (**string, conditions),
) aws.Operation {
	return onKey(name, handler, func(_ *aws.Call, in In) aws.Ref { return keyOrAliasRef(key(in)) }).InAudit()
}

func mutating(op aws.Operation) aws.Operation {
	op.Mutating = true
	return op
}

// planCreateKey authorizes a new key. As in AWS, policies see the requested tags as its resource tags too.
func planCreateKey(p *aws.Plan, in *api.CreateKeyRequest) error {
	maps.Copy(p.Keys, keyConditions(p.Call, requestedKey(p.Call, in), nil))
	for _, tag := range in.Tags {
		p.Keys.AddTag("aws:ResourceTag/", valueOr(tag.TagKey, ""), valueOr(tag.TagValue, ""))
	}
	p.On(aws.AnyResource, aws.Keys(bypassConditions(in.BypassPolicyLockoutSafetyCheck)))
	if len(in.Tags) > 0 {
		p.Need(action(api.OpTagResource), arnOf(p.Call.Region, p.Call.Account, "key/*"), nil)
	}
	return nil
}

func (s *Service) keyOperations() []aws.Operation {
	create := aws.NewOperation(api.Service, api.OpCreateKey, true, nil, s.CreateKey)
	create = create.WithQuota(aws.Use{Dimension: keysDimension, Amount: 1})
	create.CallsAsCaller = true // for the lockout check
	return []aws.Operation{
		aws.WithPlan(create, planCreateKey),
		aws.NewOperation(api.Service, api.OpListKeys, false, nil, s.ListKeys),
		onKey(api.OpDescribeKey, s.DescribeKey, func(_ *aws.Call, in *api.DescribeKeyRequest) aws.Ref {
			return keyOrAliasRef(&in.KeyId, conditions{})
		}),
		mutating(managing(api.OpEnableKey, s.EnableKey, func(in *api.EnableKeyRequest) **string { return &in.KeyId })),
		mutating(managing(api.OpDisableKey, s.DisableKey,
			func(in *api.DisableKeyRequest) **string { return &in.KeyId })),
		mutating(onKey(api.OpScheduleKeyDeletion, s.ScheduleKeyDeletion,
			func(_ *aws.Call, in *api.ScheduleKeyDeletionRequest) aws.Ref {
				days := strconv.Itoa(int(valueOr(in.PendingWindowInDays, maxWindowDays)))
				return keyRef(&in.KeyId, condition("kms:ScheduleKeyDeletionPendingWindowInDays", days))
			})),
		mutating(managing(api.OpCancelKeyDeletion, s.CancelKeyDeletion,
			func(in *api.CancelKeyDeletionRequest) **string { return &in.KeyId })),
	}
}

func (s *Service) settingOperations() []aws.Operation {
	putPolicy := onKey(api.OpPutKeyPolicy, s.PutKeyPolicy, func(_ *aws.Call, in *api.PutKeyPolicyRequest) aws.Ref {
		return keyRef(&in.KeyId, bypassConditions(in.BypassPolicyLockoutSafetyCheck))
	})
	putPolicy.CallsAsCaller = true // for the lockout check
	return []aws.Operation{
		mutating(putPolicy),
		managing(api.OpGetKeyPolicy, s.GetKeyPolicy, func(in *api.GetKeyPolicyRequest) **string { return &in.KeyId }),
		managing(api.OpListKeyPolicies, s.ListKeyPolicies,
			func(in *api.ListKeyPoliciesRequest) **string { return &in.KeyId }),
		mutating(managing(api.OpUpdateKeyDescription, s.UpdateKeyDescription,
			func(in *api.UpdateKeyDescriptionRequest) **string { return &in.KeyId })),
		mutating(managing(api.OpTagResource, s.TagResource,
			func(in *api.TagResourceRequest) **string { return &in.KeyId })),
		mutating(managing(api.OpUntagResource, s.UntagResource,
			func(in *api.UntagResourceRequest) **string { return &in.KeyId })),
		managing(api.OpListResourceTags, s.ListResourceTags,
			func(in *api.ListResourceTagsRequest) **string { return &in.KeyId }),
	}
}

func (s *Service) materialOperations() []aws.Operation {
	return []aws.Operation{
		mutating(onKey(api.OpEnableKeyRotation, s.EnableKeyRotation,
			func(_ *aws.Call, in *api.EnableKeyRotationRequest) aws.Ref {
				days := strconv.Itoa(int(valueOr(in.RotationPeriodInDays, defaultRotationDays)))
				return keyRef(&in.KeyId, condition("kms:RotationPeriodInDays", days))
			})),
		mutating(managing(api.OpDisableKeyRotation, s.DisableKeyRotation,
			func(in *api.DisableKeyRotationRequest) **string { return &in.KeyId })),
		managing(api.OpGetKeyRotationStatus, s.GetKeyRotationStatus,
			func(in *api.GetKeyRotationStatusRequest) **string { return &in.KeyId }),
		mutating(managing(api.OpRotateKeyOnDemand, s.RotateKeyOnDemand,
			func(in *api.RotateKeyOnDemandRequest) **string { return &in.KeyId })),
		managing(api.OpListKeyRotations, s.ListKeyRotations,
			func(in *api.ListKeyRotationsRequest) **string { return &in.KeyId }),

		onKey(api.OpGetParametersForImport, s.GetParametersForImport,
			func(_ *aws.Call, in *api.GetParametersForImportRequest) aws.Ref {
				c := condition("kms:WrappingAlgorithm", valueOr(in.WrappingAlgorithm, ""))
				return keyRef(&in.KeyId, c.with("kms:WrappingKeySpec", valueOr(in.WrappingKeySpec, "")))
			}).InAudit(),
		mutating(onKey(api.OpImportKeyMaterial, s.ImportKeyMaterial,
			func(_ *aws.Call, in *api.ImportKeyMaterialRequest) aws.Ref {
				c := condition("kms:ExpirationModel", expirationModelOf(in))
				if in.ValidTo != nil {
					c = c.with("kms:ValidTo", in.ValidTo.UTC().Format(time.RFC3339))
				}
				return keyRef(&in.KeyId, c)
			})),
		mutating(managing(api.OpDeleteImportedKeyMaterial, s.DeleteImportedKeyMaterial,
			func(in *api.DeleteImportedKeyMaterialRequest) **string { return &in.KeyId })),
	}
}

// onAlias returns an operation that needs permission on an alias and on the keys that it involves.
func onAlias[In any](
	name string, handler func(context.Context, *aws.Call, In) (*none, error),
	alias func(In) *string, refs func(In) []aws.Ref,
) aws.Operation {
	resources := func(call *aws.Call, in In) []string {
		return []string{arnOf(call.Region, call.Account, valueOr(alias(in), ""))}
	}
	op := aws.NewOperation(api.Service, name, true, resources, handler)
	return aws.WithRefs(op, func(_ *aws.Call, in In) []aws.Ref { return refs(in) })
}

// currentTarget refers to the key that an alias points to. The handler rejects a name that is not an alias's.
func currentTarget(name *string) []aws.Ref {
	if !strings.HasPrefix(valueOr(name, ""), aliasPrefix) {
		return nil
	}
	return []aws.Ref{{Type: refKeyOrAlias, Name: *name}}
}

func (s *Service) aliasOperations() []aws.Operation {
	return []aws.Operation{
		onAlias(api.OpCreateAlias, s.CreateAlias,
			func(in *api.CreateAliasRequest) *string { return in.AliasName },
			func(in *api.CreateAliasRequest) []aws.Ref { return []aws.Ref{keyRef(&in.TargetKeyId, nil)} }),
		onAlias(api.OpUpdateAlias, s.UpdateAlias,
			func(in *api.UpdateAliasRequest) *string { return in.AliasName },
			func(in *api.UpdateAliasRequest) []aws.Ref {
				return append(currentTarget(in.AliasName), keyRef(&in.TargetKeyId, nil))
			}),
		onAlias(api.OpDeleteAlias, s.DeleteAlias,
			func(in *api.DeleteAliasRequest) *string { return in.AliasName },
			func(in *api.DeleteAliasRequest) []aws.Ref { return currentTarget(in.AliasName) }),
		aws.NewOperation(api.Service, api.OpListAliases, false, nil, s.ListAliases),
	}
}

func (s *Service) grantOperations() []aws.Operation {
	return []aws.Operation{
		mutating(onKey(api.OpCreateGrant, s.CreateGrant, func(call *aws.Call, in *api.CreateGrantRequest) aws.Ref {
			return keyRef(&in.KeyId, createGrantConditions(call, in))
		})),
		onKey(api.OpListGrants, s.ListGrants, func(call *aws.Call, in *api.ListGrantsRequest) aws.Ref {
			return keyRef(&in.KeyId, grantCallConditions(call))
		}),
		mutating(onKey(api.OpRevokeGrant, s.RevokeGrant, func(call *aws.Call, in *api.RevokeGrantRequest) aws.Ref {
			return keyRef(&in.KeyId, grantCallConditions(call))
		})),
		mutating(onKey(api.OpRetireGrant, s.RetireGrant, func(_ *aws.Call, in *api.RetireGrantRequest) aws.Ref {
			keyID, grantID, ok := grantToRetire(in)
			if !ok {
				return aws.Ref{Type: refBadGrant}
			}
			return aws.Ref{Type: refKey, Name: keyID, Conditions: condition(condGrantID, grantID)}
		})),
		aws.NewOperation(api.Service, api.OpListRetirableGrants, false, nil, s.ListRetirableGrants),
	}
}

func (s *Service) encryptionOperations() []aws.Operation {
	reEncrypt := aws.NewOperation(api.Service, api.OpReEncrypt, false, nil, s.ReEncrypt).InAudit()
	return []aws.Operation{
		using(api.OpEncrypt, s.Encrypt, func(in *api.EncryptRequest) (**string, conditions) {
			return &in.KeyId, encryptionConditions(in.EncryptionContext, in.EncryptionAlgorithm)
		}),
		onKey(api.OpDecrypt, s.Decrypt, func(call *aws.Call, in *api.DecryptRequest) aws.Ref {
			c := encryptionConditions(in.EncryptionContext, in.EncryptionAlgorithm)
			return sourceRef(call, &in.KeyId, in.CiphertextBlob, c)
		}).InAudit(),
		aws.WithRefs(reEncrypt, reEncryptRefs),
	}
}

func reEncryptRefs(call *aws.Call, in *api.ReEncryptRequest) []aws.Ref {
	from := encryptionConditions(in.SourceEncryptionContext, in.SourceEncryptionAlgorithm)
	to := encryptionConditions(in.DestinationEncryptionContext, in.DestinationEncryptionAlgorithm)
	source := sourceRef(call, &in.SourceKeyId, in.CiphertextBlob, from)
	source.Action = action(api.GrantOperationReEncryptFrom)
	destination := keyOrAliasRef(&in.DestinationKeyId, to)
	destination.Action = action(api.GrantOperationReEncryptTo)
	from[condSameKey] = []string{destination.Name}
	to[condSameKey] = []string{source.Name}
	return []aws.Ref{source, destination}
}

func (s *Service) dataKeyOperations() []aws.Operation {
	pair := func(context map[string]string, spec *string) conditions {
		return encryptionConditions(context, nil).with("kms:DataKeyPairSpec", valueOr(spec, ""))
	}
	return []aws.Operation{
		using(api.OpGenerateDataKey, s.GenerateDataKey, func(in *api.GenerateDataKeyRequest) (**string, conditions) {
			return &in.KeyId, encryptionConditions(in.EncryptionContext, nil)
		}),
		using(api.OpGenerateDataKeyWithoutPlaintext, s.GenerateDataKeyWithoutPlaintext,
			func(in *api.GenerateDataKeyWithoutPlaintextRequest) (**string, conditions) {
				return &in.KeyId, encryptionConditions(in.EncryptionContext, nil)
			}),
		using(api.OpGenerateDataKeyPair, s.GenerateDataKeyPair,
			func(in *api.GenerateDataKeyPairRequest) (**string, conditions) {
				return &in.KeyId, pair(in.EncryptionContext, in.KeyPairSpec)
			}),
		using(api.OpGenerateDataKeyPairWithoutPlaintext, s.GenerateDataKeyPairWithoutPlaintext,
			func(in *api.GenerateDataKeyPairWithoutPlaintextRequest) (**string, conditions) {
				return &in.KeyId, pair(in.EncryptionContext, in.KeyPairSpec)
			}),
		aws.NewOperation(api.Service, api.OpGenerateRandom, false, nil, s.GenerateRandom),
	}
}

func (s *Service) signingOperations() []aws.Operation {
	signing := func(algorithm, messageType *string) conditions {
		c := condition("kms:SigningAlgorithm", valueOr(algorithm, ""))
		return c.with("kms:MessageType", valueOr(messageType, api.MessageTypeRAW))
	}
	return []aws.Operation{
		using(api.OpSign, s.Sign, func(in *api.SignRequest) (**string, conditions) {
			return &in.KeyId, signing(in.SigningAlgorithm, in.MessageType)
		}),
		using(api.OpVerify, s.Verify, func(in *api.VerifyRequest) (**string, conditions) {
			return &in.KeyId, signing(in.SigningAlgorithm, in.MessageType)
		}),
		using(api.OpGenerateMac, s.GenerateMac, func(in *api.GenerateMacRequest) (**string, conditions) {
			return &in.KeyId, condition("kms:MacAlgorithm", valueOr(in.MacAlgorithm, ""))
		}),
		using(api.OpVerifyMac, s.VerifyMac, func(in *api.VerifyMacRequest) (**string, conditions) {
			return &in.KeyId, condition("kms:MacAlgorithm", valueOr(in.MacAlgorithm, ""))
		}),
		using(api.OpDeriveSharedSecret, s.DeriveSharedSecret,
			func(in *api.DeriveSharedSecretRequest) (**string, conditions) {
				return &in.KeyId, condition("kms:KeyAgreementAlgorithm", valueOr(in.KeyAgreementAlgorithm, ""))
			}),
		onKey(api.OpGetPublicKey, s.GetPublicKey, func(_ *aws.Call, in *api.GetPublicKeyRequest) aws.Ref {
			return keyOrAliasRef(&in.KeyId, conditions{})
		}),
	}
}
