package ecs

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ecs"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// zonalScene has the nodes n1, n2 and so on in the zones that are the letters of nodeZones, a subnet in each of
// subnetZones, and a steady service with a task on each node whose number is in onNodes.
func zonalScene(nodeZones, subnetZones, onNodes string) *scene {
	s := newScene(slices.Repeat([]string{"new healthy"}, len(onNodes))...)
	model := s.world.nodes[0]
	s.world.nodes = nil
	for i, zone := range nodeZones {
		model.Name = fmt.Sprint("n", i+1)
		model.Zone = string(zone)
		s.world.nodes = append(s.world.nodes, model)
	}
	for i, number := range onNodes {
		s.tasks[i].Node = "n" + string(number)
	}
	s.service.Desired = int32(len(onNodes))
	s.service.Rebalancing = api.AvailabilityZoneRebalancingEnabled
	d := s.service.primary()
	d.Network = &api.NetworkConfiguration{AwsvpcConfiguration: &api.AwsVpcConfiguration{}}
	for _, zone := range subnetZones {
		d.Subnets = append(d.Subnets, subnet{ID: "subnet-" + string(zone), Zone: string(zone)})
	}
	return s
}

func (s *scene) records() []resource.Record {
	all := []resource.Record{s.cluster, s.service, testDefinition()}
	for _, one := range s.tasks {
		all = append(all, one)
	}
	return all
}

// advance stores one step's records, and returns the tasks that it has started and stopped.
func (s *scene) advance(t *testing.T) (started, ended []*task) {
	for _, u := range s.world.plan(snapshotOf(t, s.records()...)) {
		for _, record := range u.put {
			switch record := record.(type) {
			case *service:
				s.service = record
			case *task:
				at := slices.IndexFunc(s.tasks, func(old *task) bool { return old.ID == record.ID })
				if at < 0 {
					started = append(started, record)
					s.tasks = append(s.tasks, record)
					continue
				}
				if s.tasks[at].wanted() && !record.wanted() {
					ended = append(ended, record)
				}
				s.tasks[at] = record
			}
		}
	}
	return started, ended
}

// converge runs new tasks, ends stopped ones, and returns "+node" and "-node" for each start and stop.
func (s *scene) converge(t *testing.T) string {
	var history []string
	for range 60 {
		started, ended := s.advance(t)
		for _, one := range started {
			history = append(history, "+"+one.Node)
			s.world.machines[one.ID] = machineIn(machinesapi.Running, "")
			s.world.machines[one.ID].Node = one.Node
		}
		for _, one := range ended {
			history = append(history, "-"+one.Node)
			s.world.machines[one.ID].State = machinesapi.Terminated
		}
		s.world.now = s.world.now.Add(settleTime)
	}
	require.True(t, s.service.Steady, history)
	return strings.Join(history, " ")
}

func TestPlace_ChoosesNodeAndSubnetTogether(t *testing.T) {
	for name, c := range map[string]struct {
		nodes, subnets string
		drained        []string
		want           []string
	}{
		"one task in each zone":    {"abc", "cab", nil, []string{"n1 a", "n2 b", "n3 c"}},
		"only the subnets' zones":  {"abc", "bc", nil, []string{"n2 b", "n3 c", "n2 b"}},
		"zones come before nodes":  {"aab", "ab", nil, []string{"n1 a", "n3 b", "n2 a", "n3 b"}},
		"a zone without a node":    {"ab", "abc", nil, []string{"n1 a", "n2 b", "n1 a"}},
		"another zone if all fail": {"ab", "a", []string{"n1"}, []string{"n2 a"}},
		"one node has every zone":  {"a", "ab", nil, []string{"n1 a", "n1 b"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := zonalScene(c.nodes, c.subnets, "")
			s.service.Desired = int32(len(c.want))
			s.cluster.Drained = c.drained
			started, _ := s.advance(t)
			var got []string
			for _, one := range started {
				got = append(got, one.Node+" "+one.Subnet.Zone)
			}
			assert.Equal(t, c.want, got)
		})
	}
}

func TestRebalance(t *testing.T) {
	for name, c := range map[string]struct {
		nodes, subnets, tasks string
		adjust                func(*scene)
		want                  string
	}{
		"one at a time, the new one first": {"abc", "abc", "111", nil, "+n2 -n1 +n3 -n1"},
		"even enough":                      {"abc", "abc", "1123", nil, ""},
		"back into the subnets' zones":     {"abc", "ab", "13", nil, "+n2 -n3"},
		"not into other zones":             {"abc", "a", "111", nil, ""},
		"over the nodes of a zone":         {"aa", "ab", "11", nil, "+n2 -n1"},
		"one node":                         {"a", "ab", "111", nil, ""},
		"disabled": {"abc", "abc", "111", func(s *scene) {
			s.service.Rebalancing = api.AvailabilityZoneRebalancingDisabled
		}, ""},
		"maximumPercent has no room": {"abc", "abc", "111", percentages(50, 120), ""},
		"a zone is full":             {"ab", "ab", "111", func(s *scene) { s.world.nodes[1].free.Memory = 0 }, ""},
		"a node is drained":          {"ab", "ab", "111", func(s *scene) { s.world.nodes[1].Draining = true }, ""},
		"protected tasks stay": {"ab", "ab", "11", func(s *scene) {
			for _, one := range s.tasks {
				one.Protected = planTime.Add(time.Hour)
			}
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := zonalScene(c.nodes, c.subnets, c.tasks)
			if c.adjust != nil {
				c.adjust(s)
			}
			assert.Equal(t, c.want, s.converge(t))
		})
	}
}

