package lockadmin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/runtime/status/survey"
)

// LocksSubject is where every process reports its leases.
const LocksSubject = "spinifex.locks.status"

// ProcessLocks is the report of one process about its leases.
type ProcessLocks struct {
	// Process is "<node>/<role>".
	Process     string      `json:"process"`
	Incarnation string      `json:"incarnation"`
	Locks       []LeaseView `json:"locks"`
	// Drained is true while the node is drained. Locks then lists only the leases that the process still holds.
	Drained bool `json:"drained,omitempty"`
	// Availability is zero unless the process takes part in balancing the leases.
	Availability Availability `json:"availability,omitzero"`
	// SyncSequence is the highest sequence of the lock bucket that the process has seen, and SyncCreated is the
	// creation time of the stream that it trusts. Both are zero until the process has opened the bucket.
	SyncSequence uint64    `json:"sync_sequence"`
	SyncCreated  time.Time `json:"sync_created,omitzero"`
	// SyncRegressed is the reason why the process rejects the lock bucket.
	SyncRegressed string `json:"sync_regressed,omitempty"`
	// Refused maps each data bucket that the process rejects to the reason.
	Refused map[string]string `json:"refused,omitempty"`
	// SyncAlways is true if the process runs the NATS server itself and that server syncs every write.
	SyncAlways bool `json:"sync_always"`
}

// LeaseView is the state of one lease as its process sees it.
type LeaseView struct {
	Key string `json:"key"`
	// Holder is the name under which the process campaigns: "<node>/<role>" for one of its roles.
	Holder string `json:"holder"`
	Held   bool   `json:"held"`
	// Generation identifies the acquisition; it is 0 if the lease is not held.
	Generation uint64 `json:"generation"`
	// HeldForMS is the time since the process acquired the lease, by its own clock.
	HeldForMS int64 `json:"held_for_ms"`
	// ValidForMS is how much longer the process may assume that it holds the lease.
	ValidForMS int64 `json:"valid_for_ms"`
	TTLMS      int64 `json:"ttl_ms"`
	// WithoutLeaderMS is how long the process has seen the lease without a holder.
	WithoutLeaderMS int64 `json:"without_leader_ms"`
	// Campaigning is true if the process has tried to acquire the lease within its TTL.
	Campaigning bool `json:"campaigning,omitempty"`
	// OnDemand is true for a lease that may have candidates which do not list it.
	OnDemand bool `json:"on_demand,omitempty"`
}

// HolderOf returns the name under which the process campaigns for a lease. Releases that do not report it use the
// process name for every lease.
func (p *ProcessLocks) HolderOf(lease LeaseView) string {
	return cmp.Or(lease.Holder, p.Process)
}

// validFrom reports whether sender, as authenticated by the NATS server, may send this report: it must describe only
// the sender. An empty sender is unrestricted.
func (p *ProcessLocks) validFrom(sender string) bool {
	if sender == "" {
		return true
	}
	isForeign := func(lease LeaseView) bool { return p.HolderOf(lease) != sender }
	return p.Process == sender && !slices.ContainsFunc(p.Locks, isForeign)
}

// LockReporter reports the leases of this process on LocksSubject.
type LockReporter struct {
	Process, Incarnation string
	Leases               []*kvsync.Lease
	OnDemand             []*kvsync.Lease // listed only while the process holds them or campaigns for them
	Sync                 *kvstore.Bucket
	SyncAlways           bool
	Balancer             *Balancer                // nil if the process runs none
	Leaders              *LeaderWatch             // nil if the process does not watch leaders
	Drained              func() bool              // nil if the process cannot be drained
	ClockFault           func() string            // empty while the clock lets the process hold leases; may be nil
	Refused              func() map[string]string // nil if the process has no data buckets
}

// Run serves requests until ctx ends.
func (l *LockReporter) Run(ctx context.Context, conn *messaging.Conn) error {
	return conn.Answer(ctx, LocksSubject, func([]byte) ([]byte, error) { return json.Marshal(l.report()) })
}

func (l *LockReporter) report() ProcessLocks {
	report := ProcessLocks{
		Process:     l.Process,
		Incarnation: l.Incarnation,
		Locks:       make([]LeaseView, 0, len(l.Leases)),
		SyncAlways:  l.SyncAlways,
		Drained:     l.Drained != nil && l.Drained(),
	}
	if seen, opened := l.Sync.Seen(); opened {
		report.SyncSequence = seen.High
		report.SyncCreated = seen.Created
		report.SyncRegressed = seen.Regressed
	}
	if l.Refused != nil {
		report.Refused = l.Refused()
	}
	abstains := report.Drained || l.ClockFault != nil && l.ClockFault() != ""
	if l.Balancer != nil && !abstains && report.SyncRegressed == "" && len(report.Refused) == 0 {
		report.Availability = l.Balancer.availability()
	}
	for _, lease := range slices.Concat(l.Leases, l.OnDemand) {
		view := LeaseView{
			OnDemand:   slices.Contains(l.OnDemand, lease),
			Key:        lease.Key(),
			Holder:     lease.Holder(),
			ValidForMS: lease.ValidFor().Milliseconds(),
			TTLMS:      lease.TTL().Milliseconds(),
		}
		if token, held := lease.Token(); held {
			view.Held = true
			view.Generation = token.Generation
		}
		if abstains && !view.Held {
			continue // the process is not a candidate
		}
		tried, campaigns := lease.LastTry()
		if view.OnDemand && !campaigns && !view.Held {
			continue
		}
		view.Campaigning = campaigns && time.Since(tried) < lease.TTL()
		if since, held := lease.Since(); held {
			view.HeldForMS = time.Since(since).Milliseconds()
		}
		if l.Leaders != nil {
			view.WithoutLeaderMS = l.Leaders.leaderlessFor(lease).Milliseconds()
		}
		report.Locks = append(report.Locks, view)
	}
	return report
}

// SurveyLocks collects the reports of all processes. It skips invalid responses, which another release may send.
func SurveyLocks(ctx context.Context, conn *messaging.Conn) ([]ProcessLocks, error) {
	replies, err := conn.Survey(ctx, LocksSubject, nil, survey.Wait)
	if err != nil {
		return nil, fmt.Errorf("query the processes for their locks: %w", err)
	}
	var processes []ProcessLocks
	for _, reply := range replies {
		var p ProcessLocks
		if json.Unmarshal(reply.Data, &p) == nil && p.Process != "" && p.validFrom(reply.From) {
			processes = append(processes, p)
		}
	}
	return processes, nil
}

// IsNodeRunning reports whether any process of a node responds.
func IsNodeRunning(ctx context.Context, conn *messaging.Conn, nodeName string) (bool, error) {
	processes, err := SurveyLocks(ctx, conn)
	isOnNode := func(p ProcessLocks) bool { return survey.IsOnNode(p.Process, nodeName) }
	return slices.ContainsFunc(processes, isOnNode), err
}
