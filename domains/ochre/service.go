package ochre

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/admission/quotaapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/domains/ochre/catalog"
	"github.com/mulgadc/spinifex/domains/ochre/fleet"
	"github.com/mulgadc/spinifex/domains/ochre/meter"
	"github.com/mulgadc/spinifex/domains/s3/s3api"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/bedrock"
	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// bodyLimit is that of a request with images or documents, as at AWS.
const bodyLimit = 25_000_000

// Deps make a Service.
type Deps struct {
	Host   domainapi.Host
	Node   string
	Conn   *messaging.Conn
	Timing fleet.Timing
	// Logs and Buckets take the invocation log.
	Logs    logsapi.Writer
	Buckets s3api.Buckets
	// Daemon is nil in a process that is only a gateway.
	Daemon *Daemon
}

// Daemon is what only a daemon needs.
type Daemon struct {
	// Lease has the key LeaseKey.
	Lease *kvsync.Lease
	Local fleet.Local
}

// Service is that of one process, for its daemon and its gateway. It is of use while its loops run.
type Service struct {
	deps         Deps
	records      *records.Records
	fleet        *fleet.Fleet
	runner       *fleet.Runner
	meter        *meter.Meter
	toLogs, toS3 *logsapi.Buffer
}

// New makes a Service.
func New(d Deps) *Service {
	bucket, log := d.Host.Bucket(Bucket), d.Host.Log
	f := fleet.New(fleet.Options{Node: d.Node, Bucket: bucket, Kinds: kinds(), Conn: d.Conn, Timing: d.Timing, Log: log})
	s := &Service{deps: d, records: f.Records, fleet: f, meter: meter.New(d.Node, bucket, f.Records, log),
		toLogs: logsapi.NewBuffer(d.Logs, log), toS3: logsapi.NewBuffer(bucketLog{d.Buckets, d.Host.Region}, log)}
	if d.Daemon != nil {
		s.runner = f.NewRunner(d.Daemon.Local)
	}
	return s
}

func (s *Service) reap(ctx context.Context) error {
	h := s.deps.Host
	return s.fleet.RunReaper(ctx, controller.Options{Lease: s.deps.Daemon.Lease, Log: h.Log, Observe: h.Observe})
}

// shared are the models and endpoints as this process has them.
func (s *Service) shared() *records.Snapshot { return s.records.Snapshot(catalog.Scope) }

func dimension(kind string) string { return "bedrock." + kind + "s" }

func quota(kind, title string, limit int64) quotaapi.Kind {
	return quotaapi.Kind{
		Dimension: dimension(kind), Service: api.Service, Title: title, Default: limit, Bucket: Bucket, Token: kind,
		Denied: func(limit int64) *aws.Error {
			return aws.Errorf(api.CodeServiceQuotaExceededException, "The account can have at most %d %s.", limit,
				strings.ToLower(title))
		},
	}
}

// removeAccount deletes the pins first, or the reaper would start the endpoints again.
func (s *Service) removeAccount(ctx context.Context, account string) (int, error) {
	left, err := records.Change(ctx, s.records, func(tx *records.Tx) (int, error) {
		left := fleet.Retire(tx, func(e *fleet.Endpoint) bool { return e.Account == account })
		pins := slices.Collect(records.Each[fleet.Pin](tx.Snapshot(account)))
		for _, pin := range pins[:min(len(pins), tx.Room())] {
			tx.Delete(pin)
		}
		return left + len(pins), nil
	}, catalog.Scope, account)
	if err != nil || left > 0 {
		return left, err
	}
	return accountapi.Records(s.deps.Host.Bucket(Bucket))(ctx, account)
}

func (s *Service) namedBlobs(ctx context.Context, keep func(string)) error {
	rev, err := s.deps.Host.Bucket(Bucket).Barrier(ctx)
	if err == nil {
		err = s.records.Reached(ctx, rev)
	}
	all := s.shared()
	for _, m := range catalog.All(all) {
		for _, f := range m.Files {
			keep(f.Blob)
		}
	}
	return cmp.Or(err, all.Fault())
}
