package ecsservices

import (
	"fmt"
	"strings"
	"testing"
	"time"

	scaling "github.com/aws/aws-sdk-go/service/applicationautoscaling"
	"github.com/aws/aws-sdk-go/service/cloudwatch"
	"github.com/aws/aws-sdk-go/service/ecs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/foundation/aws/api/applicationautoscaling"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var space, dimension, scaled = new("ecs"), new("ecs:service:DesiredCount"), new("service/default/scaled")

func bounds(least, most int64) *scaling.RegisterScalableTargetInput {
	return &scaling.RegisterScalableTargetInput{
		ServiceNamespace: space, ScalableDimension: dimension, ResourceId: scaled, MinCapacity: &least, MaxCapacity: &most,
	}
}

func tracking(metric string, percent float64) *scaling.PutScalingPolicyInput {
	return &scaling.PutScalingPolicyInput{
		ServiceNamespace: space, ScalableDimension: dimension, ResourceId: scaled, PolicyName: &metric,
		PolicyType: new("TargetTrackingScaling"),
		TargetTrackingScalingPolicyConfiguration: &scaling.TargetTrackingScalingPolicyConfiguration{
			TargetValue: &percent,
			PredefinedMetricSpecification: &scaling.PredefinedMetricSpecification{
				PredefinedMetricType: new("ECSServiceAverage" + metric + "Utilization"),
			},
		},
	}
}

func deletePolicy(t *testing.T, c *scaling.ApplicationAutoScaling, name string) {
	must(c.DeleteScalingPolicy(&scaling.DeleteScalingPolicyInput{
		ServiceNamespace: space, ScalableDimension: dimension, ResourceId: scaled, PolicyName: &name,
	}))(t)
}

// scaleInByAlarm has an alarm remove one of two tasks through a step policy.
func (s *site) scaleInByAlarm(t *testing.T, c *scaling.ApplicationAutoScaling) {
	policy := must(c.PutScalingPolicy(&scaling.PutScalingPolicyInput{
		ServiceNamespace: space, ScalableDimension: dimension, ResourceId: scaled,
		PolicyName: new("steps"), PolicyType: new("StepScaling"),
		StepScalingPolicyConfiguration: &scaling.StepScalingPolicyConfiguration{
			AdjustmentType: new("ChangeInCapacity"),
			StepAdjustments: []*scaling.StepAdjustment{
				{MetricIntervalUpperBound: new(0.0), ScalingAdjustment: new(int64(-1))},
			},
		},
	}))(t)
	metrics := cloudwatch.New(s.node.Session())
	data := &cloudwatch.PutMetricDataInput{Namespace: new("App")}
	for minutes := range 3 {
		at := time.Now().Add(-time.Duration(minutes) * time.Minute)
		data.MetricData = append(data.MetricData,
			&cloudwatch.MetricDatum{MetricName: new("Jobs"), Value: new(0.0), Timestamp: &at})
	}
	must(metrics.PutMetricData(data))(t)
	must(metrics.PutMetricAlarm(&cloudwatch.PutMetricAlarmInput{
		AlarmName: new("idle"), Namespace: new("App"), MetricName: new("Jobs"), Statistic: new("Sum"),
		Period: new(int64(60)), EvaluationPeriods: new(int64(1)), Threshold: new(1.0),
		ComparisonOperator: new("LessThanThreshold"), AlarmActions: []*string{policy.PolicyARN},
	}))(t)
	s.running(t, "scaled", 1)
	deletePolicy(t, c, "steps")
}

func (s *site) testScaling(t *testing.T) {
	c := scaling.New(s.node.CheckedSession(t, api.Model, api.Operations()...))
	assert.ErrorContains(t, failure(c.RegisterScalableTarget(bounds(1, 2))), "ECS service doesn't exist")
	must(s.ecs.CreateService(s.service("scaled", 0)))(t)
	assert.ErrorContains(t, failure(c.PutScalingPolicy(tracking("CPU", 10))), "ObjectNotFoundException")
	assert.ErrorContains(t, failure(c.RegisterScalableTarget(bounds(2, 1))), "less than minimum")
	stranger := scaling.New(s.user(t, "scaler", `{"Effect":"Allow","Action":"application-autoscaling:*","Resource":"*"}`))
	assert.ErrorContains(t, failure(stranger.RegisterScalableTarget(bounds(1, 2))), "ecs:UpdateService")

	arn := must(c.RegisterScalableTarget(bounds(1, 2).SetTags(map[string]*string{"a": new("1")})))(t).ScalableTargetARN
	task := s.running(t, "scaled", 1)[0]
	s.shell(t, task, "cd /tmp && touch busy")
	must(c.PutScalingPolicy(tracking("CPU", 10)))(t)
	must(c.PutScalingPolicy(tracking("Memory", 4)))(t)
	s.running(t, "scaled", 2)
	s.shell(t, task, "cd /tmp && busybox rm busy")
	assert.ErrorContains(t, failure(c.PutScalingPolicy(tracking("CPU", 5).SetPolicyName("again"))), "Only one")
	assert.ErrorContains(t, failure(c.PutScalingPolicy(tracking("CPU", 5).SetPolicyType("PredictiveScaling"))),
		"not supported")
	wantCauses := []string{"to 1. minimum.*", "to 2.*policy CPU"}
	// Each decision waits about ten seconds for CloudWatch's data.
	long := testkit.IncludeFull(t, "ScaleInAndMemory")
	if long {
		task = s.running(t, "scaled", 1)[0]
	}
	deletePolicy(t, c, "CPU")
	if long {
		s.shell(t, task, "busybox dd if=/dev/zero of=/dev/shm/load bs=1M count=48")
		s.running(t, "scaled", 2)
		wantCauses = append(wantCauses, "to 1.*", "to 2.*policy Memory")
	}
	// Otherwise this policy could make or undo the alarm's step.
	passive := tracking("Memory", 100)
	passive.TargetTrackingScalingPolicyConfiguration.SetDisableScaleIn(true)
	must(c.PutScalingPolicy(passive))(t)
	s.scaleInByAlarm(t, c)
	wantCauses = append(wantCauses, "to 1. monitor alarm idle in state ALARM triggered policy steps")

	var causes string
	require.NoError(t, c.DescribeScalingActivitiesPages(
		&scaling.DescribeScalingActivitiesInput{ServiceNamespace: space, MaxResults: new(int64(1))},
		func(page *scaling.DescribeScalingActivitiesOutput, _ bool) bool {
			causes = *page.ScalingActivities[0].Description + " " + *page.ScalingActivities[0].Cause + "\n" + causes
			return true
		}))
	t.Log(causes)
	assert.Regexp(t, "^.*"+strings.Join(wantCauses, "\n.*")+"\n$", causes)
	machinelab.Await(t, func() (bool, string) {
		calls := s.callsBy(t, "ecs.application-autoscaling.amazonaws.com")
		return len(calls) == 1 && calls["UpdateService"] == len(wantCauses), fmt.Sprint(calls)
	})
	assert.Contains(t, s.callsBy(t, "ecs.amazonaws.com"), "CreateNetworkInterface")
	policies := must(c.DescribeScalingPolicies(&scaling.DescribeScalingPoliciesInput{ServiceNamespace: space}))(t)
	require.Len(t, policies.ScalingPolicies, 1)
	assert.Equal(t, passive.TargetTrackingScalingPolicyConfiguration,
		policies.ScalingPolicies[0].TargetTrackingScalingPolicyConfiguration)

	s.testTargetLifecycle(t, c, arn)
}

// testTargetLifecycle tags and deregisters a target, and checks that one goes away with its service.
func (s *site) testTargetLifecycle(t *testing.T, c *scaling.ApplicationAutoScaling, arn *string) {
	tags := map[string]*string{"b": new("2")}
	must(c.TagResource(&scaling.TagResourceInput{ResourceARN: arn, Tags: tags}))(t)
	must(c.UntagResource(&scaling.UntagResourceInput{ResourceARN: arn, TagKeys: list("a")}))(t)
	assert.Equal(t, tags, must(c.ListTagsForResource(&scaling.ListTagsForResourceInput{ResourceARN: arn}))(t).Tags)

	targets := func() []*scaling.ScalableTarget {
		return must(c.DescribeScalableTargets(&scaling.DescribeScalableTargetsInput{ServiceNamespace: space}))(t).ScalableTargets
	}
	must(c.DeregisterScalableTarget(&scaling.DeregisterScalableTargetInput{
		ServiceNamespace: space, ScalableDimension: dimension, ResourceId: scaled,
	}))(t)
	assert.Empty(t, targets())
	must(c.RegisterScalableTarget(bounds(0, 2)))(t)
	assert.Len(t, targets(), 1)
	must(s.ecs.DeleteService(&ecs.DeleteServiceInput{Service: new("scaled"), Force: new(true)}))(t)
	machinelab.Await(t, func() (bool, string) { return len(targets()) == 0, "the target outlives its service" })
}
