package secretsmanager

import (
	"cmp"
	"reflect"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/secretsmanager"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// anySuffix ends the ARN of a secret that does not exist. Policies write it so, too.
const anySuffix = "-??????"

func (s *Service) operations() []aws.Operation {
	ops := []aws.Operation{
		aws.NewOperation(signingName, api.OpDescribeSecret, false, nil, s.DescribeSecret),
		aws.NewOperation(signingName, api.OpUpdateSecret, true, nil, s.UpdateSecret),
		aws.WithConditions(aws.NewOperation(signingName, api.OpDeleteSecret, true, nil, s.DeleteSecret), deletionKeys),
		aws.NewOperation(signingName, api.OpRestoreSecret, true, nil, s.RestoreSecret),
		aws.WithConditions(aws.NewOperation(signingName, api.OpGetSecretValue, false, nil, s.GetSecretValue), versionKeys).InAudit(),
		aws.NewOperation(signingName, api.OpPutSecretValue, true, nil, s.PutSecretValue),
		aws.NewOperation(signingName, api.OpListSecretVersionIds, false, nil, s.ListSecretVersionIds),
		aws.WithConditions(aws.NewOperation(signingName, api.OpUpdateSecretVersionStage, true, nil, s.UpdateSecretVersionStage), stageKey),
		aws.NewOperation(signingName, api.OpGetResourcePolicy, false, nil, s.GetResourcePolicy),
		aws.NewOperation(signingName, api.OpTagResource, true, nil, s.TagResource),
		aws.NewOperation(signingName, api.OpUntagResource, true, nil, s.UntagResource),
	}
	for i := range ops {
		ops[i].Prepare = resolveSecret
		ops[i].Resources = func(_ *aws.Call, in any) []string { return []string{*secretID(in)} }
	}
	create := aws.NewOperation(signingName, api.OpCreateSecret, true, func(call *aws.Call, in *api.CreateSecretRequest) []string {
		return []string{absentARN(call, *in.Name)}
	}, s.CreateSecret)
	create = aws.WithConditions(create, func(_ *aws.Call, in *api.CreateSecretRequest) map[string][]string {
		return map[string][]string{"secretsmanager:Name": {*in.Name}}
	})
	create = aws.Needing(create, func(call *aws.Call, in *api.CreateSecretRequest) []aws.Permission {
		if len(in.Tags) == 0 {
			return nil
		}
		return []aws.Permission{{Action: "secretsmanager:TagResource", Resource: absentARN(call, *in.Name)}}
	})
	return append(ops, create, batchOperation(),
		aws.NewOperation(signingName, api.OpListSecrets, false, nil, s.ListSecrets),
		aws.NewOperation(signingName, api.OpGetRandomPassword, false, nil, s.GetRandomPassword))
}

func absentARN(call *aws.Call, name string) string {
	return arnPrefix(call.Region, call.Account) + name + anySuffix
}

func secretID(in any) *string {
	return reflect.ValueOf(in).Elem().FieldByName("SecretId").Interface().(*string)
}

// resolveSecret replaces a call's SecretId by the complete ARN, so that policies hold however a secret is named, and
// the call acts on the secret that was authorized.
func resolveSecret(call *aws.Call, in any, lookup aws.Lookup) (aws.Implied, error) {
	id := secretID(in)
	out, err := lookup(signingName, api.OpDescribeSecret, &api.DescribeSecretRequest{SecretId: id})
	if err != nil {
		if !strings.HasPrefix(*id, "arn:") {
			*id = absentARN(call, *id)
			if isNotFound(err) {
				err = nil // the call will find nothing either, which is no error of a forced deletion
			}
		}
		return aws.Implied{}, err
	}
	found := out.(*api.DescribeSecretResponse)
	*id = *found.ARN
	keys := map[string][]string{"secretsmanager:SecretId": {*id}}
	for _, t := range found.Tags {
		keys["secretsmanager:ResourceTag/"+*t.Key] = []string{*t.Value}
	}
	return aws.Implied{Conditions: map[string]map[string][]string{*id: keys}}, nil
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
	if in.RecoveryWindowInDays != nil {
		keys["secretsmanager:RecoveryWindowInDays"] = []string{strconv.FormatInt(*in.RecoveryWindowInDays, 10)}
	}
	return keys
}
