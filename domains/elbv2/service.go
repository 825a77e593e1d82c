package elbv2

import (
	"context"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/acm/acmapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/s3/s3api"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/elbv2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/aws/wire"
	"github.com/mulgadc/spinifex/foundation/metrics/periodic"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

// LeaseKey elects the node that runs, configures and repairs the appliances.
const LeaseKey = "elbv2.datapath"

// Deps is what a Service needs. All of it is required.
type Deps struct {
	domainapi.Host
	// Publisher reports the balancers' metrics. Without it, nothing is measured.
	Publisher periodic.Publisher
	// Lease has the key LeaseKey.
	Lease *kvsync.Lease
	// Node is the name of this one.
	Node     string
	Networks ec2api.Networks
	// NetworksCan reports what the nodes' network drivers are able to do.
	NetworksCan  func(netdriver.Capability) bool
	Machines     machinesapi.Machines
	Certificates acmapi.Certificates
	Buckets      s3api.Buckets
	// RepairInterval is the least time between two repairs, and the unit of the other times of a repair.
	RepairInterval time.Duration
	// CPUs are those of a new appliance.
	CPUs int
	// RoutedByHand is set if clients reach a public address only through a route of their own to its node.
	RoutedByHand bool
}

// Service carries out the operations. It is safe for concurrent use, and of use while its loops run.
type Service struct {
	deps     Deps
	records  *records.Records
	model    func() (*wire.Service, error)
	roots    func() string
	counters sync.Map // of the appliances that this node has a link to: map[string]int64 by *link
}

// New makes a Service.
func New(deps Deps) *Service {
	s := &Service{deps: deps, roots: sync.OnceValue(hostRoots)}
	s.model = sync.OnceValues(func() (*wire.Service, error) { return wire.Load("elbv2", wire.Limits{}) })
	s.records = records.New(records.Options{Bucket: deps.Bucket(Bucket), Kinds: kinds(), Log: deps.Log})
	return s
}

// Watch implements elbv2api.TargetGroups and elbv2api.Balancers.
func (s *Service) Watch(ctx context.Context, changed func()) error {
	return s.records.WatchIf(affectsTraffic)(ctx, changed)
}

func (s *Service) removeAccount(ctx context.Context, account string) (left int, err error) {
	v, err := s.read(ctx, account)
	if err != nil {
		return 0, err
	}
	for b := range records.Each[balancer](v.Snapshot) {
		if err := s.deleteBalancer(ctx, account, b.ARN, true); err != nil {
			return 0, err
		}
	}
	return accountapi.Records(s.deps.Bucket(Bucket))(ctx, account)
}

// change decides on an account's records and writes what was decided, whole or not at all. decide may be called several
// times.
func change[Out any](ctx context.Context, s *Service, account string,
	decide func(*records.Tx, *view) (Out, error)) (Out, error) {
	out, err := records.Change(ctx, s.records, func(tx *records.Tx) (Out, error) {
		return decide(tx, newView(tx.Snapshot(account)))
	}, account)
	return out, resource.StoreError(api.Service, err)
}

func (s *Service) read(ctx context.Context, account string) (*view, error) {
	snapshot, err := s.records.Read(ctx, account)
	if err != nil {
		return nil, resource.StoreError(api.Service, err)
	}
	return newView(snapshot), nil
}

// vpcs returns an account's EC2 records.
func (s *Service) vpcs(ctx context.Context, account string) (*records.Snapshot, error) {
	snapshot, err := s.deps.Networks.Resources(ctx, account)
	return snapshot, resource.StoreError(api.Service, err)
}

func invalid(format string, args ...any) error { return aws.Errorf("ValidationError", format, args...) }

func misconfigured(format string, args ...any) error {
	return aws.Errorf("InvalidConfigurationRequest", format, args...)
}

func unsupported(what string) error { return invalid("This cloud does not support %s", what) }

// requireExtended rejects a setting until no node would drop or ignore it.
func (s *Service) requireExtended(what string) error {
	if s.deps.FormatEnabled(formats.ExtendedSettings) {
		return nil
	}
	return invalid(formats.NotEnabled, what)
}

// valueOr is what p points to, or fallback for nil.
func valueOr[T any](p *T, fallback T) T {
	if p == nil {
		return fallback
	}
	return *p
}
