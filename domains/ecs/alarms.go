package ecs

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/cloudwatch/cloudwatchapi"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ecs"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	maxAlarms         = 100
	maxAlarmName      = 255
	alarmPollInterval = 3 * time.Second
	// alarmReadTimeout keeps an outage of CloudWatch from delaying the scheduler.
	alarmReadTimeout = 2 * time.Second
	// compositeBake is the bake time for a composite alarm, which has no period.
	compositeBake = 5 * time.Minute
	maxAlarmBake  = time.Hour
)

// alarmWatch is what the alarms of its service have meant for a deployment.
type alarmWatch struct {
	// Ignored means that an alarm was already in ALARM when the deployment began. The deployment may be the fix.
	Ignored bool `json:"ignored,omitzero"`
	// BakeStarted is when all of its tasks were first healthy and no others were left.
	BakeStarted time.Time `json:"bake_started,omitzero"`
	// Triggered names the alarms that failed it.
	Triggered []string `json:"triggered,omitzero"`
}

// setAlarms applies a request's alarms. During an upgrade disabled ones are dropped, as older nodes do.
func (s *Service) setAlarms(svc *service, config *api.DeploymentConfiguration) error {
	alarms := value(config).Alarms
	if alarms == nil {
		return nil
	}
	if !value(alarms.Enable) {
		if s.deps.Host.FormatEnabled(formats.ExtendedSettings) {
			svc.Alarms = alarms
		}
		return nil
	}
	badName := func(name string) bool { return name == "" || len(name) > maxAlarmName }
	switch {
	case !s.deps.Host.FormatEnabled(formats.Monitoring):
		return invalid(formats.NotEnabled, "Deployment alarms")
	case svc.External:
		return invalid("Deployment alarms require the deployment controller ECS.")
	case slices.ContainsFunc(alarms.AlarmNames, badName):
		return invalid("Each of alarmNames must have from 1 to %d characters.", maxAlarmName)
	}
	svc.Alarms = alarms
	return checkCount("alarmNames", len(alarms.AlarmNames), maxAlarms)
}

func (s *service) alarmsEnabled() bool { return value(value(s.Alarms).Enable) }

// watchesAlarms reports whether an alarm can fail the primary deployment. A rollback is not watched.
func (s *service) watchesAlarms() bool {
	if !s.alarmsEnabled() || s.Status != active {
		return false
	}
	d := s.primary()
	return d.Outcome == inProgress && !d.Alarms.Ignored
}

// observeAlarms reads the alarms of the deployments in progress, by account. An account whose alarms cannot be read is
// left out, which keeps those deployments from completing and does not affect anything else.
func (s *Service) observeAlarms(
	ctx context.Context, accounts []*records.Snapshot,
) map[string]map[string]cloudwatchapi.Alarm {
	ctx, cancel := context.WithTimeout(ctx, alarmReadTimeout)
	defer cancel()
	all := map[string]map[string]cloudwatchapi.Alarm{}
	for _, now := range accounts {
		var names []string
		for svc := range records.Each[service](now) {
			if svc.watchesAlarms() {
				names = append(names, svc.Alarms.AlarmNames...)
			}
		}
		if len(names) == 0 {
			continue
		}
		found, err := s.deps.Alarms.Find(ctx, now.Account, names...)
		if err != nil {
			s.deps.Host.Log.Warn("cannot read deployment alarms", "account", now.Account, "error", err)
			continue
		}
		all[now.Account] = found
	}
	return all
}

// checkAlarms fails the primary deployment if one of its alarms has gone into ALARM.
func (r *rollout) checkAlarms() {
	if !r.svc.watchesAlarms() {
		return
	}
	r.revisit = min(r.revisit, alarmPollInterval)
	d := r.svc.primary()
	var triggered []string
	for _, name := range r.svc.Alarms.AlarmNames {
		switch alarm := r.alarms[r.svc.Account][name]; {
		case alarm.State != cloudwatchapi.StateAlarm:
		case alarm.Since.Before(d.Created):
			d.Alarms.Ignored = true
			r.svc.note(r.now, "(deployment %s) ignores its alarms, because %s was in ALARM when it began.", d.ID, name)
			return
		default:
			triggered = append(triggered, name)
		}
	}
	if len(triggered) > 0 {
		d.Alarms.Triggered = triggered
		r.svc.fail(r.now, "ECS deployment alarms", "alarm detected", value(r.svc.Alarms.Rollback))
	}
}

// alarmsUnknown reports whether the deployment has alarms that this pass could not read.
func (r *rollout) alarmsUnknown() bool {
	_, known := r.alarms[r.svc.Account]
	return !known && r.svc.watchesAlarms()
}

// baked reports whether a deployment whose tasks are all healthy may complete. Its first call starts the bake time.
func (r *rollout) baked() bool {
	d := r.svc.primary()
	switch {
	case !r.svc.watchesAlarms():
		return true
	case r.alarmsUnknown():
		return false
	case r.svc.Shift.Green == d.ID: // it has had the shift's bake time
		return true
	}
	duration, missing := r.bakeTime()
	if d.Alarms.BakeStarted.IsZero() {
		d.Alarms.BakeStarted = r.now
		if len(missing) > 0 {
			r.svc.note(r.now, "cannot monitor alarms that do not exist: %s.", strings.Join(missing, ", "))
		}
		if duration > 0 {
			r.svc.note(r.now, "(deployment %s) monitors its alarms for %s before it completes.", d.ID, duration)
		}
	}
	return r.reached(d.Alarms.BakeStarted.Add(duration))
}

// bakeTime returns bakeTimeInMinutes or else how long the slowest alarm needs to evaluate only the new tasks.
func (r *rollout) bakeTime() (duration time.Duration, missing []string) {
	for _, name := range r.svc.Alarms.AlarmNames {
		if alarm, exists := r.alarms[r.svc.Account][name]; exists {
			duration = max(duration, reactionTime(alarm))
		} else {
			missing = append(missing, name)
		}
	}
	if strategy := r.svc.DeploymentStrategy; strategy.rolling() && strategy.bakeMinutes() > 0 {
		duration = minutes(strategy.bakeMinutes())
	}
	return duration, missing
}

// reactionTime is an alarm's evaluation periods, and one more for the period that was under way.
func reactionTime(alarm cloudwatchapi.Alarm) time.Duration {
	if alarm.Definition == nil {
		return compositeBake
	}
	period := value(alarm.Definition.Period)
	for _, query := range alarm.Definition.Metrics {
		period = max(period, value(query.Period), value(value(query.MetricStat).Period))
	}
	total := int64(period) * (int64(value(alarm.Definition.EvaluationPeriods)) + 1)
	return time.Duration(min(total, int64(maxAlarmBake/time.Second))) * time.Second
}

// describeAlarms returns nil if the service has never had alarms.
func (s *service) describeAlarms(d *deployment) *api.ServiceDeploymentAlarms {
	if s.Alarms == nil {
		return nil
	}
	status := api.ServiceDeploymentRollbackMonitorsStatusMonitoringComplete
	switch {
	case len(d.Alarms.Triggered) > 0:
		status = api.ServiceDeploymentRollbackMonitorsStatusTriggered
	case !s.alarmsEnabled() || d.Alarms.Ignored:
		status = api.ServiceDeploymentRollbackMonitorsStatusDisabled
	case d.Outcome == inProgress:
		status = api.ServiceDeploymentRollbackMonitorsStatusMonitoring
	}
	return &api.ServiceDeploymentAlarms{
		Status:              &status,
		AlarmNames:          s.Alarms.AlarmNames,
		TriggeredAlarmNames: d.Alarms.Triggered,
	}
}
