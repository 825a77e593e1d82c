package autoscaling

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/autoscaling"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const metricsGranularity = "1Minute"

func processes() []string {
	return []string{
		processLaunch, processTerminate, processRegister, "AlarmNotification", processRebalance, processHealthCheck,
		processRefresh, processReplaceUnhealthy, "ScheduledActions",
	}
}

func metricNames() []string { return slices.Sorted(maps.Keys(groupMetrics(&group{}))) }

// CreateAutoScalingGroup stores a group. Its worker launches the instances.
func (s *Service) CreateAutoScalingGroup(
	ctx context.Context, call *aws.Call, in *api.CreateAutoScalingGroupType,
) (*none, error) {
	prepared, err := s.prepareGroup(ctx, call, in)
	if err != nil {
		return nil, err
	}
	return &none{}, s.transact(ctx, call.Account, func(tx *records.Tx, snap *records.Snapshot) error {
		if old := records.Find[group](snap, prepared.ID); old != nil && old.Deleting {
			return aws.Errorf(api.CodeAlreadyExistsFault, "AutoScalingGroup by this name already exists - "+
				"A group with the name %s already exists and is pending delete.", old.Name)
		} else if old != nil {
			return aws.Errorf(api.CodeAlreadyExistsFault,
				"AutoScalingGroup by this name already exists - A group with the name %s already exists", old.Name)
		}
		g := *prepared
		tx.Put(&g)
		return nil
	})
}

// prepareGroup validates a new group, with the help of other services.
func (s *Service) prepareGroup(
	ctx context.Context, call *aws.Call, in *api.CreateAutoScalingGroupType,
) (*group, error) {
	name := *in.AutoScalingGroupName
	switch {
	case strings.Contains(name, ":"):
		return nil, invalid("The name of a group cannot contain a colon.")
	case resource.Value(in.InstanceId) != "":
		return nil, unsupported("InstanceId", "Use a launch template.")
	case len(in.LoadBalancerNames) > 0:
		return nil, unsupported("LoadBalancerNames", "Use TargetGroupARNs.")
	}
	given := settingsOf(in)
	if err := checkSettings(given); err != nil {
		return nil, err
	}
	g := &group{
		Head:            resource.Head{Account: call.Account, ID: resource.NameID(name), Created: time.Now().UTC()},
		Name:            name,
		UUID:            resource.NewUUID(),
		Cooldown:        defaultCooldown,
		HealthCheckType: "EC2",
	}
	c := &change{group: g, now: g.Created}
	if err := c.applySettings(given, "created"); err != nil {
		return nil, err
	}
	if err := g.addTags(in.Tags); err != nil {
		return nil, err
	}
	if err := s.authorizeTags(ctx, call, g, in.Tags); err != nil {
		return nil, err
	}
	g.Tags = resource.ApplyStackTags(ctx, g.Tags) // before the first launch
	var err error
	cloud := s.cloudOf(g)
	config := launchConfig{Template: in.LaunchTemplate, Mixed: in.MixedInstancesPolicy}
	if g.Config, err = cloud.resolveConfig(ctx, config, launchConfig{}); err != nil {
		return nil, err
	}
	if g.Locations, err = cloud.resolveLocations(ctx, given); err != nil {
		return nil, err
	}
	if err := s.authorizeLaunches(ctx, call, g, g.Config); err != nil {
		return nil, err
	}
	if err := checkTrafficSources(in.TrafficSources); err != nil {
		return nil, err
	}
	arns := slices.Concat(in.TargetGroupARNs, identifiers(in.TrafficSources))
	if err := cloud.checkTargetGroups(ctx, g, arns); err != nil {
		return nil, err
	}
	if err := g.attachTargetGroups(arns); err != nil {
		return nil, err
	}
	return g, s.addInitialHooks(ctx, g, in.LifecycleHookSpecificationList)
}

