package autoscaling

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/cloudwatch/cloudwatchapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/autoscaling"
	"github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/api/elbv2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	testTargetGroup = "arn:aws:elasticloadbalancing:r:000000000001:targetgroup/web/1"
	// The simulated cloud takes this long to start or stop an instance, to check a target, and to drain one.
	transitionTime = 2 * time.Second
	drainTime      = 3 * time.Second
)

var (
	errFenced = errors.New("fenced")
	errKilled = errors.New("killed")
)

type fakeInstance struct {
	id, token, state, zone, version string
	since                           time.Time
	tags                            map[string]string
	impaired                        bool
	// target is its state in the target group, or "" if it is not registered.
	target      string
	targetSince time.Time
}

// simulation runs the real reconciler against a store, an EC2 and a target group in memory, on a clock of its own.
type simulation struct {
	t          *testing.T
	now        time.Time
	stored     []byte
	activities map[string]*activity
	events     []string
	notices    []notice
	instances  []*fakeInstance
	future     futureStarts

	// term is that of the latest leader. The writes of earlier ones are rejected, by EC2 only unless unfenced is set.
	term     int
	unfenced bool
	// interrupt runs around each write and each call. An error ends the leader.
	interrupt func() error
	// fullZones have no capacity, and instances of brokenVersion never become healthy targets.
	fullZones     []string
	brokenVersion string
	alarmState    string
	// quota limits the instances that are not terminated, if it is positive.
	quota           int
	targetGroupFull bool

	launchCalls, mostActive, fewestServing int
}

func template(version string) launchConfig {
	return launchConfig{Template: &api.LaunchTemplateSpecification{LaunchTemplateId: new("lt-1"), Version: &version}}
}

// simulate returns a group in two zones behind a target group. It has no instances yet.
func simulate(t *testing.T, desired int) *simulation {
	s := &simulation{t: t, now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), activities: map[string]*activity{}}
	s.store(&group{
		Name: "web", Max: maxGroupSize, Desired: desired, Config: template("1"), HealthCheckType: "EC2",
		Locations:    []location{{Zone: "a"}, {Zone: "b"}},
		TargetGroups: []*attachment{{ARN: testTargetGroup, State: attachmentAdding}},
	})
	return s
}

// running is simulate after the group has reached its size.
func running(t *testing.T, desired int) *simulation {
	s := simulate(t, desired)
	s.run(10 * time.Second)
	require.Equal(t, desired, s.serving())
	s.fewestServing = desired
	return s
}

func (s *simulation) store(g *group) {
	var err error
	s.stored, err = json.Marshal(g)
	require.NoError(s.t, err)
}

func (s *simulation) group() *group {
	g := &group{}
	require.NoError(s.t, json.Unmarshal(s.stored, g))
	return g
}

func (s *simulation) edit(modify func(*change)) *group {
	c := &change{group: s.group(), now: s.now, stored: func(id string) *activity { return s.activities[id] }}
	c.elapsed = func(start time.Time) time.Duration { return s.future.elapsed(start, s.now) }
	modify(c)
	require.Less(s.t, len(c.activities), 50, "the change must fit into one batch")
	s.store(c.group)
	for _, a := range c.activities {
		s.activities[a.ID] = a
	}
	for _, e := range c.events {
		s.events = append(s.events, e.DetailType)
	}
	s.notices = append(s.notices, c.notices...)
	return c.group
}

// leader is one term. It implements the calls of aws.Invoker that the reconciler makes.
type leader struct {
	aws.Invoker
	s    *simulation
	term int
	dead bool
}

// step runs one call or write. The leader can be interrupted before it, and also after it if it writes.
func (l *leader) step(writes, fenced bool, do func() error) error {
	interrupt := func() {
		if l.s.interrupt != nil && !l.dead {
			l.dead = l.s.interrupt() != nil
		}
	}
	interrupt()
	if l.dead {
		return errKilled
	}
	if writes && fenced && l.term != l.s.term {
		return errFenced
	}
	err := do()
	if writes {
		interrupt()
	}
	if l.dead {
		return errKilled
	}
	return err
}

func (l *leader) update(_ context.Context, modify func(*change)) (g *group, err error) {
	err = l.step(true, true, func() error {
		g = l.s.edit(modify)
		return nil
	})
	return g, err
}

