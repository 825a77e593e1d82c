package s3

import (
	"context"
	"fmt"

	"github.com/mulgadc/spinifex/domains/admission/quotaapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/domains/s3/index"
	"github.com/mulgadc/spinifex/domains/tagging/taggingapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/s3"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

const bucketsDimension = "s3.buckets"

// Service carries out the operations. It is safe for concurrent use.
type Service struct {
	host    domainapi.Host
	index   *index.Index
	buckets *kvstore.Store[bucket]
	entries *kvstore.Store[bucketEntry]
	pins    *kvstore.Store[pin]
	reads   openReads
}

// New makes a Service. It does no I/O.
func New(host domainapi.Host, objects *index.Index) *Service {
	return &Service{
		host: host, index: objects,
		buckets: kvstore.NewStore[bucket](host.Bucket(Bucket), recordVersion),
		entries: kvstore.NewStore[bucketEntry](host.Bucket(Bucket), recordVersion),
		pins:    kvstore.NewStore[pin](host.Bucket(Bucket), recordVersion),
	}
}

// Domain is what the service is to the cloud.
func (s *Service) Domain() domainapi.Domain {
	d := domainapi.Domain{
		Operations: s.operations(),
		Leases:     []string{expiryLease},
		Quotas: []quotaapi.Kind{{
			Dimension: bucketsDimension, Service: api.Service, Code: "L-DC2B2D3D", Title: "General purpose buckets",
			Default: 10_000, Bucket: Bucket, Token: kindBucket,
			Denied: func(limit int64) *aws.Error {
				return aws.Errorf("TooManyBuckets", "You have attempted to create more buckets than allowed (%d).", limit)
			},
		}},
		Taggable: []taggingapi.Kind{{
			Type: "s3:bucket", Bare: true, Tag: "s3:PutBucketTagging", Untag: "s3:PutBucketTagging",
			List: s.taggedBuckets, Change: s.changeBucketTags,
		}},
	}
	if s != nil {
		d.Account = accountapi.Part{Name: api.Service, Remove: s.removeAccount}
		d.Loops = []domainapi.Loop{{Name: expiryLease, Run: s.runExpiry}}
		d.BlobOwners = []objectstore.Owner{s.blobOwner()}
	}
	return d
}

// removeAccount deletes an account's buckets with all that they hold. Their blobs go with the next sweep.
func (s *Service) removeAccount(ctx context.Context, account string) (int, error) {
	owned, err := s.bucketsOf(ctx, account)
	if err != nil {
		return 0, err
	}
	for _, b := range owned {
		if err := s.index.Destroy(ctx, b.ID); err != nil {
			return 0, fmt.Errorf("remove bucket %s: %w", b.Name, err)
		}
		if err := s.forget(ctx, b); err != nil {
			return 0, fmt.Errorf("remove bucket %s: %w", b.Name, err)
		}
	}
	return 0, nil
}