// UpdateAutoScalingGroup changes the settings that the request has. Running instances keep their configuration.
func (s *Service) UpdateAutoScalingGroup(ctx context.Context, call *aws.Call, in *settings) (*none, error) {
	if err := checkSettings(in); err != nil {
		return nil, err
	}
	before, err := s.readGroup(ctx, call.Account, in.AutoScalingGroupName)
	if err != nil {
		return nil, err
	}
	after := *before
	assign(&after.PlacementGroup, in.PlacementGroup)
	cloud := s.cloudOf(before)
	config := launchConfig{Template: in.LaunchTemplate, Mixed: in.MixedInstancesPolicy}
	hasConfig := config != launchConfig{}
	if hasConfig {
		if after.Config, err = cloud.resolveConfig(ctx, config, before.Config); err != nil {
			return nil, err
		}
	}
	if namesLocations(in) {
		if after.Locations, err = cloud.updateLocations(ctx, before, in); err != nil {
			return nil, err
		}
		if err := cloud.checkTargetGroups(ctx, &after, before.targetGroupARNs()); err != nil {
			return nil, err
		}
	}
	changesLaunches := hasConfig || namesLocations(in) || after.PlacementGroup != before.PlacementGroup
	if changesLaunches {
		configs := []launchConfig{after.Config}
		if r := before.activeRefresh(); r != nil && r.Desired != nil {
			configs = append(configs, *r.Desired)
		}
		for _, config := range configs {
			if err := s.authorizeLaunches(ctx, call, &after, config); err != nil {
				return nil, err
			}
		}
	}
	return &none{}, s.editLive(ctx, call.Account, in.AutoScalingGroupName, func(c *change) error {
		g := c.group
		if changesLaunches {
			if err := g.checkUnchanged(before); err != nil {
				return err
			}
			if r := g.activeRefresh(); r != nil && r.Desired != nil && !reflect.DeepEqual(g.Config, after.Config) {
				return invalid("The launch template cannot be changed while an instance refresh with a desired " +
					"configuration is in progress. Cancel the instance refresh first.")
			}
			g.Config = after.Config
			g.Locations = slices.Clone(after.Locations)
			for i := range g.Locations {
				g.Locations[i].Failed = time.Time{}
			}
			g.LaunchFailed = time.Time{}
			g.Backoff = backoff{}
		}
		return c.applySettings(in, "updated")
	})
}

// checkUnchanged fails if what a group launches, or where, has changed since the caller was authorized for it.
func (g *group) checkUnchanged(before *group) error {
	same := func(a, b location) bool { return a.Zone == b.Zone && a.Subnet == b.Subnet }
	if g.UUID == before.UUID && reflect.DeepEqual(g.Config, before.Config) &&
		reflect.DeepEqual(g.launchConfig(), before.launchConfig()) &&
		slices.EqualFunc(g.Locations, before.Locations, same) {
		return nil
	}
	return aws.Errorf(api.CodeResourceContentionFault, "The group was changed by another request. Try again.")
}

// DeleteAutoScalingGroup starts the deletion of a group, which is listed until its instances are gone.
func (s *Service) DeleteAutoScalingGroup(
	ctx context.Context, call *aws.Call, in *api.DeleteAutoScalingGroupType,
) (*none, error) {
	force := resource.Value(in.ForceDelete)
	return &none{}, s.edit(ctx, call.Account, in.AutoScalingGroupName, func(c *change) error {
		g := c.group
		switch {
		case g.DeletionProtection == api.DeletionProtectionPreventAllDeletion,
			g.DeletionProtection == api.DeletionProtectionPreventForceDeletion && force:
			return invalid("The group has the deletion protection %s. Change it first.", g.DeletionProtection)
		case force || g.Deleting:
		case count(g.Members, (*member).settled) < len(g.Members):
			return aws.Errorf(api.CodeScalingActivityInProgressFault,
				"You cannot delete an AutoScalingGroup while there are scaling activities in progress for that group.")
		case len(g.Members) > 0:
			return aws.Errorf(api.CodeResourceInUseFault,
				"You cannot delete an AutoScalingGroup while there are instances still in the group.")
		}
		g.Deleting = true
		g.Min, g.Max, g.Desired = 0, 0, 0
		if r := g.activeRefresh(); r != nil {
			c.endRefresh(r, api.InstanceRefreshStatusCancelled, "Cancelled", "The group is being deleted.")
		}
		return nil
	})
}

