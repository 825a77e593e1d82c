package sqs

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/sqs/queuelog"
	"github.com/mulgadc/spinifex/foundation/lifecycle/cadence"
	"github.com/mulgadc/spinifex/foundation/metrics"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	metricsNamespace = "AWS/SQS"
	// activeFor is how long after its last use a queue still reports, as in AWS.
	activeFor = 6 * time.Hour
	// After metricsBurst queues, a report pauses until the reporter has emptied its bounded buffer.
	metricsBurst = 2000
	metricsPause = 6 * time.Second
	// logLookupTimeout bounds the time that a report spends querying the store for logs.
	logLookupTimeout = 5 * time.Second
)

// storeKey identifies a queue in the engine.
type storeKey struct{ account, id string }

// trafficCounts are the calls on one queue that this daemon has served since its last report.
type trafficCounts struct {
	sent, sentBytes, deduplicated, received, emptyReceives, deleted int
}

// traffic counts calls in memory, so that a message costs no metric point. It is safe for concurrent use.
type traffic struct {
	mu     sync.Mutex
	counts map[storeKey]*trafficCounts
}

func (t *traffic) add(q *queue, count func(*trafficCounts)) {
	key := storeKey{q.Account, q.StoreID}
	t.mu.Lock()
	defer t.mu.Unlock()
	counts := t.counts[key]
	if counts == nil {
		if t.counts == nil {
			t.counts = map[storeKey]*trafficCounts{}
		}
		counts = &trafficCounts{}
		t.counts[key] = counts
	}
	count(counts)
}

// activate makes a queue report after a call that has no count of its own.
func (t *traffic) activate(q *queue) { t.add(q, func(*trafficCounts) {}) }

func (t *traffic) take() map[storeKey]*trafficCounts {
	t.mu.Lock()
	defer t.mu.Unlock()
	counts := t.counts
	t.counts = nil
	return counts
}

// runMetrics reports at every interval, and also removes expired data keys. Inactive queues cause no I/O.
func (s *Service) runMetrics(ctx context.Context) error {
	r := &metricsReporter{service: s, interval: time.Minute, lastUsed: map[storeKey]time.Time{}}
	if s.host.Config != nil {
		r.interval = s.host.Config.ReportInterval()
	}
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case now := <-time.After(cadence.Wait(r.interval)):
			s.keys.forgetExpired(now)
			r.report(ctx, now)
		}
	}
}

// metricsReporter is the state of runMetrics.
type metricsReporter struct {
	service  *Service
	interval time.Duration
	// lastUsed is when this daemon last saw calls on a queue, or messages in it.
	lastUsed map[storeKey]time.Time
}

// report publishes this daemon's traffic, and the backlogs of the active queues whose logs it owns.
func (r *metricsReporter) report(ctx context.Context, now time.Time) {
	calls := r.service.traffic.take()
	for key := range calls {
		r.lastUsed[key] = now
	}
	r.activateModified(now)
	// Ownership is read first, so that a log that is taken over meanwhile does not look empty.
	owned := r.ownedAccounts(ctx)
	backlogs := map[storeKey]queuelog.Stats{}
	for _, stats := range r.service.messages.LocalStats() {
		key := storeKey{stats.Account, stats.ID}
		backlogs[key] = stats
		owned[key.account] = true
		r.lastUsed[key] = now
	}
	published := 0
	for key, used := range r.lastUsed {
		q := records.FindBy[queue](r.service.records.Snapshot(key.account), byStoreID.Is(key.id))
		if q == nil || now.Sub(used) > activeFor { // without a record it is deleted, or another service's work queue
			delete(r.lastUsed, key)
			continue
		}
		var points []metrics.Point
		if owned[key.account] {
			points = backlogPoints(q, backlogs[key], now)
		}
		if calls[key] == nil && points == nil {
			continue
		}
		r.put(q, now, append(points, cmp.Or(calls[key], &trafficCounts{}).points(q)...))
		published++
		if published%metricsBurst == 0 {
			select {
			case <-time.After(metricsPause):
			case <-ctx.Done():
				return
			}
		}
	}
}

// activateModified activates the recently created or changed queues whose logs this daemon owns. Another daemon may
// have served those calls.
func (r *metricsReporter) activateModified(now time.Time) {
	for _, snap := range r.service.records.Snapshots() {
		for q := range records.Each[queue](snap) {
			key := storeKey{q.Account, q.StoreID}
			recent := now.Sub(q.Modified) <= activeFor
			if recent && q.Modified.After(r.lastUsed[key]) && r.service.messages.Owns(q.Account) {
				r.lastUsed[key] = q.Modified
			}
		}
	}
}

// ownedAccounts returns whether this daemon reports the backlogs of each active account. It does if it owns the
// account's log, or if there is no log yet.
func (r *metricsReporter) ownedAccounts(ctx context.Context) map[string]bool {
	ctx, cancel := context.WithTimeout(ctx, logLookupTimeout)
	defer cancel()
	owned := map[string]bool{}
	for key := range r.lastUsed {
		if _, known := owned[key.account]; known {
			continue
		}
		unused, _ := r.service.messages.Unused(ctx, key.account) // an unknown backlog is not reported
		owned[key.account] = unused || r.service.messages.Owns(key.account)
	}
	return owned
}

// put reports a queue's points for the interval that has just ended.
func (r *metricsReporter) put(q *queue, now time.Time, points []metrics.Point) {
	dimensions := map[string]string{"QueueName": q.Name}
	for _, point := range points {
		point.Dimensions = dimensions
		point.Time = now.Add(-r.interval)
		point.HighResolution = r.interval < time.Minute
		r.service.host.Metrics.Put(q.Account, metricsNamespace, point)
	}
}

func countPoint(name string, value int) metrics.Point {
	return metrics.Point{Name: name, Value: float64(value), Unit: "Count"}
}

func (c *trafficCounts) points(q *queue) []metrics.Point {
	points := []metrics.Point{
		countPoint("NumberOfMessagesSent", c.sent),
		countPoint("NumberOfMessagesReceived", c.received),
		countPoint("NumberOfEmptyReceives", c.emptyReceives),
		countPoint("NumberOfMessagesDeleted", c.deleted),
	}
	if c.sent > 0 {
		mean := float64(c.sentBytes) / float64(c.sent)
		size := metrics.Point{Name: "SentMessageSize", Value: mean, Count: float64(c.sent), Unit: "Bytes"}
		points = append(points, size)
	}
	if q.Settings.FIFO {
		points = append(points, countPoint("NumberOfDeduplicatedSentMessages", c.deduplicated))
	}
	return points
}

func backlogPoints(q *queue, stats queuelog.Stats, now time.Time) []metrics.Point {
	age := metrics.Point{Name: "ApproximateAgeOfOldestMessage", Unit: "Seconds"}
	if !stats.Oldest.IsZero() {
		age.Value = max(now.Sub(stats.Oldest), 0).Truncate(time.Second).Seconds()
	}
	points := []metrics.Point{
		age,
		countPoint("ApproximateNumberOfMessagesVisible", stats.Visible),
		countPoint("ApproximateNumberOfMessagesNotVisible", stats.InFlight),
		countPoint("ApproximateNumberOfMessagesDelayed", stats.Delayed),
	}
	if q.Settings.FIFO {
		points = append(points, countPoint("ApproximateNumberOfGroupsWithInflightMessages", stats.Groups))
	}
	return points
}
