package scalingapi

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/cloudwatch/cloudwatchapi"
)

// The types of adjustment.
const (
	ChangeInCapacity        = "ChangeInCapacity"
	ExactCapacity           = "ExactCapacity"
	PercentChangeInCapacity = "PercentChangeInCapacity"
)

const maxSteps = 20

// Adjuster applies the adjustments of one policy.
type Adjuster struct {
	Type string
	// MinMagnitude is the smallest change that a percentage causes, or 0.
	MinMagnitude int32
}

// Validate checks the adjuster and the adjustments that it will apply.
func (a Adjuster) Validate(adjustments ...int32) error {
	switch {
	case a.Type != ChangeInCapacity && a.Type != ExactCapacity && a.Type != PercentChangeInCapacity:
		return fmt.Errorf("AdjustmentType must be %s, %s or %s", ChangeInCapacity, ExactCapacity,
			PercentChangeInCapacity)
	case a.MinMagnitude < 0:
		return errors.New("MinAdjustmentMagnitude cannot be negative")
	case a.MinMagnitude > 0 && a.Type != PercentChangeInCapacity:
		return fmt.Errorf("MinAdjustmentMagnitude is supported only for %s", PercentChangeInCapacity)
	case a.Type == ExactCapacity && slices.ContainsFunc(adjustments, func(n int32) bool { return n < 0 }):
		return fmt.Errorf("ScalingAdjustment cannot be negative for %s", ExactCapacity)
	}
	return nil
}

// Apply returns the new desired capacity, before bounds. An increase starts from ready, the capacity without recent
// additions, so that the same breach does not add it again.
func (a Adjuster) Apply(adjustment int32, desired, ready int) int {
	switch {
	case a.Type == ExactCapacity:
		return int(adjustment)
	case adjustment > 0:
		ready = min(ready, desired)
		return max(desired, ready+a.magnitude(int(adjustment), ready))
	case adjustment < 0:
		return desired - a.magnitude(-int(adjustment), desired)
	}
	return desired
}

// magnitude rounds a percentage down, but not to zero.
func (a Adjuster) magnitude(amount, capacity int) int {
	if a.Type != PercentChangeInCapacity {
		return amount
	}
	return max(capacity*amount/100, 1, int(a.MinMagnitude))
}

// Step has the fields of both APIs' StepAdjustment, which convert to it. Bounds are relative to the alarm's threshold.
type Step struct {
	MetricIntervalLowerBound *float64
	MetricIntervalUpperBound *float64
	ScalingAdjustment        *int32
}

func (s Step) lower() float64 { return *cmp.Or(s.MetricIntervalLowerBound, new(math.Inf(-1))) }
func (s Step) upper() float64 { return *cmp.Or(s.MetricIntervalUpperBound, new(math.Inf(1))) }

// StepPolicy picks an adjustment by the size of a breach.
type StepPolicy struct {
	Adjuster
	// Aggregation is Minimum, Maximum, or Average if empty.
	Aggregation string
	Steps       []Step
}

// Validate checks that the steps cover one range without gaps or overlaps.
func (p StepPolicy) Validate() error {
	if !slices.Contains([]string{"", "Average", "Minimum", "Maximum"}, p.Aggregation) {
		return errors.New("MetricAggregationType must be Average, Minimum or Maximum")
	}
	if len(p.Steps) == 0 || len(p.Steps) > maxSteps {
		return fmt.Errorf("StepAdjustments must have between 1 and %d steps", maxSteps)
	}
	steps := slices.SortedFunc(slices.Values(p.Steps), func(a, b Step) int { return cmp.Compare(a.lower(), b.lower()) })
	var adjustments []int32
	for i, step := range steps {
		switch {
		case step.MetricIntervalLowerBound == nil && step.MetricIntervalUpperBound == nil:
			return errors.New("StepAdjustments must each have a lower bound, an upper bound or both")
		case !finite(step.MetricIntervalLowerBound) || !finite(step.MetricIntervalUpperBound):
			return errors.New("StepAdjustments must have finite bounds")
		case step.lower() >= step.upper():
			return errors.New("StepAdjustments must have lower bounds that are less than their upper bounds")
		case i > 0 && step.lower() < steps[i-1].upper():
			return errors.New("StepAdjustments cannot overlap")
		case i > 0 && step.lower() > steps[i-1].upper():
			return errors.New("StepAdjustments cannot have gaps between them")
		}
		adjustments = append(adjustments, *step.ScalingAdjustment)
	}
	first, last := steps[0], steps[len(steps)-1]
	switch {
	case first.MetricIntervalLowerBound != nil && first.lower() < 0:
		return errors.New("StepAdjustments with a negative lower bound need a step without a lower bound")
	case last.MetricIntervalUpperBound != nil && last.upper() > 0:
		return errors.New("StepAdjustments with a positive upper bound need a step without an upper bound")
	}
	return p.Adjuster.Validate(adjustments...)
}

func finite(value *float64) bool {
	return value == nil || !math.IsNaN(*value) && !math.IsInf(*value, 0)
}

// Adjustment returns the adjustment for an alarm's datapoints, or false if no step covers them. A bound belongs to the
// step that is farther from the threshold. Without datapoints, the step that touches the threshold applies.
func (p StepPolicy) Adjustment(threshold float64, values []float64) (int32, bool) {
	var distance float64
	if len(values) > 0 {
		distance = p.aggregate(values) - threshold
	}
	for _, step := range p.Steps {
		if distance >= 0 && step.lower() <= distance && distance < step.upper() {
			return *step.ScalingAdjustment, true
		}
	}
	for _, step := range p.Steps {
		if distance <= 0 && step.lower() < distance && distance <= step.upper() {
			return *step.ScalingAdjustment, true
		}
	}
	return 0, false
}

func (p StepPolicy) aggregate(values []float64) float64 {
	switch p.Aggregation {
	case "Minimum":
		return slices.Min(values)
	case "Maximum":
		return slices.Max(values)
	}
	var sum float64
	for _, value := range values {
		sum += value
	}
	return sum / float64(len(values))
}

// Breaches has the time of the latest breach that changed the capacity, by alarm name. A policy stores it together
// with the change, so that a breach which is repeated after a failover has no second effect.
type Breaches map[string]time.Time

// Contains reports whether the breach, or a later one of its alarm, was applied.
func (b Breaches) Contains(breach cloudwatchapi.Breach) bool {
	applied, ok := b[breach.AlarmName]
	return ok && (breach.Time.Equal(applied) || breach.Time.Before(applied) && !InFuture(applied, time.Now()))
}

// With returns a copy that contains the breach, and no entries that are too old to be repeated.
func (b Breaches) With(breach cloudwatchapi.Breach) Breaches {
	updated := Breaches{}
	maps.Copy(updated, b)
	maps.DeleteFunc(updated, func(_ string, at time.Time) bool { return breach.Time.Sub(at) > 24*time.Hour })
	updated[breach.AlarmName] = breach.Time
	return updated
}
