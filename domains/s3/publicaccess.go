package s3

import (
	"context"
	"errors"
	"net/http"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/s3"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// publicAccessBlock has the four settings of Block Public Access.
type publicAccessBlock struct {
	BlockPublicACLs       bool `json:"block_public_acls"`
	IgnorePublicACLs      bool `json:"ignore_public_acls"`
	BlockPublicPolicy     bool `json:"block_public_policy"`
	RestrictPublicBuckets bool `json:"restrict_public_buckets"`
}

// with adds the settings that a configuration turns on. c may be nil.
func (p publicAccessBlock) with(c *api.PublicAccessBlockConfiguration) publicAccessBlock {
	given := resource.Value(c)
	return publicAccessBlock{
		BlockPublicACLs:       p.BlockPublicACLs || resource.Value(given.BlockPublicAcls),
		IgnorePublicACLs:      p.IgnorePublicACLs || resource.Value(given.IgnorePublicAcls),
		BlockPublicPolicy:     p.BlockPublicPolicy || resource.Value(given.BlockPublicPolicy),
		RestrictPublicBuckets: p.RestrictPublicBuckets || resource.Value(given.RestrictPublicBuckets),
	}
}

func (p publicAccessBlock) blocksEverything() bool {
	return p.BlockPublicACLs && p.IgnorePublicACLs && p.BlockPublicPolicy && p.RestrictPublicBuckets
}

// accountBlock is the record of an account's Block Public Access.
type accountBlock struct {
	Version  int               `json:"version"`
	Settings publicAccessBlock `json:"settings"`
}

func accountBlockKey(account string) string { return "public-access." + account }

// publicAccess returns the settings in force: each is on if the bucket or its account has it on.
func (b *bucket) publicAccess() publicAccessBlock { return b.accountBlock.with(b.PublicAccess) }

// readAccountBlock adds the settings of a bucket's account to it, unless the bucket already blocks everything.
func (s *Service) readAccountBlock(ctx context.Context, b *bucket) error {
	if b.publicAccess().blocksEverything() {
		return nil
	}
	record, _, err := s.accountBlocks.Get(ctx, accountBlockKey(b.Account))
	if errors.Is(err, kvstore.ErrNotFound) {
		return nil
	}
	if err == nil {
		b.accountBlock = record.Settings
	}
	return err
}

// guardedBucket reads a bucket with all that decides on access to it.
func (s *Service) guardedBucket(ctx context.Context, name string) (*bucket, error) {
	b, err := s.bucket(ctx, name)
	if err != nil || b.Policy == "" && aclsDisabled(b) { // nothing can make it public
		return b, err
	}
	return b, s.readAccountBlock(ctx, b)
}

// mayManageAccount authorizes an action on the account that a request of S3 Control names.
func (r *request) mayManageAccount(ctx context.Context, action string) error {
	if r.call.Principal == aws.Anonymous || r.params["ExpectedBucketOwner"] != r.call.Account {
		return accessDenied()
	}
	keys := aws.Keys{"s3:ResourceAccount": {r.call.Account}}
	return r.permit(ctx, aws.Permission{Action: "s3:" + action, Resource: "*", Conditions: keys}, aws.ResourcePolicy{})
}

func (s *Service) getAccountBlock(ctx context.Context, r *request,
	_ *api.PutPublicAccessBlockRequest) (*api.PublicAccessBlockConfiguration, error) {
	record, _, err := s.accountBlocks.Get(ctx, accountBlockKey(r.call.Account))
	if errors.Is(err, kvstore.ErrNotFound) {
		return nil, fail(http.StatusNotFound, "NoSuchPublicAccessBlockConfiguration",
			"The public access block configuration was not found")
	}
	if err != nil {
		return nil, err
	}
	return &api.PublicAccessBlockConfiguration{
		BlockPublicAcls:       &record.Settings.BlockPublicACLs,
		IgnorePublicAcls:      &record.Settings.IgnorePublicACLs,
		BlockPublicPolicy:     &record.Settings.BlockPublicPolicy,
		RestrictPublicBuckets: &record.Settings.RestrictPublicBuckets,
	}, nil
}

func (s *Service) putAccountBlock(ctx context.Context, r *request, in *api.PutPublicAccessBlockRequest) (*none, error) {
	if err := s.requireExtendedSettings("Block Public Access for an account"); err != nil {
		return nil, err
	}
	settings := publicAccessBlock{}.with(in.PublicAccessBlockConfiguration)
	value, err := s.accountBlocks.Encode(&accountBlock{Settings: settings})
	if err != nil {
		return nil, err
	}
	_, err = s.accountBlocks.Bucket().Put(ctx, accountBlockKey(r.call.Account), value)
	return &none{}, err
}

func (s *Service) deleteAccountBlock(ctx context.Context, r *request,
	_ *api.PutPublicAccessBlockRequest) (*none, error) {
	return &none{}, s.accountBlocks.Delete(ctx, accountBlockKey(r.call.Account))
}
