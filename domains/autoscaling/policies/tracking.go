package policies

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/appscaling/scalingapi"
	"github.com/mulgadc/spinifex/domains/autoscaling/autoscalingapi"
	"github.com/mulgadc/spinifex/domains/cloudwatch/cloudwatchapi"
	api "github.com/mulgadc/spinifex/foundation/aws/api/autoscaling"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// source returns the metric that a policy of a group tracks.
func (s *Service) source(group string, config *api.TargetTrackingConfiguration) (scalingapi.Source, error) {
	predefined := config.PredefinedMetricSpecification
	if (predefined == nil) == (config.CustomizedMetricSpecification == nil) {
		return scalingapi.Source{}, errors.New("TargetTrackingScaling needs either a predefined or a customized metric")
	}
	if predefined == nil {
		return scalingapi.Customized(config.CustomizedMetricSpecification, s.period())
	}
	kind := *predefined.PredefinedMetricType
	if kind == scalingapi.RequestCountPerTarget {
		return scalingapi.RequestCount(resource.Value(predefined.ResourceLabel), s.period())
	}
	name, ok := map[string]string{
		api.MetricTypeASGAverageCPUUtilization: "CPUUtilization",
		api.MetricTypeASGAverageNetworkIn:      "NetworkIn",
		api.MetricTypeASGAverageNetworkOut:     "NetworkOut",
	}[kind]
	switch {
	case !ok:
		return scalingapi.Source{}, fmt.Errorf("PredefinedMetricType %s is not supported by this cloud", kind)
	case predefined.ResourceLabel != nil:
		return scalingapi.Source{}, fmt.Errorf("ResourceLabel cannot be specified for %s", kind)
	}
	dimensions := map[string]string{"AutoScalingGroupName": group}
	metric := cloudwatchapi.Metric{Namespace: "AWS/EC2", Name: name, Dimensions: dimensions}
	source := scalingapi.Predefined(kind, metric, "Average", s.period())
	if kind != api.MetricTypeASGAverageCPUUtilization {
		// A point has the bytes since the previous one, and the target is in bytes per minute.
		source.Factor = float64(time.Minute) / float64(s.host.Config.ReportInterval())
	}
	return source, nil
}

// readTracking returns the group's enabled target tracking policies with their data. One whose metric cannot be read
// has no data, so the others can still scale out, but not in.
func (s *Service) readTracking(ctx context.Context, p *plan, group autoscalingapi.Group,
	now time.Time) ([]scalingapi.Tracking, error) {
	if slices.Contains(group.Suspended, alarmNotification) {
		return nil, nil
	}
	var all []scalingapi.Tracking
	var errs []error
	for _, tracked := range p.Policies {
		config := tracked.Spec.TargetTrackingConfiguration
		if config == nil || !*tracked.Spec.Enabled {
			continue
		}
		var history scalingapi.History
		source, err := s.source(p.Group, config)
		if err == nil {
			history, err = source.Read(ctx, s.deps.Metrics, p.Account, now)
		}
		errs = append(errs, err)
		warmup := tracked.warmup(group)
		// Instances that are draining after a scale-in still lower the average, so the count starts again.
		predatesCapacity := history.LowSince().Before(p.Resized) && !scalingapi.InFuture(p.Resized, now)
		all = append(all, scalingapi.Tracking{
			Policy:         *tracked.Spec.PolicyName,
			Target:         *config.TargetValue,
			DisableScaleIn: resource.Value(config.DisableScaleIn),
			History:        history,
			Ready:          inServiceAt(group, history.Latest().Add(-warmup), now),
			HoldScaleIn:    predatesCapacity || p.warmingUp(group, warmup, now),
		})
	}
	return all, errors.Join(errs...)
}

// track leaves a resize pending if the policies call for one.
func (p *plan) track(group autoscalingapi.Group, policies []scalingapi.Tracking, now time.Time) {
	if proposal, high := scalingapi.ScaleOut(policies, group.Desired); high {
		if proposal.Capacity > group.Desired {
			p.setDesired(group, proposal.Capacity, proposal.Cause, now)
		}
		return
	}
	proposal, low := scalingapi.ScaleIn(policies, len(group.InServiceSince))
	if low && proposal.Capacity < group.Desired {
		p.setDesired(group, proposal.Capacity, proposal.Cause, now)
	}
}
