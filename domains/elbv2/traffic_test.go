package elbv2

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
)

func TestTrafficMeter(t *testing.T) {
	current := func(run string, uptime time.Duration, requests int64) *dataplane.Report {
		groups := map[string]*dataplane.GroupTraffic{"g": {Requests: requests}, "null": nil}
		return &dataplane.Report{
			Counters: map[string]int64{"requests": requests},
			Traffic:  &dataplane.Traffic{Run: run, Uptime: uptime, Groups: groups},
		}
	}
	earlier := func(requests int64) *dataplane.Report {
		return &dataplane.Report{Counters: map[string]int64{"requests": requests}}
	}
	const unknown = -1
	for name, c := range map[string]struct {
		reports []*dataplane.Report
		want    []int64
	}{
		"a new leader does not repeat the totals": {
			[]*dataplane.Report{current("a", time.Hour, 900), current("a", time.Hour, 910)}, []int64{unknown, 10},
		},
		"a new appliance counts from its start": {[]*dataplane.Report{current("a", time.Second, 5)}, []int64{5}},
		"a restart that has overtaken the old total": {
			[]*dataplane.Report{current("a", time.Hour, 10), current("b", time.Second, 25)}, []int64{unknown, 25},
		},
		"a missed report": {
			[]*dataplane.Report{current("a", time.Hour, 1), nil, current("a", time.Hour, 9)},
			[]int64{unknown, unknown, unknown},
		},
		"a supervisor of the last release, which restarts": {
			[]*dataplane.Report{earlier(10), earlier(14), earlier(2), current("a", time.Second, 3)},
			[]int64{unknown, 4, unknown, 3},
		},
	} {
		var meter trafficMeter
		var got []int64
		for _, report := range c.reports {
			meter.last = time.Now().Add(-time.Minute)
			for key, before := range meter.previous {
				meter.previous[key] = timedReport{before.Report, meter.last}
			}
			meter.read = func(context.Context, applianceKey) (dataplane.Report, error) {
				if report == nil {
					return dataplane.Report{}, errors.New("no response")
				}
				return *report, nil
			}
			traffic, ok := meter.measure(t.Context(), []applianceKey{{}})[applianceKey{}]
			if !ok {
				got = append(got, unknown)
				continue
			}
			got = append(got, traffic.counters["requests"])
			if traffic.details != nil {
				assert.Equal(t, traffic.counters["requests"], traffic.details.Groups["g"].Requests, name)
			}
		}
		assert.Equal(t, c.want, got, name)
	}
}

func TestTrafficMeter_NewApplianceMissesItsFirstRound(t *testing.T) {
	for uptime, counted := range map[time.Duration]bool{20 * time.Second: true, 40 * time.Second: false} {
		failure := errors.New("no response")
		meter := trafficMeter{last: time.Now().Add(-30 * time.Second)}
		meter.read = func(context.Context, applianceKey) (dataplane.Report, error) {
			traffic := &dataplane.Traffic{Run: "a", Uptime: uptime}
			return dataplane.Report{Counters: map[string]int64{"connections": 1}, Traffic: traffic}, failure
		}
		assert.Empty(t, meter.measure(t.Context(), []applianceKey{{}}))
		failure = nil
		traffic := meter.measure(t.Context(), []applianceKey{{}})[applianceKey{}]
		assert.Equal(t, counted, traffic.counters["connections"] == 1, "up for %v in a term of 30 s", uptime)
	}
}

func TestTargetCount_PerTarget(t *testing.T) {
	assert.InDelta(t, 6, targetCount{healthy: 2, unhealthy: 1, registered: 3}.perTarget(12), 0)
	assert.InDelta(t, 4, targetCount{unhealthy: 3, registered: 3}.perTarget(12), 0)
	assert.Zero(t, targetCount{}.perTarget(0))
}

func TestLimitTimeBuckets(t *testing.T) {
	traffic := map[applianceKey]intervalTraffic{{"large", "earlier release"}: {}}
	add := func(account, machine string) *dataplane.GroupTraffic {
		g := &dataplane.GroupTraffic{Times: map[int]dataplane.TimeBucket{}}
		for index := range 60 {
			g.Times[index] = dataplane.TimeBucket{Count: 2, Millis: 10}
		}
		details := &dataplane.Traffic{Groups: map[string]*dataplane.GroupTraffic{"g": g}}
		traffic[applianceKey{account, machine}] = intervalTraffic{details: details}
		return g
	}
	small := add("small", "0")
	var large []*dataplane.GroupTraffic
	for i := range 100 {
		large = append(large, add("large", strconv.Itoa(i)))
	}
	limitTimeBuckets(traffic)
	assert.Len(t, small.Times, 60)
	assert.Equal(t, maxTimeBuckets, countTimeBuckets(large))
	assert.Equal(t, dataplane.TimeBucket{Count: 8, Millis: 40}, large[0].Times[14])
}
