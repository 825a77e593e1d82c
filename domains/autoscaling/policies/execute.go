package policies

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/appscaling/scalingapi"
	"github.com/mulgadc/spinifex/domains/autoscaling/autoscalingapi"
	"github.com/mulgadc/spinifex/domains/cloudwatch/cloudwatchapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/autoscaling"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// The processes that a group can suspend.
	alarmNotification = "AlarmNotification"
	scheduledActions  = "ScheduledActions"

	// launchTime is how long missing instances count as launching. Without a limit, a group that cannot get its
	// capacity would never scale in.
	launchTime = 15 * time.Minute

	executeAttempts = 8
)

// Execute implements cloudwatchapi.ScalingPolicies.
func (s *Service) Execute(ctx context.Context, breach cloudwatchapi.Breach) error {
	cause := fmt.Sprintf("a monitor alarm %s in state %s triggered policy ", breach.AlarmName, breach.State)
	run := func(p *plan, executed *policy, group autoscalingapi.Group, now time.Time) error {
		spec := executed.Spec
		switch {
		case *spec.PolicyType == targetTracking:
			return invalid("An alarm cannot execute the target tracking policy %s.", *spec.PolicyName)
		case !*spec.Enabled, slices.Contains(group.Suspended, alarmNotification), executed.Breaches.Contains(breach):
		case *spec.PolicyType == simpleScaling && p.coolingDown(group, now):
		case p.adjust(executed, group, breach.Threshold, breach.Values, cause+*spec.PolicyName, now):
			executed.Breaches = executed.Breaches.With(breach)
		}
		return nil
	}
	return s.execute(ctx, breach.Account, groupOfPolicy(breach.PolicyARN), breach.PolicyARN, run)
}

// ExecutePolicy executes a simple or step policy.
func (s *Service) ExecutePolicy(ctx context.Context, call *aws.Call, in *api.ExecutePolicyType) (*struct{}, error) {
	named, err := s.group(ctx, call, groupName(in))
	if err != nil {
		return nil, err
	}
	threshold, value := resource.Value(in.BreachThreshold), resource.Value(in.MetricValue)
	run := func(p *plan, executed *policy, group autoscalingapi.Group, now time.Time) error {
		spec := executed.Spec
		step := *spec.PolicyType == stepScaling
		switch {
		case *spec.PolicyType == targetTracking:
			return invalid("Only SimpleScaling and StepScaling policies can be executed.")
		case !*spec.Enabled:
			return invalid("The policy %s is disabled.", *spec.PolicyName)
		case step != (in.MetricValue != nil) || step != (in.BreachThreshold != nil):
			return invalid("MetricValue and BreachThreshold are required for StepScaling, and not supported otherwise.")
		case math.IsNaN(value - threshold):
			return invalid("MetricValue and BreachThreshold must be numbers.")
		case !step && resource.Value(in.HonorCooldown) && p.coolingDown(group, now):
			return aws.Errorf(api.CodeScalingActivityInProgressFault, "The group %s is in its cooldown.", group.Name)
		}
		p.adjust(executed, group, threshold, []float64{value}, "a user request executed policy "+*spec.PolicyName, now)
		return nil
	}
	err = s.execute(ctx, call.Account, named.Name, *in.PolicyName, run)
	switch {
	case errors.Is(err, cloudwatchapi.ErrNoPolicy):
		return nil, noPolicy(*in.PolicyName)
	case errors.Is(err, errChanged):
		return nil, aws.Errorf(api.CodeResourceContentionFault, "The group %s is being resized. Try again.", named.Name)
	}
	return &struct{}{}, resource.StoreError(api.Service, err)
}

