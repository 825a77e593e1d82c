package secretsmanager

import (
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/secretsmanager"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// anySuffix ends the ARN of a secret that does not exist. Policies use the same pattern.
const anySuffix = "-??????"

func (s *Service) secrets() resource.Type[*secret] {
	return resource.Type[*secret]{
		Service:    signingName,
		Name:       kindSecret,
		Separator:  ":",
		Region:     s.host.Region,
		Records:    s.records,
		ARNOf:      func(c *secret) string { return c.ARN },
		Lookup:     s.find,
		NotFound:   notFound,
		MissingARN: func(account, name string) string { return missingARN(s.host.Region, account, name) },
		Hidden:     func(_ *records.Snapshot, c *secret) bool { return c.expired(time.Now()) },
		Tags:       resource.StandardTags(api.CodeInvalidParameterException, "", ""),
		BeforeTagging: func(_ *records.Snapshot, c *secret, _ []resource.Tag, _ []string) error {
			c.Changed = time.Now().UTC()
			return c.checkLive()
		},
		Policy:   func(c *secret) resource.Policy { return c.Policy },
		Describe: describe,
		Quota: &resource.Quota{
			Dimension: "secretsmanager.secrets",
			Code:      "L-2F66C23C",
			Title:     "Secrets",
			Default:   500_000,
			Bucket:    Bucket,
			Denied: func(limit int64) *aws.Error {
				return aws.Errorf(api.CodeLimitExceededException,
					"The account can have at most %d secrets, including those that are scheduled for deletion.", limit)
			},
		},
	}
}

func notFound(string) error {
	return aws.Errorf(api.CodeResourceNotFoundException, "Secrets Manager can't find the specified secret.")
}

func missingARN(region, account, name string) string {
	if strings.HasPrefix(name, "arn:") {
		return name
	}
	return arnPrefix(region, account) + name + anySuffix
}

func describe(call *aws.Call, query *aws.ResolveInput, _ *records.Snapshot, c *secret, facts *aws.Facts) {
	facts.Conditions["secretsmanager:SecretId"] = []string{c.ARN}
	if _, stated := query.Conditions["secretsmanager:RotationLambdaARN"]; !stated && c.Rotation.Function != "" {
		facts.Conditions["secretsmanager:RotationLambdaARN"] = []string{c.Rotation.Function}
	}
	if c.Rotation.Function != "" {
		facts.Conditions["secretsmanager:resource/AllowRotationLambdaArn"] = []string{c.Rotation.Function}
	}
	if call.IsService() && call.Principal == c.manager()+".amazonaws.com" {
		facts.Policy.Document = "" // a user's policy must not keep a service from updating the secret that it manages
	}
}

// resolveOnOldDaemons implements aws.ResolveFallback.
func resolveOnOldDaemons(call *aws.Call, query *aws.ResolveInput, lookup aws.Lookup) (*aws.Facts, error) {
	out, err := lookup(signingName, api.OpDescribeSecret, &api.DescribeSecretRequest{SecretId: &query.Name})
	if missing := refusal(err); missing != nil {
		return &aws.Facts{ARN: missingARN(call.Region, call.Account, query.Name), Missing: missing}, nil
	}
	if err != nil {
		return nil, err
	}
	found := out.(*api.DescribeSecretResponse)
	out, err = lookup(signingName, api.OpGetResourcePolicy, &api.GetResourcePolicyRequest{SecretId: found.ARN})
	if err != nil {
		return nil, err
	}
	if out.(*api.GetResourcePolicyResponse).ResourcePolicy != nil {
		return nil, aws.Unavailable("The secret's policy is temporarily unavailable; try again.")
	}
	return &aws.Facts{
		ARN:        *found.ARN,
		Tags:       resource.TagMap(resource.TagsFrom(found.Tags)),
		Conditions: map[string][]string{"secretsmanager:SecretId": {*found.ARN}},
	}, nil
}
