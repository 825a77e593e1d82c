package ecr

import (
	"context"

	"github.com/mulgadc/spinifex/domains/admission/storageapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/kms/kmsapi"
	"github.com/mulgadc/spinifex/foundation/bounds"
	"github.com/mulgadc/spinifex/foundation/lifecycle/memorylimit"
	"github.com/mulgadc/spinifex/foundation/state/btree"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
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
	lease *kvsync.Lease
	sizes *btree.Sums
	// confirmLeader is kvstore.Bucket.ConfirmLeader. A pull after a push must not get the tag's previous image.
	confirmLeader func(context.Context) error
	// manifestMemory bounds the manifests that are being pushed.
	manifestMemory *bounds.Budget
}

// New creates the Service that a process's daemon and gateway share. lease is nil without a daemon.
func New(host domainapi.Host, lease *kvsync.Lease) *Service {
	bucket := host.Bucket(Bucket)
	s := &Service{host: host, lease: lease, confirmLeader: bucket.ConfirmLeader, store: store{
		table:  btree.NewTable(bucket),
		blobs:  host.Blobs,
		keys:   kmsapi.NewRemote(host.RPC, host.Sealer),
		events: host.Events,
	}}
	s.manifestMemory = bounds.NewBudget(memorylimit.ProcessBudgets().Manifests)
	s.sizes = btree.NewSums(bucket, weighRow, uploadRows, linkRows)
	s.quota = storageapi.NewGuard(host.Accounting, bytesQuota(), s.storedBy)
	return s
}

func (s *Service) removeAccount(ctx context.Context, account string) (int, error) {
	// The policy goes first, so that no other account can create a repository afterwards.
	err := s.editRegistry(ctx, account, func(settings *registrySettings) { *settings = registrySettings{} })
	if err != nil {
		return 0, err
	}
	all, err := s.repositories(ctx, account)
	for _, r := range all {
		if err := s.deleteRepository(ctx, r, true); err != nil {
			return 0, err
		}
	}
	return 0, err
}
