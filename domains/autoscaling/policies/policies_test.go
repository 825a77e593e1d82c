package policies

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/appscaling/scalingapi"
	"github.com/mulgadc/spinifex/domains/autoscaling/autoscalingapi"
	"github.com/mulgadc/spinifex/domains/cloudwatch/cloudwatchapi"
	api "github.com/mulgadc/spinifex/foundation/aws/api/autoscaling"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	addOne = `"PolicyName":"add","AdjustmentType":"ChangeInCapacity","ScalingAdjustment":1`
	steps  = `"PolicyName":"steps","PolicyType":"StepScaling","AdjustmentType":"ChangeInCapacity","StepAdjustments":[
		{"MetricIntervalUpperBound":0,"ScalingAdjustment":-1},
		{"MetricIntervalLowerBound":0,"MetricIntervalUpperBound":10,"ScalingAdjustment":1},
		{"MetricIntervalLowerBound":10,"ScalingAdjustment":3}]`
	tracked  = `"PolicyType":"TargetTrackingScaling","TargetTrackingConfiguration":{"TargetValue":50,`
	cpu      = tracked + `"PredefinedMetricSpecification":{"PredefinedMetricType":"ASGAverageCPUUtilization"}}`
	trackCPU = `"PolicyName":"cpu",` + cpu
)

func TestStepPolicy_Warmup(t *testing.T) {
	withRig(t, func(r *rig) {
		arn := r.putPolicy(steps)
		assert.Equal(t, 3, r.alarm(arn, 55))
		assert.Equal(t, 3, r.alarm(arn, 55), "the new instance counts while it warms up")
		assert.Equal(t, 5, r.alarm(arn, 70), "a larger step adds the difference")
		assert.Equal(t, 5, r.alarm(arn, 10), "no scale-in during the warm-up")
		r.after(5 * time.Minute)
		assert.Equal(t, 4, r.alarm(arn, 10))
		assert.Equal(t, "a monitor alarm load in state ALARM triggered policy steps", r.resizes[0])

		r.world.group.Suspended = []string{alarmNotification}
		assert.Equal(t, 4, r.alarm(arn, 70))
		r.world.group.Suspended = nil
		assert.Equal(t, arn, r.putPolicy(steps+`,"Enabled":false`))
		assert.Equal(t, 4, r.alarm(arn, 70))
	})
}

func TestSimplePolicy_Cooldown(t *testing.T) {
	withRig(t, func(r *rig) {
		arn := r.putPolicy(addOne + `,"Cooldown":60`)
		assert.Equal(t, 3, r.alarm(arn, 55))
		assert.Equal(t, 3, r.alarm(arn, 55))
		honoring := &api.ExecutePolicyType{PolicyName: &arn, HonorCooldown: new(true)}
		_, err := r.ExecutePolicy(r.t.Context(), r.call, honoring)
		assert.ErrorContains(t, err, api.CodeScalingActivityInProgressFault)
		_, err = r.ExecutePolicy(r.t.Context(), r.call, &api.ExecutePolicyType{PolicyName: &arn})
		require.NoError(t, err)
		assert.Equal(t, 4, r.after(time.Minute))
		assert.Equal(t, 5, r.alarm(arn, 55))
	})
}

func TestExecute_AppliesABreachOnce(t *testing.T) {
	for _, when := range []string{"never", "before", "after"} {
		withRig(t, func(r *rig) {
			repeated := breach(r.putPolicy(addOne+`,"Cooldown":0`), 55)
			switch when {
			case "before":
				r.failBefore = kvsync.ErrUnavailable
			case "after":
				r.failAfter = kvsync.ErrUnavailable
			}
			assert.Equal(t, when == "never", r.Execute(r.t.Context(), repeated) == nil)
			r.failBefore, r.failAfter = nil, nil
			r.run(r.lead)
			assert.Equal(t, 3, r.after(30*time.Second), "the leader completes a resize that failed %s", when)
			require.NoError(t, r.Execute(r.t.Context(), repeated))
			assert.Len(t, r.resizes, 1)
		})
	}
}

func TestTargetTracking_OutAndIn(t *testing.T) {
	withRig(t, func(r *rig) {
		r.load = func(time.Time) float64 { return 100 }
		r.putPolicy(trackCPU)
		stop := r.run(r.lead)
		assert.Equal(t, 4, r.after(5*time.Second), "a new leader uses the stored history")
		assert.Equal(t, 4, r.after(4*time.Minute), "the same load during the warm-up")

		r.with(func() { r.load = func(time.Time) float64 { return -1 } })
		assert.Equal(t, 4, r.after(20*time.Minute), "no data")
		stop()
		r.load = func(time.Time) float64 { return 20 }
		r.run(r.lead)
		assert.Equal(t, 2, r.after(5*time.Second))
		assert.Equal(t, 2, r.after(14*time.Minute), "the data predates the scale-in")
		assert.Equal(t, 1, r.after(3*time.Minute))
	})
}

