package ecr

import (
	"cmp"
	"context"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ecr"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

func repositoryARN(region, account, name string) string {
	return aws.ARN{Service: signingName, Region: region, Account: account, Resource: "repository/" + name}.String()
}

func (s *Service) arn(r *repository) string { return repositoryARN(s.host.Region, r.Account, r.Name) }

func parseARN(region, text string) (account, name string, err error) {
	arn, _ := aws.ParseARN(text) // one that is malformed is not made again below
	name = strings.TrimPrefix(arn.Resource, "repository/")
	if !aws.IsAccount(arn.Account) || repositoryARN(region, arn.Account, name) != text {
		return "", "", invalid("Invalid parameter at 'resourceArn' failed to satisfy constraint: 'must be %s'",
			repositoryARN(region, "ACCOUNT", "NAME"))
	}
	return arn.Account, name, nil
}

// target returns the repository that an input is about. All inputs name it in one of two ways.
func target(call *aws.Call, in any) (account, name string, err error) {
	switch in.(type) {
	case *api.TagResourceRequest, *api.UntagResourceRequest, *api.ListTagsForResourceRequest:
		return parseARN(call.Region, resource.Member(in, "ResourceArn"))
	}
	return cmp.Or(resource.Member(in, "RegistryId"), call.Account), resource.Member(in, "RepositoryName"), nil
}

func resources(call *aws.Call, in any) []string {
	account, name, err := target(call, in)
	if err != nil {
		return nil
	}
	return []string{repositoryARN(call.Region, account, name)}
}

// open returns a repository on which the caller may do some actions. Only one who may learns that it is missing.
func (s *Service) open(ctx context.Context, account, name string, may aws.Permit, actions ...string) (*repository, error) {
	if err := s.confirmLeader(ctx); err != nil {
		return nil, answer(err)
	}
	r, err := s.repository(ctx, account, name)
	if err != nil {
		return nil, answer(err)
	}
	if may, err = s.withRegistryPolicy(ctx, account, may); err != nil {
		return nil, err
	}
	tags := map[string][]string{}
	for _, t := range r.Tags {
		for _, prefix := range []string{"aws:ResourceTag/", "ecr:ResourceTag/"} {
			key := prefix + strings.ToLower(t.Key)
			tags[key] = append(tags[key], t.Value)
		}
	}
	for _, action := range actions {
		need := aws.Permission{Action: "ecr:" + action, Resource: s.arn(r), Conditions: tags}
		on := aws.ResourcePolicy{Account: account, Document: r.Effective, PrincipalIDs: r.principalIDs()}
		if err := may(ctx, need, on); err != nil {
			return nil, err
		}
	}
	if r.ID == "" {
		return nil, r.missing()
	}
	return r, nil
}

// openAll returns summaries of an account's repositories to one who may list them.
func (s *Service) openAll(ctx context.Context, account string, may aws.Permit) ([]*repository, error) {
	may, err := s.withRegistryPolicy(ctx, account, may)
	if err != nil {
		return nil, err
	}
	need := aws.Permission{Action: "ecr:DescribeRepositories", Resource: repositoryARN(s.host.Region, account, "*")}
	if err := may(ctx, need, aws.ResourcePolicy{Account: account}); err != nil {
		return nil, err
	}
	all, err := s.repositorySummaries(ctx, account)
	return all, answer(err)
}

func (s *Service) guardDescribe(ctx context.Context, call *aws.Call, input any, may aws.Permit) (_ context.Context, err error) {
	in := input.(*api.DescribeRepositoriesRequest)
	account, found := cmp.Or(resource.Value(in.RegistryId), call.Account), make([]*repository, len(in.RepositoryNames))
	if len(in.RepositoryNames) == 0 {
		found, err = s.openAll(ctx, account, may)
	}
	for i := 0; err == nil && i < len(in.RepositoryNames); i++ {
		found[i], err = s.open(ctx, account, in.RepositoryNames[i], may, api.OpDescribeRepositories)
	}
	return context.WithValue(ctx, authorized{}, found), err
}