// SetDesiredCapacity resizes a group within its bounds.
func (s *Service) SetDesiredCapacity(
	ctx context.Context, call *aws.Call, in *api.SetDesiredCapacityType,
) (*none, error) {
	desired := int(*in.DesiredCapacity)
	return &none{}, s.editLive(ctx, call.Account, in.AutoScalingGroupName, func(c *change) error {
		g := c.group
		busy := count(g.Members, (*member).settled) < len(g.Members) || c.since(g.Scaled) < seconds(g.Cooldown)
		switch {
		case desired > g.Max:
			return invalid("New SetDesiredCapacity value %d is above max value %d for the AutoScalingGroup.",
				desired, g.Max)
		case desired < g.Min:
			return invalid("New SetDesiredCapacity value %d is below min value %d for the AutoScalingGroup.",
				desired, g.Min)
		case resource.Value(in.HonorCooldown) && busy:
			return aws.Errorf(api.CodeScalingActivityInProgressFault,
				"The group has a scaling activity in progress or is in its cooldown.")
		}
		c.setDesired(desired, "a user request explicitly set group desired capacity")
		return nil
	})
}

// orAll validates a selection. An empty one selects everything.
func orAll(noun string, given, all []string) ([]string, error) {
	if len(given) == 0 {
		return all, nil
	}
	return given, checkNames(noun, given, all)
}

// SuspendProcesses stops a group from starting some kinds of activities. Those in progress continue.
func (s *Service) SuspendProcesses(ctx context.Context, call *aws.Call, in *api.ScalingProcessQuery) (*none, error) {
	names, err := orAll("process", in.ScalingProcesses, processes())
	if err != nil {
		return nil, err
	}
	return &none{}, s.edit(ctx, call.Account, in.AutoScalingGroupName, func(c *change) error {
		if c.group.Suspended == nil {
			c.group.Suspended = map[string]time.Time{}
		}
		for _, name := range names {
			if !c.group.suspended(name) {
				c.group.Suspended[name] = c.now
			}
		}
		return nil
	})
}

// ResumeProcesses undoes SuspendProcesses.
func (s *Service) ResumeProcesses(ctx context.Context, call *aws.Call, in *api.ScalingProcessQuery) (*none, error) {
	names, err := orAll("process", in.ScalingProcesses, processes())
	if err != nil {
		return nil, err
	}
	return &none{}, s.edit(ctx, call.Account, in.AutoScalingGroupName, func(c *change) error {
		for _, name := range names {
			delete(c.group.Suspended, name)
		}
		return nil
	})
}

// EnableMetricsCollection has a group report metrics to CloudWatch.
func (s *Service) EnableMetricsCollection(
	ctx context.Context, call *aws.Call, in *api.EnableMetricsCollectionQuery,
) (*none, error) {
	if *in.Granularity != metricsGranularity {
		return nil, invalid("The only valid granularity is %s.", metricsGranularity)
	}
	names, err := orAll("metric", in.Metrics, metricNames())
	if err != nil {
		return nil, err
	}
	return &none{}, s.edit(ctx, call.Account, in.AutoScalingGroupName, func(c *change) error {
		c.group.Metrics = sortedSet(slices.Concat(c.group.Metrics, names))
		return nil
	})
}

// DisableMetricsCollection undoes EnableMetricsCollection.
func (s *Service) DisableMetricsCollection(
	ctx context.Context, call *aws.Call, in *api.DisableMetricsCollectionQuery,
) (*none, error) {
	names, err := orAll("metric", in.Metrics, metricNames())
	if err != nil {
		return nil, err
	}
	return &none{}, s.edit(ctx, call.Account, in.AutoScalingGroupName, func(c *change) error {
		c.group.Metrics = filter(c.group.Metrics, func(name string) bool { return !slices.Contains(names, name) })
		return nil
	})
}

func sortedSet(values []string) []string { return slices.Compact(slices.Sorted(slices.Values(values))) }