func TestPolicies_ClockWasAhead(t *testing.T) {
	resizedAhead := func(r *rig) {
		ahead := time.Now().Add(72 * time.Hour)
		r.world.group.InServiceSince = []time.Time{ahead, ahead}
		_, err := records.Change(r.t.Context(), r.records, func(tx *records.Tx) (*plan, error) {
			p := records.Edit[plan](tx, account, planID("web"))
			p.Desired = 2
			p.Resized = ahead
			p.CooldownFrom = ahead
			for i := range p.Policies {
				p.Policies[i].Breaches = scalingapi.Breaches{breach("", 0).AlarmName: ahead}
			}
			tx.Put(p)
			return p, nil
		}, account)
		require.NoError(r.t, err)
	}
	withRig(t, func(r *rig) {
		arn := r.putPolicy(addOne)
		resizedAhead(r)
		assert.Equal(t, 3, r.alarm(arn, 55), "no cooldown")
		assert.Equal(t, 3, r.alarm(arn, 55), "the new cooldown applies")
	})
	withRig(t, func(r *rig) {
		arn := r.putPolicy(steps)
		resizedAhead(r)
		assert.Equal(t, 1, r.alarm(arn, 10), "no warm-up")
	})
	withRig(t, func(r *rig) {
		r.load = func(time.Time) float64 { return 10 }
		r.putPolicy(trackCPU)
		resizedAhead(r)
		r.run(r.lead)
		assert.Equal(t, 1, r.after(5*time.Second), "the history counts")
	})
}

func TestScheduledAction_RecurrenceAndOutage(t *testing.T) {
	withRig(t, func(r *rig) { // virtual time starts at midnight UTC, which is 09:00 in Tokyo
		require.NoError(t, r.putAction(`"ScheduledActionName":"up","DesiredCapacity":6,"Recurrence":"2,12 9 * * *",
			"TimeZone":"Asia/Tokyo"`))
		require.NoError(t, r.putAction(`"ScheduledActionName":"down","MaxSize":3,"StartTime":"2000-01-01T00:05:00Z"`))
		require.NoError(t, r.putAction(`"ScheduledActionName":"room","MaxSize":9,"Recurrence":"* * * * *",
			"StartTime":"2000-01-01T00:08:00Z","EndTime":"2000-01-01T00:11:00Z"`))
		stop := r.run(r.lead)
		assert.Equal(t, 2, r.after(110*time.Second))
		assert.Equal(t, 6, r.after(15*time.Second))
		stop()

		r.after(15 * time.Minute)
		r.run(r.lead)
		assert.Equal(t, 6, r.after(time.Minute))
		var names []string
		for _, cause := range r.resizes {
			names = append(names, strings.Fields(cause)[3])
		}
		assert.Equal(t, []string{"up", "down", "room", "up"}, names)
		require.Len(t, r.actions(), 1)
		assert.Equal(t, "2000-01-02T00:02:00Z", r.actions()[0].StartTime.UTC().Format(time.RFC3339))
	})
}

func TestScheduledAction_ClockWasAhead(t *testing.T) {
	withRig(t, func(r *rig) {
		require.NoError(t, r.putAction(`"ScheduledActionName":"up","DesiredCapacity":6,"Recurrence":"5 * * * *"`))
		_, err := records.Change(r.t.Context(), r.records, func(tx *records.Tx) (*plan, error) {
			p := records.Edit[plan](tx, account, planID("web"))
			p.runDueAction(autoscalingapi.Group{Suspended: []string{scheduledActions}}, time.Now().Add(72*time.Hour))
			tx.Put(p)
			return p, nil
		}, account)
		require.NoError(t, err)

		countProblems := func() int {
			snap, err := r.records.Read(r.t.Context(), account)
			require.NoError(r.t, err)
			return len(problems(snap))
		}
		assert.Equal(t, 1, countProblems())
		require.NoError(t, r.putAction(`"ScheduledActionName":"up","DesiredCapacity":6,"Recurrence":"5 * * * *"`))
		assert.Zero(t, countProblems())
		r.run(r.lead)
		assert.Equal(t, 6, r.after(6*time.Minute))
	})
}