func (l *leader) Invoke(_ context.Context, _ aws.Identity, _, operation string, in any) (out any, err error) {
	writes := !strings.HasPrefix(operation, "Describe")
	err = l.step(writes, !l.s.unfenced, func() (err error) {
		out, err = l.s.serve(in)
		return err
	})
	return out, err
}

func (s *simulation) Find(_ context.Context, _ string, names ...string) (map[string]cloudwatchapi.Alarm, error) {
	if s.alarmState == "" {
		return nil, errors.New("unavailable")
	}
	return map[string]cloudwatchapi.Alarm{names[0]: {State: s.alarmState}}, nil
}

// run lets time pass, with a pass in each second. Every pass has a new leader, which remembers nothing.
func (s *simulation) run(d time.Duration) {
	for end := s.now.Add(d); s.now.Before(end); {
		s.term++
		l := &leader{s: s, term: s.term}
		r := reconciler{cloud: cloud{aws.NewClient(l, aws.Identity{})}, alarms: s, update: l.update}
		_, _, _ = r.pass(s.t.Context(), s.group()) // a failed pass is repeated
		s.advance(time.Second)
	}
}

// advance lets time pass without a leader.
func (s *simulation) advance(d time.Duration) {
	s.now = s.now.Add(d)
	for _, i := range s.instances {
		next := map[string]string{"pending": "running", "shutting-down": "terminated"}[i.state]
		if next != "" && s.now.Sub(i.since) >= transitionTime {
			i.state = next
		}
		switch age := s.now.Sub(i.targetSince); {
		case i.target == "draining" && age >= drainTime, i.state == "terminated":
			i.target = ""
		case i.target == "initial" && age >= transitionTime && i.version == s.brokenVersion:
			i.target = "unhealthy"
		case i.target == "initial" && age >= transitionTime:
			i.target = "healthy"
		}
	}
	s.fewestServing = min(s.fewestServing, s.serving())
}

func (s *simulation) instance(id string) *fakeInstance {
	return first(s.instances, func(i *fakeInstance) bool { return i.id == id })
}

func (s *simulation) alive() []*fakeInstance {
	return filter(s.instances, func(i *fakeInstance) bool { return i.state == "pending" || i.state == "running" })
}

func (s *simulation) serving() int {
	return count(s.alive(), func(i *fakeInstance) bool { return i.target == "healthy" })
}

// tally counts the living instances by a property.
func (s *simulation) tally(property func(*fakeInstance) string) map[string]int {
	counts := map[string]int{}
	for _, i := range s.alive() {
		counts[property(i)]++
	}
	return counts
}

func (s *simulation) zones() map[string]int {
	return s.tally(func(i *fakeInstance) string { return i.zone })
}

func (s *simulation) versions() map[string]int {
	return s.tally(func(i *fakeInstance) string { return i.version })
}

func (i *fakeInstance) describe() ec2.Instance {
	return ec2.Instance{
		InstanceId:  &i.id,
		ClientToken: &i.token,
		State:       &ec2.InstanceState{Name: new(i.state)},
		Placement:   &ec2.Placement{AvailabilityZone: &i.zone},
		Tags:        resource.TagsAs[ec2.Tag](resource.TagList(i.tags)),
	}
}

func (s *simulation) runInstance(in *ec2.RunInstancesRequest) (*ec2.Reservation, error) {
	s.launchCalls++
	i := first(s.instances, func(i *fakeInstance) bool { return i.token == *in.ClientToken })
	if i == nil {
		if slices.Contains(s.fullZones, *in.Placement.AvailabilityZone) {
			return nil, &aws.Error{Code: "InsufficientInstanceCapacity", Status: 500, Message: "No room."}
		}
		used := count(s.instances, func(i *fakeInstance) bool { return i.state != "terminated" })
		if s.quota > 0 && used >= s.quota {
			return nil, aws.Errorf("VcpuLimitExceeded", "No quota.")
		}
		i = &fakeInstance{
			id: fmt.Sprintf("i-%03d", len(s.instances)), token: *in.ClientToken, state: "pending", since: s.now,
			zone: *in.Placement.AvailabilityZone, version: *in.LaunchTemplate.Version,
			tags: resource.TagMap(resource.TagsFrom(in.TagSpecifications[0].Tags)),
		}
		i.tags["aws:ec2launchtemplate:version"] = i.version
		s.instances = append(s.instances, i)
		s.mostActive = max(s.mostActive, s.group().capacity())
	}
	return &ec2.Reservation{Instances: []ec2.Instance{i.describe()}}, nil
}