func TestRebalance_OneSubnetWhoseZoneIsUnavailable(t *testing.T) {
	for name, disable := range map[string]func(*node){
		"lost": func(n *node) { n.Unreachable = true },
		"full": func(n *node) { n.free.Memory = 0 },
	} {
		t.Run(name, func(t *testing.T) {
			s := zonalScene("abc", "a", "")
			s.service.Desired = 2
			healthy := s.world.nodes[0]
			disable(&s.world.nodes[0])
			assert.Equal(t, "+n2 +n3", s.converge(t))

			s.world.nodes[0] = healthy
			assert.ElementsMatch(t, []string{"+n1", "-n2", "+n1", "-n3"}, strings.Fields(s.converge(t)))
			assert.Empty(t, s.converge(t))
		})
	}
}

func TestRebalance_FailedReplacement(t *testing.T) {
	s := zonalScene("ab", "ab", "11")
	started, _ := s.advance(t)
	require.Len(t, started, 1)
	s.world.machines[started[0].ID] = machineIn(machinesapi.Failed, machinesapi.ReasonImage)
	_, ended := s.advance(t)
	require.Len(t, ended, 1)
	assert.Equal(t, started[0].ID, ended[0].ID, "the old task stays")
	s.world.machines[started[0].ID].State = machinesapi.Terminated
	assert.Empty(t, s.converge(t), "no attempt during the pause")
	assert.Equal(t, "+n2 -n1", s.converge(t))
}

func TestSetRebalancing(t *testing.T) {
	enabled := new(api.AvailabilityZoneRebalancingEnabled)
	for _, c := range []struct {
		svc       service
		requested *string
		want      string
	}{
		{service{MaxPercent: 200}, nil, "ENABLED"},
		{service{MaxPercent: 100}, nil, "DISABLED"},
		{service{MaxPercent: 200, Rebalancing: "DISABLED"}, nil, "DISABLED"},
		{service{MaxPercent: 200, Rebalancing: "DISABLED"}, enabled, "ENABLED"},
		{service{MaxPercent: 100}, enabled, "ENABLED"},
		{service{MaxPercent: 100, Daemon: true}, enabled, "ENABLED"},
	} {
		require.NoError(t, c.svc.configure(&api.UpdateServiceRequest{AvailabilityZoneRebalancing: c.requested}))
		assert.Equal(t, c.want, c.svc.Rebalancing)
	}
}

func TestDrain_ReportFollowsTheReplacement(t *testing.T) {
	s := zonalScene("abc", "abc", "123")
	s.world.nodes[0].Draining = true
	report := func() []domainapi.Remaining {
		return remainingTasks(snapshotOf(t, s.records()...), s.world.nodes, "n1", s.world.now)
	}
	require.Len(t, report(), 1)
	assert.Equal(t, domainapi.DrainMoving, report()[0].State)
	assert.Equal(t, "+n2 -n1", s.converge(t))
	assert.Empty(t, report())

	s.world.nodes[0].Draining = false
	assert.Equal(t, "+n1 -n2", s.converge(t))
}

func TestDrain_TasksThatStay(t *testing.T) {
	for want, adjust := range map[string]func(*scene){
		"no service":      func(s *scene) { s.tasks[0].Service = "" },
		"protected until": func(s *scene) { s.tasks[0].Protected = planTime.Add(time.Hour) },
		"no other node":   func(s *scene) { s.world.nodes = s.world.nodes[:1] },
		"RESOURCE:MEMORY": func(s *scene) { s.world.nodes[1].free.Memory = 0 },
		"fail to start":   func(s *scene) { s.service.primary().Failed = repeatedFailures },
		"maximumPercent":  percentages(100, 150),
	} {
		s := zonalScene("ab", "ab", "1")
		adjust(s)
		report := remainingTasks(snapshotOf(t, s.records()...), s.world.nodes, "n1", planTime)
		require.Len(t, report, 1)
		assert.Equal(t, domainapi.DrainStays, report[0].State, want)
		assert.Contains(t, report[0].Detail, want)
	}
}

func TestPlan_AfterARestore(t *testing.T) {
	s := zonalScene("a", "ab", "23")
	for _, one := range s.tasks {
		s.world.machines[one.ID] = machineIn(machinesapi.Failed, machinesapi.ReasonNodeLost)
	}
	started, ended := s.advance(t)
	assert.Len(t, started, 2, "without a pause")
	require.Len(t, ended, 2)
	assert.Equal(t, hostLost, ended[0].StopCode)
}
