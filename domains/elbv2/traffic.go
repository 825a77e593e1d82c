package elbv2

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
)

const (
	// parallelMeasurements bounds the appliances that are asked for their traffic at the same time.
	parallelMeasurements = 32
	// keepReport is how long a report outlives rounds in which its appliance does not respond. Short intervals then
	// lose no traffic, and no point has more than about a minute's.
	keepReport = time.Minute
	// maxTimeBuckets bounds an account's buckets of response times in a round. Each becomes four points, together about
	// 1 KB, and the Reporter drops whatever exceeds 4 MiB of an account, also host counts and other services' points.
	maxTimeBuckets = 1500
)

// applianceKey names an appliance's machine.
type applianceKey struct{ account, machine string }

// intervalTraffic is what one appliance has handled during an interval.
type intervalTraffic struct {
	// counters are the increases of dataplane.Report.Counters.
	counters map[string]int64
	// details is nil if the supervisor is of an earlier release.
	details *dataplane.Traffic
}

// trafficMeter turns the appliances' totals into the traffic of intervals, during one term.
type trafficMeter struct {
	read func(context.Context, applianceKey) (dataplane.Report, error)
	// last is when the previous round began, or the term. term is the first value of last.
	last, term time.Time
	previous   map[applianceKey]timedReport
}

type timedReport struct {
	dataplane.Report
	at time.Time
}

func (s *Service) readTraffic(ctx context.Context, key applianceKey) (dataplane.Report, error) {
	client := s.supervisorClient(key.account, key.machine)
	defer client.Close()
	return requestReport(ctx, client, http.MethodGet, dataplane.ReportPath+"?"+dataplane.TrafficQuery, nil)
}

// measure returns the traffic since the last call. It leaves out appliances that do not respond now, or did not then.
func (m *trafficMeter) measure(ctx context.Context, appliances []applianceKey) map[applianceKey]intervalTraffic {
	began := time.Now()
	if m.term.IsZero() {
		m.term = m.last
	}
	var mu sync.Mutex
	current := map[applianceKey]timedReport{}
	measured := map[applianceKey]intervalTraffic{}
	var requests errgroup.Group
	requests.SetLimit(parallelMeasurements)
	for _, key := range appliances {
		requests.Go(func() error {
			report, err := m.read(ctx, key)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				if before, known := m.previous[key]; known && time.Since(before.at) < keepReport {
					current[key] = before
				}
				return nil // the balancer's worker handles appliances that fail
			}
			current[key] = timedReport{dataplane.Report{Counters: report.Counters, Traffic: report.Traffic}, began}
			if traffic, ok := m.sinceLast(key, report); ok {
				measured[key] = traffic
			}
			return nil
		})
	}
	_ = requests.Wait() // they return no errors
	m.last = began
	m.previous = current
	return measured
}

// sinceLast subtracts an appliance's previous report. It reports false if the difference is not known.
func (m *trafficMeter) sinceLast(key applianceKey, report dataplane.Report) (intervalTraffic, bool) {
	before, known := m.previous[key]
	if now := report.Traffic; now != nil && (before.Traffic == nil || before.Traffic.Run != now.Run) {
		// All the traffic of a supervisor that started during this term is new, even if it missed the first rounds.
		// Had it responded within keepReport, its report would still be there.
		before.Report = dataplane.Report{Traffic: &dataplane.Traffic{}}
		known = now.Uptime < max(time.Since(m.last), min(time.Since(m.term), keepReport))
	}
	if !known || (before.Traffic == nil) != (report.Traffic == nil) {
		return intervalTraffic{}, false
	}
	traffic := intervalTraffic{counters: map[string]int64{}}
	for _, name := range dataplane.CounterNames() {
		traffic.counters[name] = report.Counters[name] - before.Counters[name]
		if traffic.counters[name] < 0 {
			return intervalTraffic{}, false
		}
	}
	if report.Traffic != nil {
		traffic.details = report.Traffic.Since(before.Traffic)
	}
	return traffic, true
}

// limitTimeBuckets merges neighboring buckets of the accounts that have too many. Counts and averages stay exact.
func limitTimeBuckets(traffic map[applianceKey]intervalTraffic) {
	byAccount := map[string][]*dataplane.GroupTraffic{}
	for key, measured := range traffic {
		if measured.details != nil {
			byAccount[key.account] = slices.AppendSeq(byAccount[key.account], maps.Values(measured.details.Groups))
		}
	}
	for _, groups := range byAccount {
		for width := 1; width < dataplane.TimeBuckets && countTimeBuckets(groups) > maxTimeBuckets; width *= 2 {
			for _, g := range groups {
				g.Times = mergePairs(g.Times)
			}
		}
	}
}

func countTimeBuckets(groups []*dataplane.GroupTraffic) int {
	count := 0
	for _, g := range groups {
		count += len(g.Times)
	}
	return count
}

func mergePairs(times map[int]dataplane.TimeBucket) map[int]dataplane.TimeBucket {
	merged := map[int]dataplane.TimeBucket{}
	for index, bucket := range times {
		sum := merged[index/2]
		sum.Count += bucket.Count
		sum.Millis += bucket.Millis
		merged[index/2] = sum
	}
	return merged
}

// hasUDP reports whether some of a balancer's traffic bypasses HAProxy, which alone counts.
func (v *view) hasUDP(b *balancer) bool {
	return slices.ContainsFunc(v.listeners(b.ID), func(l *listener) bool { return dataplane.HasUDP(l.Protocol) })
}
