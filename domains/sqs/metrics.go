package sqs

import (
	"context"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/sqs/queuelog"
	"github.com/mulgadc/spinifex/foundation/metrics"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	metricsNamespace = "AWS/SQS"
	metricsInterval  = time.Minute
	// After metricsBurst queues, a report pauses until the reporter has emptied its bounded buffer.
	metricsBurst = 2000
	metricsPause = 6 * time.Second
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

func (t *traffic) take() map[storeKey]*trafficCounts {
	t.mu.Lock()
	defer t.mu.Unlock()
	counts := t.counts
	t.counts = nil
	return counts
}

// runMetrics reports once a minute, and also removes expired data keys. Empty, unused queues cause no I/O.
func (s *Service) runMetrics(ctx context.Context) error {
	var backlogged map[storeKey]bool
	for tick := time.Tick(metricsInterval); ; {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case now := <-tick:
			s.keys.forgetExpired(now)
			backlogged = s.report(ctx, now, backlogged)
		}
	}
}

// report publishes this daemon's traffic, and the backlogs of the queues whose logs it owns. It takes and returns the
// queues that had messages, so that a queue that has been emptied gets a last point.
func (s *Service) report(ctx context.Context, now time.Time, backlogged map[storeKey]bool) map[storeKey]bool {
	published := 0
	publish := func(key storeKey, points func(*queue) []metrics.Point) {
		q := records.FindBy[queue](s.records.Snapshot(key.account), byStoreID.Is(key.id))
		if q == nil || ctx.Err() != nil { // deleted, or another service's work queue
			return
		}
		dimensions := map[string]string{"QueueName": q.Name}
		for _, point := range points(q) {
			point.Dimensions = dimensions
			point.Time = now
			s.host.Metrics.Put(q.Account, metricsNamespace, point)
		}
		published++
		if published%metricsBurst == 0 {
			select {
			case <-time.After(metricsPause):
			case <-ctx.Done():
			}
		}
	}
	for key, counts := range s.traffic.take() {
		publish(key, counts.points)
	}
	current := map[storeKey]bool{}
	for _, stats := range s.messages.LocalStats() {
		key := storeKey{stats.Account, stats.ID}
		current[key] = true
		delete(backlogged, key)
		publish(key, func(q *queue) []metrics.Point { return backlogPoints(q, stats, now) })
	}
	for key := range backlogged {
		publish(key, func(q *queue) []metrics.Point {
			// The queue may also be missing because another daemon owns its log now.
			stats, err := s.messages.Stats(ctx, q.stored())
			if err != nil || stats.Visible+stats.InFlight+stats.Delayed > 0 {
				return nil
			}
			return backlogPoints(q, stats, now)
		})
	}
	return current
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
		points = append(points, metrics.Point{Name: "SentMessageSize", Value: mean, Unit: "Bytes"})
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
