package networks

import (
	"context"
	"fmt"
	"slices"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// findBrokenConfigs finds the functions that cannot start because their subnets or a security group were deleted.
// Published versions are left out: they cannot be repaired, and most are never invoked again.
func (s *Service) findBrokenConfigs(ctx context.Context) ([]domainapi.Problem, error) {
	versions, err := s.deps.Functions.Versions(ctx)
	if err != nil {
		return nil, err
	}
	accounts := map[string]*records.Snapshot{}
	var problems []domainapi.Problem
	for _, v := range versions {
		if v.VPC == nil || v.Version != lambdaapi.Latest {
			continue
		}
		if accounts[v.Account] == nil {
			if accounts[v.Account], err = s.deps.EC2.Resources(ctx, v.Account); err != nil {
				return problems, err
			}
		}
		if missing := missingResource(v.VPC, accounts[v.Account]); missing != "" {
			problems = append(problems, domainapi.Problem{
				Account:  v.Account,
				Resource: "function " + v.Function,
				Severity: domainapi.Warning,
				Detail:   fmt.Sprintf("cannot start because %s was deleted", missing),
				Remedy:   "aws lambda update-function-configuration --function-name " + v.Function + " --vpc-config ...",
			})
		}
	}
	return problems, nil
}

// missingResource names what keeps a configuration from working, or returns "".
func missingResource(config *lambdaapi.VPC, resources *records.Snapshot) string {
	exists := func(id string) bool { return records.Find[ec2api.Subnet](resources, id) != nil }
	if !slices.ContainsFunc(config.Subnets, exists) {
		return "each of its subnets"
	}
	for _, id := range config.SecurityGroups {
		if records.Find[ec2api.SecurityGroup](resources, id) == nil {
			return "its security group " + id
		}
	}
	return ""
}
