package machines

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// sweepKey has the time of the last sweep, so that the schedule survives a change of leader.
	sweepKey = "gc.sweep.last"
	// sweepGrace is how long a new leader waits at least: after a start or a restore, an operator can look first.
	sweepGrace = 10 * time.Minute
	// SweepTimeout bounds one sweep.
	SweepTimeout = 30 * time.Minute
)

type lastSweep struct {
	Version int       `json:"version"`
	Began   time.Time `json:"began"`
}

// RunSweep collects the cloud's garbage periodically, while this process leads.
func (s *Service) RunSweep(ctx context.Context) error {
	o := controller.Options{
		Lease: s.deps.SweepLease, Log: s.host.Log, Observe: s.host.Observe, PassTimeout: SweepTimeout,
	}
	return controller.Run(ctx, o, func(ctx context.Context, t *controller.Term) (controller.Pass, error) {
		fence, err := t.Fence(ctx, s.host.Bucket(machinesapi.Bucket))
		first := time.Now().Add(min(sweepGrace, s.deps.SweepEvery))
		return func(ctx context.Context) (time.Duration, error) {
			if wait := time.Until(first); wait > 0 || s.deps.SweepEvery == 0 {
				return max(wait, 0), nil
			}
			return s.sweepIfDue(ctx, fence)
		}, err
	})
}

func (s *Service) sweepIfDue(ctx context.Context, fence *kvstore.Fence) (time.Duration, error) {
	store := kvstore.NewStore[lastSweep](s.host.Bucket(machinesapi.Bucket), machinesapi.Version)
	last, _, err := store.Get(ctx, sweepKey)
	if err == nil {
		if age := time.Since(last.Began); age >= 0 && age < s.deps.SweepEvery {
			return s.deps.SweepEvery - age, nil
		}
	} else if !errors.Is(err, kvstore.ErrNotFound) {
		return 0, err
	}
	value, err := store.Encode(&lastSweep{Began: time.Now().UTC()})
	if err != nil {
		return 0, err
	}
	if _, err := fence.Put(ctx, sweepKey, value); err != nil { // a deposed leader stops here
		return 0, err
	}
	return s.deps.SweepEvery, s.deps.Sweep(ctx)
}

// findStaleClaims finds the claims that lost nodes hold for machines that no longer exist. Claims are read before the
// records, because a machine's record is written before its claim.
func (s *Service) findStaleClaims(ctx context.Context) ([]machinesapi.Garbage, error) {
	var claims []kvstore.Entry
	for e, err := range s.deps.Locks.List(ctx, ClaimPrefix) {
		if err != nil {
			return nil, err
		}
		claims = append(claims, e)
	}
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	var found []machinesapi.Garbage
	for _, e := range claims {
		if records.Find[machinesapi.Record](v.cloud, strings.TrimPrefix(e.Key, ClaimPrefix)) != nil {
			continue
		}
		found = append(found, machinesapi.Garbage{
			Kind: "claim", ID: e.Key, Reason: "its machine does not exist",
			Remove: func(ctx context.Context) error {
				err := s.deps.Locks.DeleteAt(ctx, e.Key, e.Rev)
				if errors.Is(err, kvsync.ErrRevisionMismatch) || errors.Is(err, kvsync.ErrNotFound) {
					return nil
				}
				return err
			},
		})
	}
	return found, nil
}
