package logs

import (
	"context"
	"errors"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/domains/logs/store"
	"github.com/mulgadc/spinifex/domains/tagging/taggingapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

const (
	// Bucket has all records of the domain.
	Bucket = "spinifex-logs"
	// BodyLimit is the longest request: a full batch in which JSON escapes every byte.
	BodyLimit = 7 << 20

	signingName   = "logs"
	maintainLease = "logs.maintain"
	maintainEvery = time.Minute
)

// Service carries out the operations. It is safe for concurrent use.
type Service struct {
	host  domainapi.Host
	store *store.Store
	opts  Options
}

// Options bound the space of logs.
type Options struct {
	// MaxBytes is how much of compressed events the cloud keeps.
	MaxBytes int64
	// DiskFull holds off Write, as the daemon holds off operations.
	DiskFull func() bool
}

// New makes a Service.
func New(host domainapi.Host, opts Options) *Service {
	return &Service{host, store.New(host.Bucket(Bucket), host.Blobs), opts}
}

// Domain is what the service is to the cloud.
func (s *Service) Domain() domainapi.Domain {
	d := domainapi.Domain{
		Operations: s.operations(), Leases: []string{maintainLease},
		Taggable: []taggingapi.Kind{{
			Type: "logs:log-group", Tag: "logs:TagResource", Untag: "logs:UntagResource", List: s.tagged, Change: s.retag,
		}},
	}
	if s != nil {
		d.Account = accountapi.Part{Name: signingName, Remove: s.removeAccount}
		d.BlobOwners = []objectstore.Owner{{Prefix: store.BlobPrefix, Named: s.store.Blobs}}
		d.Loops = []domainapi.Loop{{Name: maintainLease, Run: s.maintain}}
	}
	return d
}

func (s *Service) removeAccount(ctx context.Context, account string) (int, error) {
	groups, err := s.store.Groups(ctx, account, "")
	for _, g := range groups {
		if err := s.store.RemoveGroup(ctx, account, g.Name, true); err != nil && !errors.Is(err, store.ErrNoGroup) {
			return 0, err
		}
	}
	return 0, err
}

func (s *Service) maintain(ctx context.Context) error {
	o := controller.Options{Lease: s.host.Lease(maintainLease), Log: s.host.Log, Observe: s.host.Observe,
		PassTimeout: 30 * time.Minute}
	return controller.Run(ctx, o, func(ctx context.Context, t *controller.Term) (controller.Pass, error) {
		fence, err := t.Fence(ctx, s.host.Bucket(Bucket))
		if err != nil {
			return nil, err
		}
		fenced := s.store.Fenced(fence)
		return func(ctx context.Context) (time.Duration, error) {
			evicted, err := fenced.Maintain(ctx, time.Now(), s.opts.MaxBytes)
			for _, g := range evicted {
				t.Log.Warn("oldest log events deleted to stay within logs.max_mib", "account", g.Account, "group", g.Name)
			}
			return maintainEvery, err
		}, nil
	})
}
