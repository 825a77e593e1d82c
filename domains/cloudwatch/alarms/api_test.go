package alarms

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudwatch"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

func TestPutMetricAlarm_Invalid(t *testing.T) {
	type input = api.PutMetricAlarmInput
	action := func(arn string) func(*input) { return func(in *input) { in.OKActions = []string{arn} } }
	withRig(t, func(t *testing.T, r *rig) {
		for want, change := range map[string]func(*input){
			"ThresholdMetricId":    func(in *input) { in.ThresholdMetricId = new("band") },
			"(ComparisonOperator":  func(in *input) { in.ComparisonOperator = new("LessThanLowerThreshold") },
			"PromQL":               func(in *input) { in.EvaluationCriteria = &api.EvaluationCriteria{} },
			"are required":         func(in *input) { in.Threshold = nil },
			"finite":               func(in *input) { in.Threshold = new(math.NaN()) },
			"DatapointsToAlarm":    func(in *input) { in.DatapointsToAlarm = new(int32(2)) },
			"TreatMissingData":     func(in *input) { in.TreatMissingData = new("bad") },
			"multiple of 60":       func(in *input) { in.Period = new(int32(45)) },
			"must be <= 86400":     func(in *input) { in.EvaluationPeriods = new(int32(math.MaxInt32)) },
			"one of Statistic":     func(in *input) { in.ExtendedStatistic = new("p99") },
			"cannot be combined":   func(in *input) { in.Metrics = []api.MetricDataQuery{{Id: new("e")}} },
			"control characters":   func(in *input) { in.AlarmName = new("a\nb") },
			"at most 64 KiB":       func(in *input) { in.Namespace = new(strings.Repeat("<", 11_000)) },
			"service ssm":          action("arn:aws:ssm:us-east-1:" + account + ":opsitem:3"),
			"Invalid region":       action("arn:aws:sns:eu-west-1:" + account + ":t"),
			"Invalid arn":          action("topic"),
			"dimension InstanceId": action("arn:aws:automate:us-east-1:ec2:stop"),
			"is not an SNS topic":  action("arn:aws:automate:us-east-1:ec2:start"),
			"another account":      action("arn:aws:autoscaling:us-east-1:222222222222:scalingPolicy:1:resource/x"),
		} {
			in := request("cpu")
			change(in)
			err := errorOf(r.PutMetricAlarm(t.Context(), r.call, in))
			assert.ErrorContains(t, err, codeValidation)
			assert.ErrorContains(t, err, want)
		}
		assert.Nil(t, r.alarm("cpu"))

		mixed := &api.MetricAlarm{Metrics: []api.MetricDataQuery{
			{Period: new(int32(300))}, {MetricStat: &api.MetricStat{Period: new(int32(60))}},
		}}
		assert.ErrorContains(t, r.validateQueries(r.call, mixed), "must have the same one")

		r.stopLeader()
		r.host.FormatEnabled = func(formats.Feature) bool { return false }
		assert.ErrorContains(t, errorOf(r.PutMetricAlarm(t.Context(), r.call, request("cpu"))), "upgraded")
	})
}

func TestPutMetricAlarm_UpdateKeepsStateAndTags(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		in := request("cpu")
		in.AlarmDescription = new("first")
		in.Tags = []api.Tag{{Key: new("team"), Value: new("web")}}
		r.putMetric(in)
		r.setState("cpu", stateAlarm)
		stat := &api.MetricStat{Metric: &api.Metric{}, Period: in.Period, Stat: in.Statistic}
		r.putMetric(&api.PutMetricAlarmInput{
			AlarmName:          in.AlarmName,
			EvaluationPeriods:  in.EvaluationPeriods,
			Threshold:          in.Threshold,
			ComparisonOperator: in.ComparisonOperator,
			Metrics:            []api.MetricDataQuery{{Id: new("rate"), MetricStat: stat}},
		})
		a := r.alarm("cpu")
		assert.Equal(t, stateAlarm, a.State.Value)
		assert.Len(t, a.Tags, 1)
		assert.Nil(t, a.Description)
		assert.Nil(t, a.Metric.MetricName)
		assert.Empty(t, a.AlarmActions)

		r.setValue("rate", 1)
		r.advance(time.Minute)
		assert.Equal(t, stateOK, r.alarm("cpu").State.Value)
	})
}

func TestDeleteAlarms_Hundred(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.stopLeader()
		require.NoError(t, r.remove(r.putSwitches(100)...))
		assert.Nil(t, r.alarm("99"))
		assert.Len(t, r.summaries("0"), 2, "history is readable before it is archived")
	})
}

func TestHistory_IsBounded(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		for range 6 {
			require.NoError(t, r.commit(t.Context(), account, func(c *change) error {
				for i := range 50 {
					name := fmt.Sprint("alarm-", i/49) // one item of each change is for alarm-1, and has expired
					when := c.now.Add(-time.Duration(i/49) * (historyRetention + time.Hour))
					action := &pendingAction{AlarmName: name, AlarmType: api.AlarmTypeMetricAlarm}
					c.history = append(c.history, actionItem(action, "", when))
				}
				return nil
			}))
		}
		r.advance(5 * time.Second)
		assert.Len(t, r.summaries("alarm-0"), 294)
		assert.Empty(t, r.summaries("alarm-1"))
		require.NoError(t, (&historyLoop{service: r.Service, account: account}).trim(t.Context()))
		heads, err := r.host.Bucket(HistoryBucket).Heads(t.Context(), account+".")
		require.NoError(t, err)
		assert.Len(t, heads, historyPerAlarm)
	})
}

func TestRemoveAccount(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.putSwitch("cpu")
		in := &api.PutDashboardInput{DashboardName: new("d"), DashboardBody: new(`{"widgets":[]}`)}
		require.NoError(t, errorOf(r.PutDashboard(t.Context(), r.call, in)))
		r.setState("cpu", stateAlarm)
		for _, want := range []int{1, 0} {
			left, err := r.removeAccount(t.Context(), account)
			require.NoError(t, err)
			assert.Equal(t, want, left)
			r.advance(time.Minute)
		}
		for _, name := range []string{Bucket, HistoryBucket} {
			heads, err := r.host.Bucket(name).Heads(t.Context(), account+".")
			require.NoError(t, err)
			assert.Empty(t, heads, name)
		}
		assert.Nil(t, records.First(r.records.Snapshot(account), func(*dashboard) bool { return true }))
	})
}

func TestValidateBody(t *testing.T) {
	widget := func(members string) string { return `{"widgets":[{` + members + `}]}` }
	for body, want := range map[string]string{
		`[]`:                                    "must be a valid JSON object",
		`{}`:                                    "required property 'widgets'",
		`{"widgets":[1]}`:                       "/widgets/0: Should be object",
		widget(`"x":24,"properties":{}`):        "/widgets/0/x: Should be <= 23",
		widget(`"type":"text","properties":{}`): "required property 'markdown'",
		widget(`"type":"metric","properties":{"metrics":[]}`):                     "required property 'region'",
		widget(`"type":"metric","properties":{"region":"r","metrics":[["a",1]]}`): "/metrics/0/1: Should be string",
	} {
		assert.ErrorContains(t, errorOf(validateBody(body)), want, body)
	}
	warnings, err := validateBody(widget(`"type":"text","colour":1,"properties":{"markdown":"hello"}`))
	require.NoError(t, err)
	require.Len(t, warnings, 1)
	assert.Contains(t, *warnings[0].Message, `"colour"`)
}
