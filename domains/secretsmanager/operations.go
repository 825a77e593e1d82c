package secretsmanager

import (
	"cmp"
	"context"
	"strconv"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/secretsmanager"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	reads  = false
	writes = true
)

func (s *Service) operations() []aws.Operation {
	getValue := aws.WithConditions(onSecret(api.OpGetSecretValue, reads, s.GetSecretValue), versionKeys).InAudit()
	return []aws.Operation{
		usingKeys(s.createOperation()),
		s.deleteOperation(),
		s.validateOperation(),
		s.rotateOperation(),
		batchOperation(),
		aws.NewOperation(signingName, api.OpListSecrets, reads, nil, s.ListSecrets),
		aws.NewOperation(signingName, api.OpGetRandomPassword, reads, nil, s.GetRandomPassword),

		onSecret(api.OpDescribeSecret, reads, s.DescribeSecret),
		usingKeys(aws.WithPlan(onSecret(api.OpUpdateSecret, writes, s.UpdateSecret), planUpdate)),
		onSecret(api.OpRestoreSecret, writes, s.RestoreSecret),
		onSecret(api.OpCancelRotateSecret, writes, s.CancelRotateSecret),
		usingKeys(getValue),
		usingKeys(onSecret(api.OpPutSecretValue, writes, s.PutSecretValue)),
		onSecret(api.OpListSecretVersionIds, reads, s.ListSecretVersionIds),
		aws.WithConditions(onSecret(api.OpUpdateSecretVersionStage, writes, s.UpdateSecretVersionStage), stageKey),
		onSecret(api.OpGetResourcePolicy, reads, s.GetResourcePolicy),
		aws.WithConditions(onSecret(api.OpPutResourcePolicy, writes, s.PutResourcePolicy), blockPublicKey),
		onSecret(api.OpDeleteResourcePolicy, writes, s.DeleteResourcePolicy),
		onSecret(api.OpTagResource, writes, s.TagResource),
		onSecret(api.OpUntagResource, writes, s.UntagResource),
	}
}

// usingKeys lets an operation call KMS as its caller.
func usingKeys(op aws.Operation) aws.Operation {
	op.CallsAsCaller = true
	return op
}

// onSecret returns an operation on the secret that its input's SecretId names.
func onSecret[In, Out any](
	name string, mutating bool, handler func(context.Context, *aws.Call, In) (Out, error),
) aws.Operation {
	op := aws.NewOperation(signingName, name, mutating, nil, handler)
	op.Refs = resource.MemberRef(kindSecret, op, "SecretId")
	op.ResolveFallback = resolveOnOldDaemons
	return op
}

func (s *Service) createOperation() aws.Operation {
	op := aws.NewOperation(signingName, api.OpCreateSecret, writes, nil, s.CreateSecret).WithQuota(s.secrets().Use())
	return aws.WithPlan(op, planCreate)
}

func (s *Service) deleteOperation() aws.Operation {
	op := aws.NewOperation(signingName, api.OpDeleteSecret, writes, nil, s.DeleteSecret)
	op = aws.WithRefs(op, func(_ *aws.Call, in *api.DeleteSecretRequest) []aws.Ref {
		ref := s.secrets().Ref(&in.SecretId)
		// A forced deletion by name succeeds even if there is no such secret.
		ref.Optional = resource.Value(in.ForceDeleteWithoutRecovery) && isName(ref.Name)
		return []aws.Ref{ref}
	})
	return aws.WithConditions(op, deletionKeys)
}

// validateOperation also needs the permission to put a policy, as in AWS.
func (s *Service) validateOperation() aws.Operation {
	op := aws.NewOperation(signingName, api.OpValidateResourcePolicy, reads, nil, s.ValidateResourcePolicy)
	op.CallsAsCaller = true
	op = aws.WithRefs(op, func(_ *aws.Call, in *api.ValidateResourcePolicyRequest) []aws.Ref {
		if in.SecretId == nil {
			return nil
		}
		validate := s.secrets().Ref(&in.SecretId)
		put := validate
		put.Action = signingName + ":" + api.OpPutResourcePolicy
		return []aws.Ref{validate, put}
	})
	return aws.WithPermissions(op, func(_ *aws.Call, in *api.ValidateResourcePolicyRequest) []aws.Permission {
		if in.SecretId != nil {
			return nil
		}
		return []aws.Permission{permission(api.OpPutResourcePolicy, "*")}
	})
}

func permission(operation, arn string) aws.Permission {
	return aws.Permission{Action: signingName + ":" + operation, Resource: arn}
}

func blockPublicKey(_ *aws.Call, in *api.PutResourcePolicyRequest) map[string][]string {
	if in.BlockPublicPolicy == nil {
		return nil
	}
	return map[string][]string{"secretsmanager:BlockPublicPolicy": {strconv.FormatBool(*in.BlockPublicPolicy)}}
}

func versionKeys(_ *aws.Call, in *api.GetSecretValueRequest) map[string][]string {
	keys := map[string][]string{}
	if in.VersionId != nil {
		keys["secretsmanager:VersionId"] = []string{*in.VersionId}
	}
	if in.VersionId == nil || in.VersionStage != nil {
		keys["secretsmanager:VersionStage"] = []string{cmp.Or(resource.Value(in.VersionStage), stageCurrent)}
	}
	return keys
}

func stageKey(_ *aws.Call, in *api.UpdateSecretVersionStageRequest) map[string][]string {
	return map[string][]string{"secretsmanager:VersionStage": {resource.Value(in.VersionStage)}}
}

func deletionKeys(_ *aws.Call, in *api.DeleteSecretRequest) map[string][]string {
	keys := map[string][]string{
		"secretsmanager:ForceDeleteWithoutRecovery": {strconv.FormatBool(resource.Value(in.ForceDeleteWithoutRecovery))},
	}
	if in.RecoveryWindowInDays != nil || !resource.Value(in.ForceDeleteWithoutRecovery) {
		keys["secretsmanager:RecoveryWindowInDays"] = []string{strconv.FormatInt(recoveryDays(in), 10)}
	}
	return keys
}
