package ecr

import (
	"context"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/domains/tagging/taggingapi"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
	"github.com/mulgadc/spinifex/foundation/state/btree"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

const (
	signingName = "ecr"
	// bodyLimit fits the 20 MiB of an UploadLayerPart in base64.
	bodyLimit = 28 << 20
)

// Service carries out the operations. It is safe for concurrent use.
type Service struct {
	host domainapi.Host
	store
}

// New makes a Service.
func New(host domainapi.Host) *Service {
	return &Service{host, store{btree.NewTable(host.Bucket(Bucket)), host.Blobs}}
}

// Domain is what the service is to the cloud.
func (s *Service) Domain() domainapi.Domain {
	d := domainapi.Domain{
		Operations: s.operations(), Leases: []string{maintainLease},
		Taggable: []taggingapi.Kind{{
			Type: "ecr:repository", Tag: "ecr:TagResource", Untag: "ecr:UntagResource", List: s.tagged, Change: s.retagARN,
		}},
	}
	if s != nil {
		d.Account = accountapi.Part{Name: signingName, Remove: s.removeAccount}
		d.BlobOwners = []objectstore.Owner{{Prefix: blobPrefix, Named: s.named}}
		d.Loops = []domainapi.Loop{{Name: maintainLease, Run: s.maintain}}
	}
	return d
}

// Hosted is what the gateway runs.
func (s *Service) Hosted() hosted.Service {
	return hosted.Service{
		Operations: s.operations(), BodyLimits: map[string]int64{signingName: bodyLimit},
		Mounts: []hosted.Mount{{Prefix: registryPath, Service: signingName, Serve: s.serveRegistry}},
	}
}

func (s *Service) removeAccount(ctx context.Context, account string) (int, error) {
	all, err := s.repositories(ctx, account)
	for _, r := range all {
		if err := s.deleteRepository(ctx, r, true); err != nil {
			return 0, err
		}
	}
	return 0, err
}