// execute lets run decide on a policy and the current state of its group, after any earlier decision has been applied.
func (s *Service) execute(ctx context.Context, account, groupName, policyName string,
	run func(*plan, *policy, autoscalingapi.Group, time.Time) error) error {
	for range executeAttempts {
		snap, err := s.records.Read(ctx, account)
		if err != nil {
			return err
		}
		seen := records.Find[plan](snap, planID(groupName))
		if seen == nil || seen.policy(policyName) == nil {
			if err := snap.Fault(); err != nil {
				return err
			}
			return cloudwatchapi.ErrNoPolicy
		}
		if seen.Pending != nil {
			if err := s.complete(ctx, nil, seen); err != nil {
				return err
			}
			continue
		}
		group, err := s.groupOf(ctx, seen)
		if errors.Is(err, autoscalingapi.ErrNoGroup) {
			return cloudwatchapi.ErrNoPolicy
		}
		if err != nil || group.Deleting {
			return err
		}
		err = s.decide(ctx, nil, seen, func(p *plan) error {
			return run(p, p.policy(policyName), group, time.Now().UTC())
		})
		if !errors.Is(err, errChanged) {
			return err
		}
	}
	return errChanged
}

// adjust applies a simple or step policy, and reports whether that changes the capacity.
func (p *plan) adjust(executed *policy, group autoscalingapi.Group, threshold float64, values []float64, cause string,
	now time.Time) bool {
	steps := executed.steps()
	if *executed.Spec.PolicyType == simpleScaling {
		capacity := steps.Apply(*executed.Spec.ScalingAdjustment, group.Desired, group.Desired)
		if !p.setDesired(group, capacity, cause, now) {
			return false
		}
		p.CooldownFrom = now
		p.Cooldown = seconds(executed.Spec.Cooldown, group.DefaultCooldown)
		return true
	}
	adjustment, ok := steps.Adjustment(threshold, values)
	if !ok {
		return false
	}
	warmup := executed.warmup(group)
	capacity := steps.Apply(adjustment, group.Desired, inServiceAt(group, now.Add(-warmup), now))
	if capacity < group.Desired && p.warmingUp(group, warmup, now) {
		return false
	}
	return p.setDesired(group, capacity, cause, now)
}

func seconds(value *int32, fallback time.Duration) time.Duration {
	if value == nil {
		return fallback
	}
	return time.Duration(*value) * time.Second
}

// warmup returns how long a new instance does not count as capacity for the policy.
func (p policy) warmup(group autoscalingapi.Group) time.Duration {
	if group.DefaultWarmup != nil {
		return seconds(p.Spec.EstimatedInstanceWarmup, *group.DefaultWarmup)
	}
	return seconds(p.Spec.EstimatedInstanceWarmup, group.DefaultCooldown)
}

// inServiceAt counts the group's current instances that were already in service at a time.
func inServiceAt(group autoscalingapi.Group, at, now time.Time) int {
	count := 0
	for _, since := range group.InServiceSince {
		if !since.After(at) || scalingapi.InFuture(since, now) {
			count++
		}
	}
	return count
}

// warmingUp reports whether instances are still launching or warming up.
func (p *plan) warmingUp(group autoscalingapi.Group, warmup time.Duration, now time.Time) bool {
	running := len(group.InServiceSince)
	launching := running < group.Desired && scalingapi.Elapsed(p.Resized, now) < launchTime
	return launching || inServiceAt(group, now.Add(-warmup), now) < running
}

// coolingDown reports whether the cooldown of the latest simple policy lasts. It starts once the instances that the
// policy added are in service.
func (p *plan) coolingDown(group autoscalingapi.Group, now time.Time) bool {
	if scalingapi.InFuture(p.CooldownFrom, now) {
		return false
	}
	launchedBy := p.CooldownFrom.Add(launchTime)
	if len(group.InServiceSince) < group.Desired && now.Before(launchedBy) {
		return true
	}
	start := p.CooldownFrom
	for _, since := range group.InServiceSince {
		if since.After(start) && since.Before(launchedBy) {
			start = since
		}
	}
	return now.Before(start.Add(p.Cooldown))
}
