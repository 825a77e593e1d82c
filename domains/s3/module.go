package s3

import (
	"context"

	"github.com/mulgadc/spinifex/domains/admission/quotaapi"
	"github.com/mulgadc/spinifex/domains/admission/storageapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/s3/index"
	"github.com/mulgadc/spinifex/domains/tagging/taggingapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/s3"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

// LeaseKey elects the node that applies lifecycle rules and relays events.
const LeaseKey = "s3.expire"

// Module describes S3.
func Module() domainapi.Module {
	var s Service
	return domainapi.Module{
		Name:       "s3",
		Operations: s.operations(),
		Taggable:   s.taggable(),
		Quotas: []quotaapi.Kind{{
			Dimension: bucketsDimension, Service: api.Service, Code: "L-DC2B2D3D", Title: "General purpose buckets",
			Default: 10_000, Bucket: Bucket, Token: kindBucket,
			Denied: func(limit int64) *aws.Error {
				return aws.Errorf("TooManyBuckets",
					"You have attempted to create more buckets than allowed (%d).", limit)
			},
		}, bytesQuota(), accessPointsQuota()},
		Calls:         []rpc.Declaration{outboxCall(), testDestinationsCall()},
		Rights:        map[rpc.Role]func(*rpc.Rights){rpc.Gateway: gatewayRights},
		RetireMarkers: []string{Bucket, index.Bucket},
	}
}

// gatewayRights lets a gateway run the operations.
func gatewayRights(r *rpc.Rights) {
	r.AllowRead(Bucket, index.Bucket)
	r.AllowWrite(Bucket, ">")
	r.AllowWrite(index.Bucket, ">")
}

// Wire creates the Service that a process's daemon and gateway share. lease is nil without a daemon. replicated says
// whether the store runs on more than one server.
func Wire(host domainapi.Host, lease *kvsync.Lease, replicated bool) *Service {
	// Object Lock allows no early end, so it goes by the cloud's time.
	options := index.Options{Replicated: replicated, Now: host.Clock.Now, Hold: host.Clock.Hold}
	s := New(host, index.New(host.Bucket(index.Bucket), options))
	s.lease = lease
	if replicated {
		s.overwrites.delay = overwriteDelay
	}
	s.sizes = index.NewSums(host.Bucket(index.Bucket))
	s.quota = storageapi.NewGuard(host.Accounting, bytesQuota(), s.storedBy)
	return s
}

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain {
	return domainapi.Domain{
		Operations: s.operations(),
		Taggable:   s.taggable(),
		Account:    s.accountPart(),
		Ignored:    []domainapi.IgnoredFinder{s.findIgnored, s.findAccessPointPolicies},
		Stored:     s.inventory,
		BlobOwners: []objectstore.Owner{s.blobOwner()},
		Loops:      []domainapi.Loop{{Name: LeaseKey, Lease: s.lease, Run: s.runExpiry}},
	}
}

// Hosted returns what the gateway runs.
func (s *Service) Hosted() hosted.Service {
	return hosted.Service{
		Operations: s.operations(),
		Loops:      map[string]func(context.Context) error{"s3.accesslogs": s.runAccessLogs},
	}
}

func (s *Service) taggable() []taggingapi.Kind {
	return []taggingapi.Kind{{
		Type: "s3:bucket", Bare: true, Tag: "s3:PutBucketTagging", Untag: "s3:PutBucketTagging",
		List: s.taggedBuckets, Change: s.changeBucketTags,
	}, {
		Type: accessPointType, Tag: "s3:TagResource", Untag: "s3:UntagResource",
		List: s.taggedAccessPoints, Change: s.changeAccessPointTags,
	}}
}