func TestScheduledAction_SuspendedOrRejected(t *testing.T) {
	withRig(t, func(r *rig) {
		require.NoError(t, r.putAction(`"ScheduledActionName":"a","MinSize":5,"StartTime":"2000-01-01T00:01:00Z"`))
		require.NoError(t, r.putAction(`"ScheduledActionName":"b","MinSize":50,"StartTime":"2000-01-01T00:03:00Z"`))
		r.world.group.Suspended = []string{scheduledActions}
		r.run(r.lead)
		r.after(2 * time.Minute)
		r.with(func() { r.world.group.Suspended = nil })
		assert.Equal(t, 2, r.after(2*time.Minute))
		assert.Empty(t, r.actions())
		found := problems(r.records.Snapshot(account))
		require.Len(t, found, 1)
		assert.Contains(t, found[0].Detail, "action b was executed: the minimum exceeds")
	})
}

func TestPlan_GoesAwayWithItsGroup(t *testing.T) {
	withRig(t, func(r *rig) {
		arn := r.putPolicy(addOne)
		require.NoError(t, r.putAction(`"ScheduledActionName":"a","MinSize":5,"Recurrence":"* * * * *"`))
		r.world.group.ID = "second"
		assert.Empty(t, r.actions())
		assert.ErrorIs(t, r.Execute(r.t.Context(), breach(arn, 55)), cloudwatchapi.ErrNoPolicy)
		r.run(r.lead)
		assert.Equal(t, 2, r.after(2*time.Minute))
		assert.Zero(t, r.records.Snapshot(account).Len(kindPlan))
	})
}

func TestPutScalingPolicy_Invalid(t *testing.T) {
	withRig(t, func(r *rig) {
		put := func(members string) error {
			_, err := r.PutScalingPolicy(r.t.Context(), r.call, request[api.PutScalingPolicyType](r, members))
			return err
		}
		r.putPolicy(trackCPU)
		for message, members := range map[string]string{
			"PredictiveScaling is not supported": `"PolicyName":"p","PolicyType":"PredictiveScaling"`,
			"ScalingAdjustment is required":      `"PolicyName":"p"`,
			"AdjustmentType must be":             `"PolicyName":"p","ScalingAdjustment":1`,
			"only SimpleScaling":                 steps + `,"Cooldown":5`,
			"Only one":                           `"PolicyName":"p",` + cpu,
			"either a predefined":                `"PolicyName":"p",` + tracked + `"DisableScaleIn":true}`,
			"Group other not found":              addOne + `,"AutoScalingGroupName":"other"`,
			"not attached": `"PolicyName":"p",` + tracked + `"PredefinedMetricSpecification":{
				"PredefinedMetricType":"ALBRequestCountPerTarget","ResourceLabel":"app/a/1/targetgroup/b/2"}}`,
		} {
			assert.ErrorContains(t, put(members), message)
		}
		for i := range maxPolicies - 1 {
			r.putPolicy(fmt.Sprintf(`%s,"PolicyName":"p%d"`, addOne, i))
		}
		assert.ErrorContains(t, put(addOne), api.CodeLimitExceededFault)
		r.host.FormatEnabled = func(formats.Feature) bool { return false }
		assert.ErrorContains(t, put(trackCPU), "upgraded")
	})
}

func TestPutScheduledAction_Invalid(t *testing.T) {
	withRig(t, func(r *rig) {
		const later = `"StartTime":"2001-01-01T00:00:00Z"`
		require.NoError(t, r.putAction(`"ScheduledActionName":"first","MinSize":1,`+later))
		for message, members := range map[string]string{
			"already exists": `"MinSize":1,` + later,
			"at least one":   later,
			"between them":   `"MaxSize":1,"DesiredCapacity":2,` + later,
			"in the past":    `"MinSize":1,"StartTime":"1999-01-01T00:00:00Z"`,
			"or both":        `"MinSize":1`,
			"five fields":    `"MinSize":1,"Recurrence":"0 9 * * ? *"`,
			"never occurs":   `"MinSize":1,"Recurrence":"0 0 30 2 *"`,
			"IANA":           `"MinSize":1,"Recurrence":"0 9 * * *","TimeZone":"Mars/Olympus"`,
			"first run":      `"MinSize":1,"Recurrence":"0 9 * * *","EndTime":"2000-01-01T08:00:00Z"`,
		} {
			assert.ErrorContains(t, r.putAction(`"ScheduledActionName":"a",`+members), message)
		}
		assert.Len(t, r.actions(), 1)
	})
}

func TestTargetTracking_NetworkIsPerMinute(t *testing.T) {
	withRig(t, func(r *rig) {
		r.host.Config.CloudWatch.ReportInterval = 10 * time.Second
		r.load = func(time.Time) float64 { return 25 }
		r.putPolicy(strings.Replace(trackCPU, "CPUUtilization", "NetworkIn", 1))
		r.run(r.lead)
		assert.Equal(t, 6, r.after(5*time.Second), "150 bytes a minute for each of 2 instances")
	})
}
