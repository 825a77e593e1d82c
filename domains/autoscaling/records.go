package autoscaling

import (
	"cmp"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/appscaling/scalingapi"
	api "github.com/mulgadc/spinifex/foundation/aws/api/autoscaling"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// Bucket has all records of the service.
const Bucket = "spinifex-autoscaling"

const (
	version      = 1
	kindGroup    = "group"
	kindActivity = "activity"
	kindOutbox   = "notices"

	byInstance records.Field = "instance"
	byGroup    records.Field = "group"
)

// These limits keep a group's record within the size of one message.
const (
	maxGroupSize = 1000
	// maxMembers includes the instances that are on standby, being replaced or leaving.
	maxMembers        = 1400
	maxPendingActions = 500
	maxRefreshes      = 20
)

// The lifecycle states of a member.
const (
	statePending          = api.LifecycleStatePending
	statePendingWait      = api.LifecycleStatePendingWait
	statePendingProceed   = api.LifecycleStatePendingProceed
	stateInService        = api.LifecycleStateInService
	stateTerminating      = api.LifecycleStateTerminating
	stateTerminatingWait  = api.LifecycleStateTerminatingWait
	stateTerminateProceed = api.LifecycleStateTerminatingProceed
	stateDetaching        = api.LifecycleStateDetaching
	stateEnteringStandby  = api.LifecycleStateEnteringStandby
	stateStandby          = api.LifecycleStateStandby
)

// The processes that can be suspended and that this package runs.
const (
	processLaunch           = "Launch"
	processTerminate        = "Terminate"
	processRegister         = "AddToLoadBalancer"
	processRebalance        = "AZRebalance"
	processHealthCheck      = "HealthCheck"
	processRefresh          = "InstanceRefresh"
	processReplaceUnhealthy = "ReplaceUnhealthy"
)

// group is an Auto Scaling group with its instances. Its ID is derived from its name. Periods are in seconds.
type group struct {
	resource.Head
	Name string `json:"name"`
	// UUID is part of the ARN.
	UUID    string `json:"uuid"`
	Min     int    `json:"min"`
	Max     int    `json:"max"`
	Desired int    `json:"desired"`

	Config launchConfig `json:"config"`
	// Locations are the subnets, or the zones if the group names no subnets.
	Locations      []location `json:"locations"`
	PlacementGroup string     `json:"placement_group,omitzero"`
	BalancedOnly   bool       `json:"balanced_only,omitzero"`
	// Propagated are the keys of the tags that new instances get.
	Propagated []string `json:"propagated,omitempty"`

	Cooldown            int32                          `json:"cooldown"`
	Warmup              *int32                         `json:"warmup,omitzero"`
	HealthCheckType     string                         `json:"health_check_type"`
	GracePeriod         int32                          `json:"grace_period,omitzero"`
	MaxLifetime         int32                          `json:"max_lifetime,omitzero"`
	Maintenance         *api.InstanceMaintenancePolicy `json:"maintenance,omitzero"`
	TerminationPolicies []string                       `json:"termination_policies,omitempty"`
	ProtectNew          bool                           `json:"protect_new,omitzero"`
	DeletionProtection  string                         `json:"deletion_protection,omitzero"`
	CapacityRebalance   *bool                          `json:"capacity_rebalance,omitzero"`
	CapacityType        string                         `json:"capacity_type,omitzero"`
	ServiceRole         string                         `json:"service_role,omitzero"`

	// Suspended has the time at which each process was suspended.
	Suspended    map[string]time.Time `json:"suspended,omitempty"`
	Metrics      []string             `json:"metrics,omitempty"`
	TargetGroups []*attachment        `json:"target_groups,omitempty"`
	Hooks        []hook               `json:"hooks,omitempty"`
	// Topics has the notification types of each SNS topic.
	Topics map[string][]string `json:"topics,omitempty"`

	Members []*member `json:"members,omitempty"`
	// Refreshes are oldest first. Only the last can be active.
	Refreshes []*refresh `json:"refreshes,omitempty"`
	// Cause explains the latest change of Desired, until the group has reached that size.
	Cause string `json:"cause,omitzero"`
	// Scaled is when the last launch or termination was finished.
	Scaled time.Time `json:"scaled,omitzero"`
	// LaunchFailed is when a launch last failed.
	LaunchFailed time.Time `json:"launch_failed,omitzero"`
	Backoff      backoff   `json:"backoff,omitzero"`

	// Deleting tells the worker to terminate the members, and then to delete the record.
	Deleting bool `json:"deleting,omitzero"`
	// SkipDraining is set when the account is deleted.
	SkipDraining bool `json:"skip_draining,omitzero"`
}

// launchConfig says what a group launches. One field is set, and its templates have an ID, a name and a version.
type launchConfig struct {
	Template *api.LaunchTemplateSpecification `json:"template,omitzero"`
	Mixed    *api.MixedInstancesPolicy        `json:"mixed,omitzero"`
}

// source is what one instance is launched from. Type and Image override the template.
type source struct {
	TemplateID   string `json:"id,omitzero"`
	TemplateName string `json:"name,omitzero"`
	Version      string `json:"version,omitzero"`
	Type         string `json:"type,omitzero"`
	Image        string `json:"image,omitzero"`
}

// location is a place to launch in. Without a subnet, EC2 uses the template's or the zone's default subnet.
type location struct {
	Zone   string `json:"zone"`
	ZoneID string `json:"zone_id,omitzero"`
	Subnet string `json:"subnet,omitzero"`
	VPC    string `json:"vpc,omitzero"`
	// Failed is when a launch last failed for a reason that may not apply elsewhere.
	Failed time.Time `json:"failed,omitzero"`
}

// backoff delays launches after failures.
type backoff struct {
	Failures int       `json:"failures"`
	Until    time.Time `json:"until"`
	Reason   string    `json:"reason"`
	// Code is EC2's error code, if EC2 refused the last launch.
	Code string `json:"code,omitzero"`
}

func (b backoff) lasts(now time.Time) bool {
	return now.Before(b.Until) && !scalingapi.InFuture(b.Until.Add(-maxBackoff), now)
}

// The states of an attachment.
const (
	attachmentAdding    = "Adding"
	attachmentAdded     = "Added"
	attachmentInService = "InService"
	attachmentRemoving  = "Removing"
)

// attachment is a target group that the members are registered with.
type attachment struct {
	ARN   string `json:"arn"`
	State string `json:"state"`
}

// member is an instance of a group, or a launch whose instance is not known yet.
type member struct {
	// ID is empty until EC2 has responded. Until then, Token is the client token of the launch.
	ID    string `json:"id,omitzero"`
	Token string `json:"token,omitzero"`

	State string `json:"state"`
	// Since is when the member entered its state.
	Since    time.Time `json:"since"`
	Launched time.Time `json:"launched"`
	// Activity is the ID of the activity in progress.
	Activity string `json:"activity,omitzero"`

	Zone   string `json:"zone"`
	Subnet string `json:"subnet,omitzero"`
	Type   string `json:"type,omitzero"`
	// Source has a numeric version once the instance exists. It is empty for an attached instance.
	Source source `json:"source,omitzero"`

	// Fallback is the state for a pending member that a user has brought in, if it cannot be put into service.
	Fallback string `json:"fallback,omitzero"`

	Protected bool `json:"protected,omitzero"`
	// Unhealthy names the check that failed.
	Unhealthy     string    `json:"unhealthy,omitzero"`
	ImpairedSince time.Time `json:"impaired_since,omitzero"`
	// Outdated marks a member that the active refresh replaces, and Misplaced one that rebalancing replaces.
	Outdated  bool `json:"outdated,omitzero"`
	Misplaced bool `json:"misplaced,omitzero"`
	// Actions are the lifecycle actions that the member waits for.
	Actions []*lifecycleAction `json:"actions,omitempty"`
}

// activity is one entry of a group's history. While it is in progress, its status follows from its member's state.
type activity struct {
	resource.Head
	// Group is the ID of the group's record.
	Group       string `json:"group"`
	Description string `json:"description"`
	Cause       string `json:"cause"`
	Zone        string `json:"zone,omitzero"`
	Subnet      string `json:"subnet,omitzero"`
	// Status, Message and Ended are set when the activity ends.
	Status  string    `json:"status,omitzero"`
	Message string    `json:"message,omitzero"`
	Ended   time.Time `json:"ended,omitzero"`
}

// outbox has the notices of one change until the worker has put them into the work queue.
type outbox struct {
	resource.Head
	Group   string   `json:"group"`
	Notices []notice `json:"notices"`
}

// Kind implements records.Record.
func (*group) Kind() string { return kindGroup }

// Kind implements records.Record.
func (*activity) Kind() string { return kindActivity }

// Kind implements records.Record.
func (*outbox) Kind() string { return kindOutbox }

// IndexTerms implements records.Indexed.
func (g *group) IndexTerms() []records.Term {
	terms := make([]records.Term, len(g.Members))
	for i, m := range g.Members {
		terms[i] = byInstance.Is(m.ID)
	}
	return terms
}

// IndexTerms implements records.Indexed.
func (a *activity) IndexTerms() []records.Term { return []records.Term{byGroup.Is(a.Group)} }

// IndexTerms implements records.Indexed.
func (o *outbox) IndexTerms() []records.Term { return []records.Term{byGroup.Is(o.Group)} }

func kinds() records.Kinds {
	return records.NewKinds(records.Of[group](version), records.Of[activity](version), records.Of[outbox](version))
}

// source returns the template, or a mixed instances policy's template with its first override.
func (c launchConfig) source() source {
	template := c.Template
	var override api.LaunchTemplateOverrides
	if c.Mixed != nil {
		if overrides := c.Mixed.LaunchTemplate.Overrides; len(overrides) > 0 {
			override = overrides[0]
		}
		template = cmp.Or(override.LaunchTemplateSpecification, c.Mixed.LaunchTemplate.LaunchTemplateSpecification)
	}
	spec := resource.Value(template)
	return source{
		TemplateID:   resource.Value(spec.LaunchTemplateId),
		TemplateName: resource.Value(spec.LaunchTemplateName),
		Version:      resource.Value(spec.Version),
		Type:         resource.Value(override.InstanceType),
		Image:        resource.Value(override.ImageId),
	}
}

func (g *group) suspended(process string) bool {
	_, found := g.Suspended[process]
	return found
}

// member returns nil if the instance is not in the group.
func (g *group) member(id string) *member {
	return first(g.Members, func(m *member) bool { return m.ID == id && id != "" })
}

func (g *group) attachment(arn string) *attachment {
	return first(g.TargetGroups, func(a *attachment) bool { return a.ARN == arn })
}

// targetGroupARNs omits the target groups that are being detached.
func (g *group) targetGroupARNs() []string {
	arns := []string{}
	for _, a := range g.TargetGroups {
		if a.State != attachmentRemoving {
			arns = append(arns, a.ARN)
		}
	}
	return arns
}

func (g *group) hasZone(zone string) bool {
	return slices.ContainsFunc(g.Locations, func(l location) bool { return l.Zone == zone })
}

// capacity is the number of members that count towards the desired capacity.
func (g *group) capacity() int { return count(g.Members, (*member).active) }

func (m *member) pending() bool {
	return m.State == statePending || m.State == statePendingWait || m.State == statePendingProceed
}

func (m *member) inService() bool { return m.State == stateInService }

func (m *member) active() bool { return m.pending() || m.inService() }

func (m *member) terminating() bool {
	return m.State == stateTerminating || m.State == stateTerminatingWait || m.State == stateTerminateProceed
}

// settled reports whether no activity is in progress for the member.
func (m *member) settled() bool { return m.inService() || m.State == stateStandby }

func first[T any](all []*T, matches func(*T) bool) *T {
	if i := slices.IndexFunc(all, matches); i >= 0 {
		return all[i]
	}
	return nil
}

func filter[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(v T) bool { return !keep(v) })
}

func count[T any](all []T, matches func(T) bool) (n int) {
	for _, v := range all {
		if matches(v) {
			n++
		}
	}
	return n
}

func seconds(n int32) time.Duration { return time.Duration(n) * time.Second }
