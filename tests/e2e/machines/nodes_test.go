package machines

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

// systemStatus waits for the status check of a running instance's host.
func (s *site) systemStatus(id, want string) {
	s.t.Helper()
	machinelab.Await(s.t, func() (bool, string) {
		out, err := s.ec2().DescribeInstanceStatus(&ec2.DescribeInstanceStatusInput{InstanceIds: []*string{&id}})
		return len(out.InstanceStatuses) == 1 && *out.InstanceStatuses[0].SystemStatus.Status == want, fmt.Sprint(out, err)
	})
}

// victim returns the number of the node that runs a machine, and has the clients use another.
func (s *site) victim(name string) int {
	on := s.machine(name, api.Running).Node
	i := slices.IndexFunc(s.Nodes, func(n *cloud.Node) bool { return n.Name() == on })
	s.node = s.Nodes[(i+1)%3]
	return i
}

func (s *site) moved(name, from string) {
	s.t.Helper()
	s.machineThat(name, func(m api.Machine) bool { return m.Node != from && m.State == api.Running })
}

func threeNodes(t *testing.T) {
	s := start(t, machinelab.Options{Nodes: 3, Env: []string{"SPINIFEX_MACHINES_HEARTBEAT=5s"}})
	var ids []string
	for _, letter := range []string{"a", "b", "c"} {
		s.zone = *s.node.Session().Config.Region + letter
		ids = append(ids, s.launch(1)...)
	}
	on := map[string]string{}
	for id, m := range machinelab.Machines(t, s.node) {
		on[m.Node] = id
	}
	require.Len(t, on, 3, "each node is a zone")
	mobile := s.writer("mobile")
	mobile.Placement.Relocate, mobile.Restart = true, api.RestartAlways
	s.apply(mobile)
	s.oracle.hears("mobile")
	s.loseNodes(on)

	t.Log("a drained node gives away what may move; an instance follows with its disk when stopped and started")
	drained := s.Nodes[s.victim("mobile")].Name()
	s.spinifex("node", "drain", drained)
	s.moved("mobile", drained)
	s.oracle.hears("mobile")
	s.untouched(ids...)
	id := on[drained]
	machinelab.Shell(t, s.node, id, "echo kept > /root/data")
	_, err := s.ec2().StopInstances(&ec2.StopInstancesInput{InstanceIds: []*string{&id}})
	require.NoError(t, err)
	s.instance(id, "stopped")
	_, err = s.ec2().StartInstances(&ec2.StartInstancesInput{InstanceIds: []*string{&id}})
	require.NoError(t, err)
	s.moved(id, drained)
	s.oracle.booted(2, id)
	require.Equal(t, "kept\n", machinelab.Shell(t, s.node, id, "cat /root/data"))
	s.finish()
}

// loseNodes takes away the node of the relocatable machine, in each way. Its guests can still reach the oracle.
func (s *site) loseNodes(instanceOn map[string]string) {
	for _, f := range []struct {
		name       string
		begin, end func(i int)
	}{
		{"killed", func(i int) { s.Nodes[i].Kill() }, func(i int) { s.Nodes[i].Start() }},
		{"paused", func(i int) { s.Nodes[i].Freeze() }, func(i int) { s.Nodes[i].Thaw() }},
		{"cut off", func(i int) { s.Hosts[i].Partition(s.Hosts[(i+1)%3], s.Hosts[(i+2)%3]) }, func(i int) { s.Hosts[i].Heal() }},
	} {
		i := s.victim("mobile")
		node := s.Nodes[i].Name()
		id, began := instanceOn[node], time.Now()
		f.begin(i)
		s.systemStatus(id, "impaired")
		impaired := time.Since(began)
		s.moved("mobile", node)
		s.t.Logf("%s %s: impaired after %v, relocated after %v", node, f.name, impaired, time.Since(began))
		s.oracle.hears("mobile", id)
		require.Equal(s.t, node, s.machine(id, api.Running).Node, "an instance stays with its disk")
		f.end(i)
		s.systemStatus(id, "ok")
		s.oracle.hears("mobile", id)
		require.Empty(s.t, s.oracle.doubles())
		machinelab.Await(s.t, func() (bool, string) {
			r := s.node.Spinifex("cluster", "status")
			return r.Status == 0, r.Stdout + r.Stderr
		})
		s.Nodes[i].WaitReady()
	}
}