func (s *simulation) serve(request any) (any, error) {
	switch in := request.(type) {
	case *ec2.DescribeInstancesRequest:
		var found []ec2.Instance
		for _, i := range s.instances {
			if values := in.Filters[0].Values; slices.Contains(values, i.id) || values[0] == i.tags[groupNameTag] {
				found = append(found, i.describe())
			}
		}
		return &ec2.DescribeInstancesResult{Reservations: []ec2.Reservation{{Instances: found}}}, nil
	case *ec2.DescribeInstanceStatusRequest:
		out := &ec2.DescribeInstanceStatusResult{}
		for _, i := range filter(s.alive(), func(i *fakeInstance) bool { return i.impaired }) {
			out.InstanceStatuses = append(out.InstanceStatuses, ec2.InstanceStatus{InstanceId: &i.id})
		}
		return out, nil
	case *ec2.DescribeLaunchTemplateVersionsRequest:
		found := []ec2.LaunchTemplateVersion{{VersionNumber: new(int64(in.Versions[0][0] - '0'))}}
		return &ec2.DescribeLaunchTemplateVersionsResult{LaunchTemplateVersions: found}, nil
	case *ec2.RunInstancesRequest:
		return s.runInstance(in)
	case *ec2.TerminateInstancesRequest:
		if i := s.instance(in.InstanceIds[0]); i.state != "terminated" {
			require.False(s.t, i.state == "running" && i.target != "", "%s may still have requests", i.id)
			i.state, i.since = "shutting-down", s.now
		}
	case *ec2.CreateTagsRequest:
		maps.Copy(s.instance(in.Resources[0]).tags, resource.TagMap(resource.TagsFrom(in.Tags)))
	case *ec2.DeleteTagsRequest:
		delete(s.instance(in.Resources[0]).tags, *in.Tags[0].Key)
	default:
		if _, registers := in.(*elbv2.RegisterTargetsInput); registers && s.targetGroupFull {
			return nil, aws.Errorf("TooManyTargets", "Full.")
		}
		return s.serveTargets(request), nil
	}
	return nil, nil
}

func (s *simulation) serveTargets(request any) any {
	switch in := request.(type) {
	case *elbv2.RegisterTargetsInput:
		if i := s.instance(*in.Targets[0].Id); i.state == "running" && (i.target == "" || i.target == "draining") {
			i.target, i.targetSince = "initial", s.now
		}
	case *elbv2.DeregisterTargetsInput:
		if i := s.instance(*in.Targets[0].Id); i.target != "" && i.target != "draining" {
			i.target, i.targetSince = "draining", s.now
		}
	}
	out := &elbv2.DescribeTargetHealthOutput{}
	for _, i := range filter(s.instances, func(i *fakeInstance) bool { return i.target != "" }) {
		out.TargetHealthDescriptions = append(out.TargetHealthDescriptions, elbv2.TargetHealthDescription{
			Target:       &elbv2.TargetDescription{Id: &i.id},
			TargetHealth: &elbv2.TargetHealth{State: new(i.target)},
		})
	}
	return out
}

func (s *simulation) resize(desired int) {
	s.edit(func(c *change) { c.setDesired(desired, "a test") })
}

func (s *simulation) startRefresh(version string, given api.RefreshPreferences) {
	s.edit(func(c *change) {
		preferences, err := c.group.refreshPreferences(&given)
		require.NoError(s.t, err)
		r := refresh{ID: "r", Status: "Pending", Preferences: preferences, Desired: new(template(version))}
		var keep *source
		if *preferences.SkipMatching {
			keep = new(r.Desired.source())
		}
		c.startRefresh(r, keep)
	})
}

func (s *simulation) refresh() *refresh {
	all := s.group().Refreshes
	return all[len(all)-1]
}
