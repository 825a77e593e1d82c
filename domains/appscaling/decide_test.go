package appscaling

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/cloudwatch/cloudwatchapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ecs/ecsapi"
	api "github.com/mulgadc/spinifex/foundation/aws/api/applicationautoscaling"
	cw "github.com/mulgadc/spinifex/foundation/aws/api/cloudwatch"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

// steadyMetrics has a constant value for each metric name, in the latest periods.
type steadyMetrics struct {
	cloudwatchapi.Metrics
	values  map[string]float64
	periods int
}

func (m steadyMetrics) Evaluate(_ context.Context, _ string, queries []cw.MetricDataQuery,
	_, end time.Time) (points []cloudwatchapi.Datapoint, _ error) {
	value, ok := m.values[*queries[0].MetricStat.Metric.MetricName]
	for i := m.periods; ok && i > 0; i-- {
		points = append(points, cloudwatchapi.Datapoint{Time: end.Add(-time.Duration(i) * time.Minute), Value: value})
	}
	return points, nil
}

func allFormats(formats.Feature) bool { return true }

func tracking(metric string, percent float64) policy {
	return policy{Name: metric, Config: api.TargetTrackingScalingPolicyConfiguration{
		TargetValue: &percent, PredefinedMetricSpecification: &api.PredefinedMetricSpecification{PredefinedMetricType: &metric},
	}}
}

// Each case has four tasks, bounds of 2 and 10, and targets of 50% for CPU and memory.
func TestDecide(t *testing.T) {
	now := time.Now()
	type world struct {
		target
		service ecsapi.Service
		usage   map[string]float64
		tasks   size
	}
	scaled := func(from int32, ago time.Duration) func(*world) {
		return func(w *world) { w.Activities = []activity{{From: from, To: 4, Policy: "p", Started: now.Add(-ago)}} }
	}
	scaledAhead := func(from int32) func(*world) {
		ahead := now.Add(72 * time.Hour)
		return func(w *world) {
			w.Activities = []activity{{From: from, To: 4, Policy: "p", Started: ahead, Ended: ahead}}
		}
	}
	for name, c := range map[string]struct {
		cpu, memory float64
		periods     int
		want        int32
		change      func(*world)
	}{
		"a short peak":                {90, 10, 2, 4, nil},
		"out in proportion":           {80, 10, 3, 7, nil},
		"out by the larger proposal":  {60, 100, 3, 8, nil},
		"out to the maximum":          {400, 10, 3, 10, nil},
		"out is suspended":            {80, 10, 3, 4, func(w *world) { w.OutSuspended = true }},
		"out during a deployment":     {80, 10, 3, 7, func(w *world) { w.service.Deploying = true }},
		"the same load in a cooldown": {100, 10, 3, 4, scaled(2, time.Minute)},
		"more load in a cooldown":     {150, 10, 3, 6, scaled(2, time.Minute)},
		"out after the cooldown":      {100, 10, 3, 8, scaled(2, 6*time.Minute)},
		"out right after in":          {100, 10, 3, 8, scaled(6, time.Minute)},
		"a short lull":                {10, 10, 14, 4, nil},
		"in by the larger proposal":   {10, 30, 15, 3, nil},
		"in to the minimum":           {1, 1, 15, 2, nil},
		"never to zero":               {0, 0, 15, 1, func(w *world) { w.Min = 0 }},
		"one policy is content":       {10, 48, 15, 4, nil},
		"that policy has no say":      {10, 48, 15, 2, func(w *world) { w.Policies[1].Config.DisableScaleIn = new(true) }},
		"in is suspended":             {1, 1, 15, 4, func(w *world) { w.InSuspended = true }},
		"not in during a deployment":  {1, 1, 15, 4, func(w *world) { w.service.Deploying = true }},
		"not in during a cooldown":    {1, 1, 15, 4, scaled(6, time.Minute)},
		"in after a clock was ahead":  {1, 1, 15, 2, scaledAhead(6)},
		"out after a clock was ahead": {100, 10, 3, 8, scaledAhead(2)},
		"a task is missing":           {1, 1, 15, 4, func(w *world) { w.tasks.running = 3 }},
		"one metric has no data":      {1, 1, 15, 4, func(w *world) { delete(w.usage, "CPUUtilization") }},
		"high data of fewer tasks":    {100, 10, 3, 4, func(w *world) { w.tasks.before, w.tasks.changed = 2, now }},
		"low data of more tasks":      {1, 1, 15, 4, func(w *world) { w.tasks.before, w.tasks.changed = 8, now }},
		"no data":                     {1, 1, 15, 4, func(w *world) { w.usage = nil }},
		"no policy":                   {1, 1, 15, 4, func(w *world) { w.Policies = nil }},
		"a new minimum":               {0, 0, 0, 6, func(w *world) { w.Min, w.NewBounds = 6, true }},
		"a new maximum":               {0, 0, 0, 0, func(w *world) { w.Min, w.Max, w.NewBounds = 0, 0, true }},
		"a manual count above bounds": {90, 10, 3, 4, func(w *world) { w.Max = 3 }},
	} {
		w := world{
			target{Min: 2, Max: 10, Policies: []policy{tracking(metricCPU, 50), tracking(metricMemory, 50)}},
			ecsapi.Service{Desired: 4},
			map[string]float64{"CPUUtilization": c.cpu, "MemoryUtilization": c.memory},
			size{}.observe(4, now),
		}
		if c.change != nil {
			c.change(&w)
		}
		metrics := steadyMetrics{values: w.usage, periods: c.periods}
		host := domainapi.Host{FormatEnabled: allFormats}
		s := &Service{deps: Deps{Host: host, Metrics: metrics, Period: time.Minute}}
		histories, err := s.readHistories(t.Context(), &w.target, now)
		require.NoError(t, err)
		got := w.service.Desired
		if a, ok := w.decide(w.service, w.tasks, histories, now); ok {
			got = a.To
		}
		assert.Equal(t, c.want, got, name)
	}
}
