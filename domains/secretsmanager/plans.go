package secretsmanager

import (
	"cmp"
	"strings"

	"github.com/mulgadc/spinifex/domains/kms/kmsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/kms"
	api "github.com/mulgadc/spinifex/foundation/aws/api/secretsmanager"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// planCreate authorizes a new secret. As in AWS, policies see the requested tags as its resource tags too.
func planCreate(p *aws.Plan, in *api.CreateSecretRequest) error {
	arn := arnPrefix(p.Call.Region, p.Call.Account) + *in.Name + anySuffix
	p.On(arn, nil)
	if len(in.Tags) > 0 {
		p.Needs = append(p.Needs, permission(api.OpTagResource, arn))
	}
	for _, tag := range resource.TagsFrom(in.Tags) {
		p.Keys.AddTag("aws:ResourceTag/", tag.Key, tag.Value)
		p.Keys.AddTag("secretsmanager:ResourceTag/", tag.Key, tag.Value)
	}
	p.Keys.AddString("secretsmanager:Name", in.Name)
	p.Keys.AddString("secretsmanager:Description", in.Description)
	p.Keys.AddBool("secretsmanager:ForceOverwriteReplicaSecret", in.ForceOverwriteReplicaSecret)
	if resource.Value(in.KmsKeyId) == "" {
		return nil // AWS's guide recognizes the default key by the absence of the condition keys
	}
	return addKMSKey(p, p.Call.Account, *in.KmsKeyId)
}

func planUpdate(p *aws.Plan, in *api.UpdateSecretRequest) error {
	p.Keys.AddString("secretsmanager:Description", in.Description)
	if in.KmsKeyId == nil {
		return nil
	}
	owner := p.Call.Account
	if arn, err := aws.ParseARN(*in.SecretId); err == nil {
		owner = arn.Account
	}
	return addKMSKey(p, owner, cmp.Or(*in.KmsKeyId, kmsapi.AliasSecretsManager))
}

// addKMSKey adds the condition keys of the KMS key that a request names for a secret of an account.
func addKMSKey(p *aws.Plan, account, name string) error {
	p.Keys.Add("secretsmanager:KmsKeyId", name)
	arn := qualifyKey(p.Call.Region, account, name)
	if strings.Contains(arn, ":alias/") {
		out, err := p.Lookup(kms.Service, kms.OpDescribeKey, &kms.DescribeKeyRequest{KeyId: &arn})
		if refusal(err) != nil {
			return nil // the handler reports a missing alias, and the default key may not exist yet
		}
		if err != nil {
			return err
		}
		arn = *out.(*kms.DescribeKeyResponse).KeyMetadata.Arn
	}
	p.Keys.Add("secretsmanager:KmsKeyArn", arn)
	return nil
}
