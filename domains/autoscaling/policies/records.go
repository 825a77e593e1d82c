package policies

import (
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/appscaling/scalingapi"
	api "github.com/mulgadc/spinifex/foundation/aws/api/autoscaling"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// Bucket has all records of the service.
const Bucket = "spinifex-scaling-policies"

const (
	version  = 1
	kindPlan = "plan"

	// maxPolicies and maxActions are AWS's limits for one group.
	maxPolicies = 50
	maxActions  = 125
	// maxPlanBytes keeps a plan with much metric math well below the size of a message.
	maxPlanBytes = 256 << 10

	simpleScaling     = "SimpleScaling"
	stepScaling       = "StepScaling"
	targetTracking    = "TargetTrackingScaling"
	predictiveScaling = "PredictiveScaling"
)

// plan has everything that resizes one group automatically.
type plan struct {
	resource.Head
	Group   string `json:"group"`
	GroupID string `json:"group_id"`

	Policies []policy `json:"policies,omitzero"`
	Actions  []action `json:"actions,omitzero"`

	// Desired is the group's desired capacity as last seen, and Resized is when it was seen to change.
	Desired int       `json:"desired"`
	Resized time.Time `json:"resized,omitzero"`
	// Cooldown is that of the latest simple policy, which changed the capacity at CooldownFrom.
	Cooldown     time.Duration `json:"cooldown,omitzero"`
	CooldownFrom time.Time     `json:"cooldown_from,omitzero"`

	Pending *resize `json:"pending,omitzero"`
	// Failure says why the group rejected the latest resize, at the time Failed.
	Failure string    `json:"failure,omitzero"`
	Failed  time.Time `json:"failed,omitzero"`
}

// failing reports whether a resize was rejected recently enough to tell the operator.
func (p *plan) failing() bool { return p.Failure != "" && time.Since(p.Failed) < 24*time.Hour }

// Kind implements records.Record.
func (*plan) Kind() string { return kindPlan }

func planID(group string) string { return resource.NameID(group) }

// policy returns the policy with a name or ARN, or nil.
func (p *plan) policy(name string) *policy {
	i := slices.IndexFunc(p.Policies, func(candidate policy) bool { return candidate.is(name) })
	if i < 0 {
		return nil
	}
	return &p.Policies[i]
}

type policy struct {
	Spec     api.ScalingPolicy   `json:"spec"`
	Breaches scalingapi.Breaches `json:"breaches,omitzero"`
}

func (p policy) is(name string) bool { return *p.Spec.PolicyName == name || *p.Spec.PolicyARN == name }

func (p policy) steps() scalingapi.StepPolicy {
	steps := scalingapi.StepPolicy{Aggregation: resource.Value(p.Spec.MetricAggregationType)}
	steps.Type = resource.Value(p.Spec.AdjustmentType)
	steps.MinMagnitude = resource.Value(p.Spec.MinAdjustmentMagnitude)
	for _, step := range p.Spec.StepAdjustments {
		steps.Steps = append(steps.Steps, scalingapi.Step(step))
	}
	return steps
}

// action is a scheduled action.
type action struct {
	Name string `json:"name"`
	ARN  string `json:"arn"`
	sizes
	Recurrence string `json:"recurrence,omitzero"`
	TimeZone   string `json:"time_zone,omitzero"`
	// Next is the first occurrence that has not been consumed.
	Next time.Time `json:"next"`
	End  time.Time `json:"end,omitzero"`
	// Planned is when Next was derived from the recurrence. It is zero if the user chose it.
	Planned time.Time `json:"planned,omitzero"`
}

// sizes are new sizes of a group. Nil fields stay as they are.
type sizes struct {
	Min     *int32 `json:"min,omitzero"`
	Max     *int32 `json:"max,omitzero"`
	Desired *int32 `json:"desired,omitzero"`
}

// resize is a decision that the group may not have received yet.
type resize struct {
	ID string `json:"id"`
	sizes
	// From is the desired capacity on which a policy decided. It is nil for a scheduled action.
	From    *int      `json:"from,omitzero"`
	Cause   string    `json:"cause"`
	Decided time.Time `json:"decided"`
}
