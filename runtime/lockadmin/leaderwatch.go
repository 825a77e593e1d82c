package lockadmin

import (
	"context"
	"fmt"
	"sync"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// watchRetryDelay is the pause before a failed watch is restarted.
const watchRetryDelay = time.Second

// LeaderWatch tracks how long each lease of this process has had no leader on any node. It serves only status
// reports and alerts; no decision depends on it. If the store cannot be watched, no renewals arrive, so every lease
// counts as leaderless after its TTL.
type LeaderWatch struct {
	bucket *kvstore.Bucket
	leases []*kvsync.Lease

	mu sync.Mutex // guards the fields below
	// leaderlessAt is when each key lost its leader, or will lose it unless it is renewed. It is zero for a claim,
	// which does not expire.
	leaderlessAt map[string]time.Time
	// revisions has the last revision seen of each key, so that a redelivered update does not count as a renewal.
	revisions map[string]uint64
	// sessions has the key of the session that renews each key, if there is one.
	sessions map[string]string
}

// NewLeaderWatch returns a LeaderWatch for the leases. They count as leaderless until Run sees a holder.
func NewLeaderWatch(bucket *kvstore.Bucket, leases []*kvsync.Lease) *LeaderWatch {
	w := &LeaderWatch{
		bucket:       bucket,
		leases:       leases,
		leaderlessAt: map[string]time.Time{},
		revisions:    map[string]uint64{},
		sessions:     map[string]string{},
	}
	now := time.Now()
	for _, lease := range leases {
		w.leaderlessAt[lease.Key()] = now
	}
	return w
}

// Measure registers these gauges:
//
//	spinifex.lease.without_leader   seconds since this process last saw a holder of the lease
//	spinifex.lease.without_try      seconds since this candidate last tried to acquire the lease; 0 while it holds it
//	spinifex.sync_bucket.regressed  1 while this process rejects the lock bucket
func (w *LeaderWatch) Measure(meter metric.Meter) error {
	_, err := meter.Float64ObservableGauge("spinifex.lease.without_leader", metric.WithUnit("s"),
		metric.WithDescription("Time since the lease last had a holder"),
		metric.WithFloat64Callback(w.observeLeaderless))
	if err != nil {
		return fmt.Errorf("leader watch: %w", err)
	}
	_, err = meter.Float64ObservableGauge("spinifex.lease.without_try", metric.WithUnit("s"),
		metric.WithDescription("Time since this candidate last tried to acquire the lease"),
		metric.WithFloat64Callback(w.observeLastAttempt))
	if err != nil {
		return fmt.Errorf("leader watch: %w", err)
	}
	_, err = meter.Int64ObservableGauge("spinifex.sync_bucket.regressed",
		metric.WithDescription("1 while the lock bucket is rejected because it lost writes"),
		metric.WithInt64Callback(w.observeRegressed))
	if err != nil {
		return fmt.Errorf("leader watch: %w", err)
	}
	return nil
}

func (w *LeaderWatch) observeLeaderless(_ context.Context, o metric.Float64Observer) error {
	for _, lease := range w.leases {
		o.Observe(w.leaderlessFor(lease).Seconds(), metric.WithAttributes(attribute.String("key", lease.Key())))
	}
	return nil
}

func (w *LeaderWatch) observeLastAttempt(_ context.Context, o metric.Float64Observer) error {
	for _, lease := range w.leases {
		lastAttempt, campaigning := lease.LastTry()
		if !campaigning {
			continue
		}
		idle := time.Since(lastAttempt).Seconds()
		if lease.Held() {
			idle = 0
		}
		o.Observe(idle, metric.WithAttributes(attribute.String("key", lease.Key())))
	}
	return nil
}

func (w *LeaderWatch) observeRegressed(_ context.Context, o metric.Int64Observer) error {
	var regressed int64
	if seen, _ := w.bucket.Seen(); seen.Regressed != "" {
		regressed = 1
	}
	o.Observe(regressed)
	return nil
}

// Run watches the lock bucket until ctx ends, and returns the cause. A process without leases watches a key that
// rarely changes, so that it still notices a rebuild (see kvstore.WithLocks).
func (w *LeaderWatch) Run(ctx context.Context) error {
	keys := ""
	if len(w.leases) == 0 {
		keys = kvstore.VersionKey
	}
	for {
		updates, err := w.bucket.Watch(ctx, keys)
		if err == nil { // the components that depend on the store log its failures
			for update := range updates {
				w.apply(update, time.Now())
			}
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(watchRetryDelay):
		}
	}
}

// apply records a change of a key.
func (w *LeaderWatch) apply(update kvsync.Update, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if isSharedSession(update.Key) {
		w.applySessionLocked(update, now)
		return
	}
	if _, tracked := w.leaderlessAt[update.Key]; !tracked || update.Rev <= w.revisions[update.Key] {
		return
	}
	w.revisions[update.Key] = update.Rev
	record, ok := decodeLockRecord(update.Value)
	w.sessions[update.Key] = record.Session
	switch {
	case update.Deleted:
		w.leaderlessAt[update.Key] = now
	case ok && record.TTLMillis == 0:
		w.leaderlessAt[update.Key] = time.Time{}
	default: // includes an undecodable record, which also blocks other candidates
		w.leaderlessAt[update.Key] = now.Add(millis(record.TTLMillis))
	}
}

// applySessionLocked counts a session's renewal for each of its leases.
func (w *LeaderWatch) applySessionLocked(update kvsync.Update, now time.Time) {
	record, ok := decodeLockRecord(update.Value)
	if update.Deleted || !ok || record.Reason != "" {
		return
	}
	for key, session := range w.sessions {
		if session == update.Key && update.Rev > w.revisions[key] {
			w.revisions[key] = update.Rev
			w.leaderlessAt[key] = now.Add(millis(record.TTLMillis))
		}
	}
}

// leaderlessFor returns how long a lease has had no leader.
func (w *LeaderWatch) leaderlessFor(lease *kvsync.Lease) time.Duration {
	if lease.Held() {
		return 0
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	since := w.leaderlessAt[lease.Key()]
	if since.IsZero() {
		return 0
	}
	return max(0, time.Since(since))
}
