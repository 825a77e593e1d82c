package cloudmap

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/admission/quotaapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ecs/ecsapi"
	"github.com/mulgadc/spinifex/domains/route53/route53api"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/servicediscovery"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/lifecycle/reconciler"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// LeaseKey elects the node that keeps the zones.
const LeaseKey = "cloudmap.publish"

const (
	maxPage         = 100
	namespacesQuota = "servicediscovery.namespaces"
	servicesQuota   = "servicediscovery.services"
)

// Deps is what a Service needs of its process.
type Deps struct {
	Host domainapi.Host
	// Lease has the key LeaseKey.
	Lease    *kvsync.Lease
	Services ecsapi.Services
	Zones    route53api.Zones
}

// Service carries out the operations. It is safe for concurrent use, and works while its loops run.
type Service struct {
	deps    Deps
	records *records.Records
	woken   <-chan struct{}
}

// New makes a Service. It does no I/O.
func New(deps Deps) *Service {
	wake, woken := reconciler.NewWake()
	store := records.New(records.Options{Bucket: deps.Host.Bucket(Bucket), Kinds: kinds(), Log: deps.Host.Log})
	store.OnChangeIf(affectsZones, wake)
	return &Service{deps: deps, woken: woken, records: store}
}

func quota(dimension, kind, title string, limit int64) quotaapi.Kind {
	return quotaapi.Kind{
		Dimension: dimension, Service: signingName, Title: title, Default: limit, Bucket: Bucket, Token: kind,
		Denied: func(limit int64) *aws.Error {
			return aws.Errorf(api.CodeResourceLimitExceeded, "The account can have at most %d %ss.", limit, kind)
		},
	}
}

// change is records.Change in the caller's account.
func change[T any](ctx context.Context, s *Service, call *aws.Call,
	decide func(*records.Tx, *records.Snapshot) (T, error)) (T, error) {
	return records.Change(ctx, s.records, func(tx *records.Tx) (T, error) {
		return decide(tx, tx.Snapshot(call.Account))
	}, call.Account)
}

func page[T any](s *Service, call *aws.Call, size *int32, token *string, items []T,
	key func(T) string) ([]T, *string, error) {
	return resource.Page(s.deps.Host.Sealer, resource.PageRequest{
		Call: call, Operation: fmt.Sprintf("%s %T", signingName, items), Token: token,
		Size: int(cmp.Or(resource.Value(size), maxPage)), Code: api.CodeInvalidInput,
	}, items, key)
}

// matcher returns the test of a filter.
func matcher(condition *string, values []string) (func(string) bool, error) {
	switch resource.Value(condition) {
	case "", "EQ", "IN":
		return func(value string) bool { return slices.Contains(values, value) }, nil
	case "BEGINS_WITH":
		return func(value string) bool {
			return slices.ContainsFunc(values, func(prefix string) bool { return strings.HasPrefix(value, prefix) })
		}, nil
	}
	return nil, invalid("The condition of a filter must be EQ, IN or BEGINS_WITH.")
}

func invalid(format string, args ...any) error {
	return aws.Errorf(api.CodeInvalidInput, format, args...)
}
