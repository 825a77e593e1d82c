package route53

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/cloudwatch/cloudwatchapi"
	"github.com/mulgadc/spinifex/domains/route53/probe"
	api "github.com/mulgadc/spinifex/foundation/aws/api/route53"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

const (
	alarmPollInterval = 2 * time.Second
	// alarmReadTimeout keeps an outage of CloudWatch from delaying the probes of other checks.
	alarmReadTimeout = time.Second
	// Route 53's model limits the alarms that it can describe.
	minDescribedPeriod     = 60
	maxDescribedDimensions = 10
	maxDescribedValue      = 255
)

// followedAlarm is the CloudWatch alarm of a CLOUDWATCH_METRIC check.
type followedAlarm struct {
	Name string `json:"name"`
	// Configuration is the alarm's when the check was last written. It is nil if Route 53's model cannot express it.
	Configuration *api.CloudWatchAlarmConfiguration `json:"configuration,omitzero"`
}

// completeAlarm binds a CLOUDWATCH_METRIC check to the load balancer or else the alarm that it names.
func (s *Service) completeAlarm(ctx context.Context, c *checkRecord) error {
	if c.Config.AlarmIdentifier == nil {
		return invalidInput("A health check of type CLOUDWATCH_METRIC needs an AlarmIdentifier")
	}
	name, region := value(c.Config.AlarmIdentifier.Name), value(c.Config.AlarmIdentifier.Region)
	balancers, err := s.balancers(ctx)
	if err != nil {
		return err
	}
	if balancers[c.balancer()].Account == c.Account {
		c.Alarm = nil
		return nil
	}
	if s.deps.Alarms == nil || !s.deps.FormatEnabled(formats.Monitoring) {
		return invalidInput(formats.NotEnabled, "Health checks of CloudWatch alarms")
	}
	// A cloud whose region AWS does not know cannot be named here, so it accepts any.
	if region != s.deps.Region && slices.Contains(api.CloudWatchRegionValues(), s.deps.Region) {
		return invalidInput("AlarmIdentifier.Region must be %s", s.deps.Region)
	}
	found, err := s.deps.Alarms.Find(ctx, c.Account, name)
	if err != nil {
		return storeError("read", "alarm", err)
	}
	if alarm, exists := found[name]; exists {
		c.Alarm = &followedAlarm{Name: name, Configuration: describeAlarm(alarm)}
	} else if value(c.Alarm).Name != name { // a check whose alarm was deleted can still be updated
		return invalidInput("AlarmIdentifier.Name '%s' is neither a CloudWatch alarm nor the DNS name of a load "+
			"balancer of the account", clip(name))
	}
	return nil
}

func describeAlarm(alarm cloudwatchapi.Alarm) *api.CloudWatchAlarmConfiguration {
	d := value(alarm.Definition)
	if d.Statistic == nil || value(d.Period) < minDescribedPeriod || len(d.Dimensions) > maxDescribedDimensions {
		return nil
	}
	described := &api.CloudWatchAlarmConfiguration{
		Namespace:          d.Namespace,
		MetricName:         d.MetricName,
		Statistic:          d.Statistic,
		Period:             d.Period,
		EvaluationPeriods:  d.EvaluationPeriods,
		ComparisonOperator: d.ComparisonOperator,
		Threshold:          d.Threshold,
	}
	for _, dimension := range d.Dimensions {
		if len(value(dimension.Value)) > maxDescribedValue {
			return nil
		}
		described.Dimensions = append(described.Dimensions, api.Dimension{Name: dimension.Name, Value: dimension.Value})
	}
	return described
}

// alarmResult converts an alarm's state, which is empty if the alarm was deleted. ok is false if the check keeps its
// status.
func alarmResult(c *checkRecord, state string) (r probe.Result, ok bool) {
	switch state {
	case cloudwatchapi.StateOK:
		return probe.Result{Healthy: true, Status: "Success: The CloudWatch alarm is in the state OK."}, true
	case cloudwatchapi.StateAlarm:
		return probe.Result{Status: "Failure: The CloudWatch alarm is in the state ALARM."}, true
	case "":
		return insufficientData(c, "The CloudWatch alarm does not exist.")
	}
	return insufficientData(c, "The CloudWatch alarm is in the state INSUFFICIENT_DATA.")
}

func insufficientData(c *checkRecord, reason string) (r probe.Result, ok bool) {
	status := value(c.Config.InsufficientDataHealthStatus)
	healthy := status == api.InsufficientDataHealthStatusHealthy
	result := probe.Result{Healthy: healthy, Status: "Insufficient data: " + reason}
	return result, status != api.InsufficientDataHealthStatusLastKnownStatus
}

// pollAlarms reads the alarms of all checks if that is due. It returns when it is due next, or zero if no check follows
// an alarm. A check whose alarm cannot be read keeps its status.
func (m *monitor) pollAlarms(ctx context.Context) (next time.Time, err error) {
	if time.Now().Before(m.alarmsDue) {
		return m.alarmsDue, nil
	}
	byAccount := map[string][]*monitored{}
	for _, c := range m.checks {
		if c.Alarm != nil && !value(c.Config.Disabled) {
			byAccount[c.Account] = append(byAccount[c.Account], c)
		}
	}
	if len(byAccount) == 0 {
		return time.Time{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, alarmReadTimeout)
	defer cancel()
	for account, checks := range byAccount {
		err = errors.Join(err, m.observeAlarms(ctx, account, checks))
		if ctx.Err() != nil {
			break // the map's random order gives the other accounts their turn
		}
	}
	m.alarmsDue = time.Now().Add(alarmPollInterval)
	return m.alarmsDue, err
}

func (m *monitor) observeAlarms(ctx context.Context, account string, checks []*monitored) error {
	var names []string
	for _, c := range checks {
		names = append(names, c.Alarm.Name)
	}
	alarms, err := m.s.deps.Alarms.Find(ctx, account, names...)
	if err != nil {
		return fmt.Errorf("read the alarms of account %s: %w", account, err)
	}
	for _, c := range checks {
		if result, ok := alarmResult(c.checkRecord, alarms[c.Alarm.Name].State); ok {
			c.observe(c.regions(), report{Result: result, At: time.Now().UTC()})
		}
	}
	return nil
}
