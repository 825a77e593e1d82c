package autoscaling

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/autoscaling"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// maxInstancesInPage keeps a page of groups within the size of a message.
const maxInstancesInPage = 1500

// listGroups returns the groups that the Describe calls show. They must not be modified.
func (s *Service) listGroups(ctx context.Context, account string) ([]*group, error) {
	snap, err := s.read(ctx, account)
	if err != nil {
		return nil, err
	}
	all := slices.Collect(records.Each[group](snap))
	managed, err := s.managedGroups(ctx, account)
	for _, g := range managed {
		all = append(all, g.group)
	}
	return all, err
}

// describedGroup returns one group of listGroups.
func (s *Service) describedGroup(ctx context.Context, account string, name *string) (*group, error) {
	all, err := s.listGroups(ctx, account)
	if err != nil {
		return nil, err
	}
	if g := first(all, func(g *group) bool { return g.Name == resource.Value(name) }); g != nil {
		return g, nil
	}
	return nil, groupNotFound(resource.Value(name))
}

// selected reports whether a list that narrows a listing is empty or has a value.
func selected(list []string, value string) bool {
	return len(list) == 0 || slices.Contains(list, value)
}

// DescribeAutoScalingGroups lists groups. A name that does not exist is no error.
func (s *Service) DescribeAutoScalingGroups(
	ctx context.Context, call *aws.Call, in *api.AutoScalingGroupNamesType,
) (*api.AutoScalingGroupsType, error) {
	all, err := s.listGroups(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	all = filter(all, func(g *group) bool { return selected(in.AutoScalingGroupNames, g.Name) })
	for _, f := range in.Filters {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		matches, err := tagMatcher(f)
		if err != nil {
			return nil, err
		}
		all = filter(all, func(g *group) bool { return slices.ContainsFunc(g.Tags, matches) })
	}
	request := resource.PageRequest{
		Call:      call,
		Operation: api.OpDescribeAutoScalingGroups,
		Filters:   []any{in.AutoScalingGroupNames, in.Filters},
		Token:     in.NextToken,
	}
	name := func(g *group) string { return g.Name }
	groups, next, err := page(s, request, in.MaxRecords, all, name)
	withInstances := in.IncludeInstances == nil || *in.IncludeInstances
	if n := fittingGroups(groups); withInstances && n < len(groups) {
		groups, next, err = page(s, request, new(int32(n)), all, name)
	}
	out := &api.AutoScalingGroupsType{AutoScalingGroups: []api.AutoScalingGroup{}, NextToken: next}
	for _, g := range groups {
		view := s.groupView(g)
		if !withInstances {
			view.Instances = nil
		}
		out.AutoScalingGroups = append(out.AutoScalingGroups, view)
	}
	return out, err
}

func fittingGroups(groups []*group) int {
	instances := 0
	for i, g := range groups {
		if instances += len(g.Members); instances > maxInstancesInPage && i > 0 {
			return i
		}
	}
	return len(groups)
}

func tagMatcher(f api.Filter) (func(resource.Tag) bool, error) {
	name := resource.Value(f.Name)
	key, byKey := strings.CutPrefix(name, "tag:")
	switch {
	case byKey:
		return func(t resource.Tag) bool { return t.Key == key && selected(f.Values, t.Value) }, nil
	case name == "tag-key":
		return func(t resource.Tag) bool { return selected(f.Values, t.Key) }, nil
	case name == "tag-value":
		return func(t resource.Tag) bool { return selected(f.Values, t.Value) }, nil
	}
	return nil, invalid("The filter '%s' is not valid. Use tag-key, tag-value or tag:<key>.", resource.Clip(name))
}

func (s *Service) groupView(g *group) api.AutoScalingGroup {
	strategy := api.CapacityDistributionStrategyBalancedBestEffort
	if g.BalancedOnly {
		strategy = api.CapacityDistributionStrategyBalancedOnly
	}
	out := api.AutoScalingGroup{
		AutoScalingGroupARN:              new(s.arn(g)),
		AutoScalingGroupName:             &g.Name,
		AvailabilityZoneDistribution:     &api.AvailabilityZoneDistribution{CapacityDistributionStrategy: &strategy},
		AvailabilityZones:                []string{},
		CapacityRebalance:                g.CapacityRebalance,
		CreatedTime:                      &g.Created,
		DefaultCooldown:                  &g.Cooldown,
		DefaultInstanceWarmup:            g.Warmup,
		DeletionProtection:               resource.Optional(g.DeletionProtection),
		DesiredCapacity:                  new(int32(g.Desired)),
		DesiredCapacityType:              resource.Optional(g.CapacityType),
		EnabledMetrics:                   []api.EnabledMetric{},
		HealthCheckGracePeriod:           &g.GracePeriod,
		HealthCheckType:                  &g.HealthCheckType,
		InstanceMaintenancePolicy:        g.Maintenance,
		Instances:                        instanceViews(g),
		LaunchTemplate:                   g.Config.Template,
		LoadBalancerNames:                []string{},
		MaxInstanceLifetime:              resource.Optional(g.MaxLifetime),
		MaxSize:                          new(int32(g.Max)),
		MinSize:                          new(int32(g.Min)),
		MixedInstancesPolicy:             g.Config.Mixed,
		NewInstancesProtectedFromScaleIn: &g.ProtectNew,
		PlacementGroup:                   resource.Optional(g.PlacementGroup),
		ServiceLinkedRoleARN:             new(cmp.Or(g.ServiceRole, defaultServiceRole(g.Account))),
		SuspendedProcesses:               []api.SuspendedProcess{},
		Tags:                             tagViews(g),
		TargetGroupARNs:                  g.targetGroupARNs(),
		TerminationPolicies:              g.TerminationPolicies,
		TrafficSources:                   []api.TrafficSourceIdentifier{},
	}
	if len(g.TerminationPolicies) == 0 {
		out.TerminationPolicies = []string{defaultPolicy}
	}
	if g.Deleting {
		out.Status = new("Delete in progress")
	}
	var subnets []string
	for _, l := range g.Locations {
		if l.Subnet != "" {
			subnets = append(subnets, l.Subnet)
		}
		if !slices.Contains(out.AvailabilityZones, l.Zone) {
			out.AvailabilityZones = append(out.AvailabilityZones, l.Zone)
			if l.ZoneID != "" {
				out.AvailabilityZoneIds = append(out.AvailabilityZoneIds, l.ZoneID)
			}
		}
	}
	out.VPCZoneIdentifier = new(strings.Join(subnets, ","))
	for _, name := range g.Metrics {
		metric := api.EnabledMetric{Metric: &name, Granularity: new(metricsGranularity)}
		out.EnabledMetrics = append(out.EnabledMetrics, metric)
	}
	for _, name := range slices.Sorted(maps.Keys(g.Suspended)) {
		reason := "User suspended at " + g.Suspended[name].Format(time.RFC3339)
		process := api.SuspendedProcess{ProcessName: &name, SuspensionReason: &reason}
		out.SuspendedProcesses = append(out.SuspendedProcesses, process)
	}
	for _, arn := range out.TargetGroupARNs {
		source := api.TrafficSourceIdentifier{Identifier: &arn, Type: new(trafficSourceType)}
		out.TrafficSources = append(out.TrafficSources, source)
	}
	return out
}

// instanceViews omits the launches that have no instance yet.
func instanceViews(g *group) []api.Instance {
	views := []api.Instance{}
	for _, m := range g.Members {
		if m.ID == "" {
			continue
		}
		view := api.Instance{
			InstanceId:           &m.ID,
			InstanceType:         resource.Optional(m.Type),
			ImageId:              resource.Optional(m.Source.Image),
			AvailabilityZone:     &m.Zone,
			LifecycleState:       &m.State,
			HealthStatus:         new("Healthy"),
			ProtectedFromScaleIn: &m.Protected,
		}
		if m.Unhealthy != "" {
			view.HealthStatus = new("Unhealthy")
		}
		if at := slices.IndexFunc(g.Locations, func(l location) bool { return l.Zone == m.Zone }); at >= 0 {
			view.AvailabilityZoneId = resource.Optional(g.Locations[at].ZoneID)
		}
		if m.Source.TemplateID != "" {
			view.LaunchTemplate = &api.LaunchTemplateSpecification{
				LaunchTemplateId:   &m.Source.TemplateID,
				LaunchTemplateName: resource.Optional(m.Source.TemplateName),
				Version:            &m.Source.Version,
			}
		}
		views = append(views, view)
	}
	return views
}

// DescribeAutoScalingInstances lists the instances of all groups.
func (s *Service) DescribeAutoScalingInstances(
	ctx context.Context, call *aws.Call, in *api.DescribeAutoScalingInstancesType,
) (*api.AutoScalingInstancesType, error) {
	groups, err := s.listGroups(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	var all []api.AutoScalingInstanceDetails
	for _, g := range groups {
		for _, i := range instanceViews(g) {
			if !selected(in.InstanceIds, *i.InstanceId) {
				continue
			}
			all = append(all, api.AutoScalingInstanceDetails{
				AutoScalingGroupName: &g.Name,
				AvailabilityZone:     i.AvailabilityZone,
				AvailabilityZoneId:   i.AvailabilityZoneId,
				HealthStatus:         new(strings.ToUpper(*i.HealthStatus)),
				ImageId:              i.ImageId,
				InstanceId:           i.InstanceId,
				InstanceType:         i.InstanceType,
				LaunchTemplate:       i.LaunchTemplate,
				LifecycleState:       i.LifecycleState,
				ProtectedFromScaleIn: i.ProtectedFromScaleIn,
			})
		}
	}
	request := resource.PageRequest{
		Call: call, Operation: api.OpDescribeAutoScalingInstances, Filters: in.InstanceIds, Token: in.NextToken,
	}
	found, next, err := page(s, request, in.MaxRecords, all, func(i api.AutoScalingInstanceDetails) string {
		return *i.InstanceId
	})
	return &api.AutoScalingInstancesType{AutoScalingInstances: nonNil(found), NextToken: next}, err
}

// nonNil makes a list appear in a response even if it is empty.
func nonNil[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

// newestFirst returns a key that sorts later times first.
func newestFirst(at time.Time, id string) string {
	return fmt.Sprintf("%019d %s", math.MaxInt64-at.UnixNano(), id)
}

// DescribeScalingActivities lists the activities of one group or of all, newest first.
func (s *Service) DescribeScalingActivities(
	ctx context.Context, call *aws.Call, in *api.DescribeScalingActivitiesType,
) (*api.ActivitiesType, error) {
	groups, err := s.listGroups(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	if name := resource.Value(in.AutoScalingGroupName); name != "" {
		groups = filter(groups, func(g *group) bool { return g.Name == name })
		if len(groups) == 0 && !resource.Value(in.IncludeDeletedGroups) {
			return nil, groupNotFound(name)
		}
	}
	snap, err := s.read(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	wanted, err := newActivityFilter(in)
	if err != nil {
		return nil, err
	}
	var all []*activity
	owners := map[string]*group{}
	for _, g := range groups {
		owners[g.ID] = g
		for a := range records.Where[activity](snap, byGroup.Is(g.ID)) {
			if wanted.matches(g, a) {
				all = append(all, a)
			}
		}
	}
	request := resource.PageRequest{
		Call:      call,
		Operation: api.OpDescribeScalingActivities,
		Filters:   []any{in.AutoScalingGroupName, in.ActivityIds, in.Filters},
		Token:     in.NextToken,
	}
	found, next, err := page(s, request, cmp.Or(in.MaxRecords, new(int32(100))), all, func(a *activity) string {
		return newestFirst(a.Created, a.ID)
	})
	out := &api.ActivitiesType{Activities: []api.Activity{}, NextToken: next}
	for _, a := range found {
		g := owners[a.Group]
		out.Activities = append(out.Activities, activityView(g, s.arn(g), a))
	}
	return out, err
}

func activityView(g *group, arn string, a *activity) api.Activity {
	details, _ := json.Marshal(a.details()) // a map of strings always encodes
	status, progress := progressOf(g, a)
	return api.Activity{
		ActivityId:           &a.ID,
		AutoScalingGroupARN:  &arn,
		AutoScalingGroupName: &g.Name,
		Cause:                &a.Cause,
		Description:          &a.Description,
		Details:              new(string(details)),
		StartTime:            &a.Created,
		EndTime:              resource.Optional(a.Ended),
		Progress:             &progress,
		StatusCode:           &status,
		StatusMessage:        resource.Optional(a.Message),
	}
}

// progressOf returns the status of an activity. It derives an unfinished activity's status from its member.
func progressOf(g *group, a *activity) (status string, percent int32) {
	if !a.Ended.IsZero() {
		return a.Status, 100
	}
	m := first(g.Members, func(m *member) bool { return m.Activity == a.ID })
	switch {
	case m == nil:
	case m.ID == "":
		return api.ScalingActivityStatusCodeWaitingForInstanceId, 10
	case len(m.Actions) > 0:
		return api.ScalingActivityStatusCodeMidLifecycleAction, 40
	case m.pending():
		return api.ScalingActivityStatusCodePreInService, 30
	case m.State != stateTerminateProceed && len(g.TargetGroups) > 0:
		return api.ScalingActivityStatusCodeWaitingForELBConnectionDraining, 30
	}
	return api.ScalingActivityStatusCodeInProgress, 50
}
