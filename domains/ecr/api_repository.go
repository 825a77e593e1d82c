package ecr

import (
	"cmp"
	"context"
	"crypto/rand"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ecr"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/btree"
)

func (s *Service) view(ctx context.Context, r *repository) *api.Repository {
	out := &api.Repository{
		RegistryId: &r.Account, RepositoryName: &r.Name, RepositoryArn: new(s.arn(r)), CreatedAt: &r.Created,
		RepositoryUri: new(s.repositoryURI(ctx, r)), ImageTagMutability: &r.Mutability,
		EncryptionConfiguration:    r.encryptionConfiguration(),
		ImageScanningConfiguration: &api.ImageScanningConfiguration{ScanOnPush: &r.ScanOnPush},
	}
	for _, filter := range r.Exclusions {
		out.ImageTagMutabilityExclusionFilters = append(out.ImageTagMutabilityExclusionFilters,
			api.ImageTagMutabilityExclusionFilter{Filter: &filter, FilterType: new(api.ImageTagMutabilityExclusionFilterTypeWildcard)})
	}
	return out
}

// page returns a page of a listing in an account's registry.
func page[T any](s *Service, account, listing string, size *int32, token *string, all []T,
	name func(T) string) ([]T, *string, error) {
	return resource.Page(s.host.Sealer, pageRequest(account, listing, size, token), all, name)
}

func pageRequest(account, listing string, size *int32, token *string) resource.PageRequest {
	return resource.PageRequest{
		Call: &aws.Call{Account: account}, Operation: "ecr " + listing, Token: token, Code: invalidParameter,
		Size: int(cmp.Or(resource.Value(size), 100)),
	}
}

func (r *repository) setMutability(mutability *string, filters []api.ImageTagMutabilityExclusionFilter) error {
	r.Mutability, r.Exclusions = cmp.Or(resource.Value(mutability), api.ImageTagMutabilityMutable), nil
	if strings.HasSuffix(r.Mutability, "_WITH_EXCLUSION") != (len(filters) > 0) {
		return invalid("imageTagMutabilityExclusionFilters are required for, and only allowed with, " +
			"IMMUTABLE_WITH_EXCLUSION and MUTABLE_WITH_EXCLUSION.")
	}
	for _, f := range filters {
		r.Exclusions = append(r.Exclusions, *f.Filter)
	}
	return nil
}

// CreateRepository creates a repository.
func (s *Service) CreateRepository(ctx context.Context, call *aws.Call,
	in *api.CreateRepositoryRequest) (*api.CreateRepositoryResponse, error) {
	scanOnPush, err := s.scanOnPush(in.ImageScanningConfiguration)
	if err != nil {
		return nil, err
	}
	r := &repository{
		ID:         rand.Text()[:16],
		Account:    cmp.Or(resource.Value(in.RegistryId), call.Account),
		Name:       *in.RepositoryName,
		Created:    time.Now().UTC(),
		ScanOnPush: scanOnPush,
	}
	// The client chooses the Host header. With it, another account could capture the owner's pulls from any registry.
	if r.Account == call.Account {
		r.Host = s.gatewayHost(ctx)
	}
	err = cmp.Or(r.setMutability(in.ImageTagMutability, in.ImageTagMutabilityExclusionFilters), r.retag(in.Tags, nil))
	if err != nil {
		return nil, err
	}
	if err := s.setUpEncryption(ctx, call, r, in.EncryptionConfiguration); err != nil {
		return nil, err
	}
	// Every creation writes the counter, so they share its commits.
	err = s.table.Update(ctx, countRows+r.Account, func(tx *btree.Tx) error {
		if existing := btree.Get[repository](tx, r.key()); existing != nil {
			if existing.ID == r.ID {
				return nil // an earlier run was stored despite its rejection, and needs the grant
			}
			return aws.Errorf("RepositoryAlreadyExistsException",
				"The repository with name '%s' already exists in the registry with id '%s'", r.Name, r.Account)
		}
		if tx.Count(countRows+r.Account, 1) > maxRepositories {
			return aws.Errorf("LimitExceededException", "An account can have at most %d repositories.", maxRepositories)
		}
		tx.Set(r.key(), r)
		return nil
	})
	if codeOf(err) != "" {
		s.abandonGrant(ctx, r)
	}
	if err == nil {
		s.publishTags(ctx, r, nil, r.Tags)
	}
	return &api.CreateRepositoryResponse{Repository: s.view(ctx, r)}, err
}

// DescribeRepositories lists repositories by name.
func (s *Service) DescribeRepositories(ctx context.Context, call *aws.Call,
	in *api.DescribeRepositoriesRequest) (*api.DescribeRepositoriesResponse, error) {
	some, next, err := page(s, call.Account, api.OpDescribeRepositories, in.MaxResults, in.NextToken,
		ctx.Value(authorized{}).([]*repository), func(r *repository) string { return r.Name })
	out := &api.DescribeRepositoriesResponse{Repositories: []api.Repository{}, NextToken: next}
	for _, r := range some {
		out.Repositories = append(out.Repositories, *s.view(ctx, r))
	}
	return out, err
}

// DeleteRepository deletes a repository that is empty, or with force any.
func (s *Service) DeleteRepository(ctx context.Context, r *repository,
	in *api.DeleteRepositoryRequest) (*api.DeleteRepositoryResponse, error) {
	return &api.DeleteRepositoryResponse{Repository: s.view(ctx, r)}, s.deleteRepository(ctx, r, resource.Value(in.Force))
}

func (s store) deleteRepository(ctx context.Context, r *repository, force bool) error {
	return s.edit(ctx, r, func(tx *btree.Tx, r *repository) error {
		if r.Images > 0 && !force {
			return aws.Errorf("RepositoryNotEmptyException", "The repository with name '%s' in registry with id '%s' "+
				"cannot be deleted because it still contains images", r.Name, r.Account)
		}
		tx.Delete(r.key())
		tx.Count(countRows+r.Account, -1)
		tx.Set(deletedRows+r.ID, r)
		return nil
	})
}

// PutImageTagMutability says which tags may move to another image.
func (s *Service) PutImageTagMutability(ctx context.Context, r *repository,
	in *api.PutImageTagMutabilityRequest) (*api.PutImageTagMutabilityResponse, error) {
	err := s.edit(ctx, r, func(_ *btree.Tx, r *repository) error {
		return r.setMutability(in.ImageTagMutability, in.ImageTagMutabilityExclusionFilters)
	})
	return &api.PutImageTagMutabilityResponse{
		RegistryId: &r.Account, RepositoryName: &r.Name, ImageTagMutability: in.ImageTagMutability,
		ImageTagMutabilityExclusionFilters: in.ImageTagMutabilityExclusionFilters,
	}, err
}
