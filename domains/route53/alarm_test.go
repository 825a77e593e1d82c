package route53

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/cloudwatch/cloudwatchapi"
	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
	cloudwatch "github.com/mulgadc/spinifex/foundation/aws/api/cloudwatch"
	api "github.com/mulgadc/spinifex/foundation/aws/api/route53"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// fakeAlarms has alice's alarm "errors". Besides its states, state can be "deleted" or "unavailable".
type fakeAlarms struct {
	state     atomic.Value
	upgrading atomic.Bool
}

func (a *fakeAlarms) Find(_ context.Context, account string, _ ...string) (map[string]cloudwatchapi.Alarm, error) {
	state := a.state.Load().(string)
	if state == "unavailable" {
		return nil, errors.New(state)
	}
	if state == "deleted" || account != alice {
		return nil, nil
	}
	definition := &cloudwatch.MetricAlarm{MetricName: new("Errors"), Statistic: new("Sum"), Period: new(int32(60))}
	return map[string]cloudwatchapi.Alarm{"errors": {State: state, Definition: definition}}, nil
}

func (a *fakeAlarms) configure(d *Deps) {
	d.Alarms = a
	d.Region = "us-east-1"
	d.FormatEnabled = func(f formats.Feature) bool { return f != formats.Monitoring || !a.upgrading.Load() }
}

func alarmCheck(region, onInsufficientData string) *api.CreateHealthCheckRequest {
	config := &api.HealthCheckConfig{
		Type:                         new(api.HealthCheckTypeCloudwatchMetric),
		AlarmIdentifier:              &api.AlarmIdentifier{Name: new("errors"), Region: &region},
		InsufficientDataHealthStatus: &onInsufficientData,
	}
	return &api.CreateHealthCheckRequest{CallerReference: &onInsufficientData, HealthCheckConfig: config}
}

func TestAlarmCheck_FollowsTheState(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c, alarms := newCloud(t), &fakeAlarms{}
		alarms.state.Store(cloudwatchapi.StateOK)
		s := c.node("n1", c.realZones, alarms.configure)
		defer start(t, s.RunRealizer)()
		create := func(onInsufficientData string) string {
			out, err := s.CreateHealthCheck(t.Context(), call(alice), alarmCheck("us-east-1", onInsufficientData))
			require.NoError(t, err)
			assert.Equal(t, "Errors", *out.HealthCheck.CloudWatchAlarmConfiguration.MetricName)
			return *out.HealthCheck.Id
		}
		healthy, unhealthy, lastKnown := create("Healthy"), create("Unhealthy"), create("LastKnownStatus")
		unhealthyIn := func(state string, want ...string) {
			t.Helper()
			alarms.state.Store(state)
			time.Sleep(alarmPollInterval + time.Second)
			keys := views(c.keys(dnsapi.ZonesBucket, "signal."), func(e kvstore.Entry) string { return e.Key })
			wantKeys := views(want, func(id string) string { return "signal." + kvstore.EscapeToken(id) })
			assert.ElementsMatch(t, wantKeys, keys, state)
		}
		unhealthyIn(cloudwatchapi.StateOK)
		unhealthyIn("unavailable")
		unhealthyIn(cloudwatchapi.StateInsufficientData, unhealthy)
		unhealthyIn(cloudwatchapi.StateAlarm, healthy, unhealthy, lastKnown)
		unhealthyIn("deleted", unhealthy, lastKnown)

		disable := &api.UpdateHealthCheckRequest{HealthCheckId: &unhealthy, Disabled: new(true)}
		_, err := s.UpdateHealthCheck(t.Context(), call(alice), disable)
		require.NoError(t, err)
		unhealthyIn("deleted", lastKnown)
		unhealthyIn(cloudwatchapi.StateOK)
	})
}

func TestAlarmCheck_Rejected(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c, alarms := newCloud(t), &fakeAlarms{}
		alarms.state.Store(cloudwatchapi.StateOK)
		s := c.node("n1", c.realZones, alarms.configure)
		_, err := s.CreateHealthCheck(t.Context(), call(bob), alarmCheck("us-east-1", "Healthy"))
		assert.ErrorContains(t, err, "neither a CloudWatch alarm")
		_, err = s.CreateHealthCheck(t.Context(), call(alice), alarmCheck("eu-west-1", "Healthy"))
		assert.ErrorContains(t, err, "must be us-east-1")
		alarms.upgrading.Store(true)
		_, err = s.CreateHealthCheck(t.Context(), call(alice), alarmCheck("us-east-1", "Healthy"))
		assert.ErrorContains(t, err, "until every node")
	})
}
