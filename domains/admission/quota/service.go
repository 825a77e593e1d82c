package quota

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/admission/quotaapi"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/groupcommit"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// Deps is what a Service needs from the process.
type Deps struct {
	// Node is this node's name; required.
	Node string
	// Kinds are all kinds of all domains, such as all.Quotas(); required.
	Kinds []quotaapi.Kind
	// Open returns the process's handle of a bucket: those of the kinds and of this domain; required.
	Open func(bucket string) *kvstore.Bucket
	// RPC asks a daemon for the counts of private kinds; required if there are any.
	RPC rpc.Endpoint
	// Enforce is false when quotas are off: nothing is refused or reserved, and all is still counted.
	Enforce bool
	// Limits are the limits of every account without one of its own, by dimension; a dimension that is
	// not here has AWS's.
	Limits map[string]int64
	// Sealer makes the pagination tokens of the API; required by Operations.
	Sealer resource.Sealer
	// Lease has the key ReconcileLeaseKey; required by RunReconciler.
	Lease *kvsync.Lease
	// FormatEnabled is domainapi.Host.FormatEnabled; required by Gate.
	FormatEnabled func(formats.Feature) bool
	// Log receives what is not an answer; nil discards it.
	Log *slog.Logger
	// Observe is told of every pass of the reconcile, for metrics; nil is fine.
	Observe func(loop string, err error, took time.Duration)
}

// Service keeps the counters of the accounts. It is safe for concurrent use.
type Service struct {
	deps     Deps
	kinds    map[string]quotaapi.Kind // by dimension
	usage    *kvstore.Store[usageRecord]
	limits   *kvstore.Store[limitRecord]
	requests *kvstore.Store[requestsRecord]
	settings *kvstore.Store[settingsRecord]
	counters *groupcommit.Group[string, counterChange]
	turns    *kvstore.Turns
	reads    func(mirror) mirror // replaced by tests of stale reads; nil
}

// New makes a Service, without any I/O. A limit of a dimension that no kind has is an error, as is a kind
// that is not valid.
func New(d Deps) (*Service, error) {
	if d.Node == "" || d.Open == nil {
		return nil, errors.New("quota: Node and Open are required")
	}
	if d.Log == nil {
		d.Log = slog.New(slog.DiscardHandler)
	}
	s := &Service{
		deps: d, kinds: map[string]quotaapi.Kind{}, turns: kvstore.NewTurns(),
		usage:    kvstore.NewStore[usageRecord](d.Open(UsageBucket), recordVersion),
		limits:   kvstore.NewStore[limitRecord](d.Open(LimitsBucket), recordVersion),
		requests: kvstore.NewStore[requestsRecord](d.Open(LimitsBucket), recordVersion),
		settings: kvstore.NewStore[settingsRecord](d.Open(UsageBucket), recordVersion),
	}
	s.counters = s.newCounterQueue()
	for _, k := range d.Kinds {
		if err := k.Validate(); err != nil {
			return nil, err
		}
		if _, twice := s.kinds[k.Dimension]; twice {
			return nil, fmt.Errorf("quota %s: duplicate dimension", k.Dimension)
		}
		s.kinds[k.Dimension] = k
	}
	for dimension, limit := range d.Limits {
		if _, err := s.kind(dimension); err != nil {
			return nil, fmt.Errorf("quota.limits: %w", err)
		}
		if err := quotaapi.CheckLimit(limit); err != nil {
			return nil, fmt.Errorf("quota.limits: %s = %d: %w", dimension, limit, err)
		}
	}
	return s, nil
}

// ErrUnknownDimension is a dimension that no kind has; its text lists those there are.
var ErrUnknownDimension = errors.New("no such quota")

func (s *Service) kind(dimension string) (quotaapi.Kind, error) {
	k, ok := s.kinds[dimension]
	if !ok {
		return k, fmt.Errorf("%w: %q; valid quotas: %s", ErrUnknownDimension, dimension,
			strings.Join(slices.Sorted(maps.Keys(s.kinds)), ", "))
	}
	return k, nil
}

// configured is the limit of an account that has none of its own.
func (s *Service) configured(k quotaapi.Kind) int64 {
	if limit, ok := s.deps.Limits[k.Dimension]; ok {
		return limit
	}
	return k.Default
}
