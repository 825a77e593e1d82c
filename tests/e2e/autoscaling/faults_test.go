package autoscaling

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/service/autoscaling"
	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	service "github.com/mulgadc/spinifex/domains/autoscaling"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// leaderOf waits until a node other than except holds the groups' lease.
func leaderOf(t *testing.T, nodes []*cloud.Node, except *cloud.Node) (leader *cloud.Node) {
	t.Helper()
	asked := nodes[slices.IndexFunc(nodes, func(n *cloud.Node) bool { return n != except })]
	machinelab.Await(t, func() (bool, string) {
		leases, fault := asked.TryLeases()
		for _, lease := range leases {
			for _, n := range nodes {
				if lease.Key == service.LeaseKey && lease.Answered && strings.HasPrefix(lease.Holder, n.Name()) {
					leader = n
				}
			}
		}
		return leader != nil && leader != except, fmt.Sprint(leases, fault)
	})
	return leader
}

// armLeader returns a leader that runs with a fault point armed.
func armLeader(t *testing.T, nodes []*cloud.Node, fault string) *cloud.Node {
	armed := nodes[0]
	if leaderOf(t, nodes, nil) == armed {
		armed = nodes[1]
	}
	armed.Stop()
	armed.Start("SPINIFEX_FAULT=" + fault)
	armed.WaitReady()
	armed.PinLease(service.LeaseKey, nodes[2])
	return armed
}

// TestLeaderFails kills or pauses the leader of three nodes around each call that launches or terminates an instance.
func TestLeaderFails(t *testing.T) {
	testkit.RequireFull(t)
	lab := machinelab.Start(t, machinelab.Options{Binary: binary, Nodes: 3, Env: []string{"SPINIFEX_LOCKS_TTL=5s"}})
	u := newUser(t, lab.Nodes[0], importImage(t, lab.Nodes[0]))
	targets := u.targetGroup("web", "instance")
	in := u.request(u.template("web", ec2.RequestLaunchTemplateData{}), 0)
	u.ok(u.CreateAutoScalingGroup(in.SetTargetGroupARNs([]*string{targets})))

	launched := 0
	for _, step := range []string{
		"stop/before-launch", "stop/before-terminate", "exit/after-launch", "exit/after-deregister",
		"stop/after-launch", "exit/after-terminate", "exit/before-launch", "stop/before-deregister",
		"stop/before-register", "exit/after-register",
	} {
		passed := t.Run(strings.Replace(step, "/", "-", 1), func(t *testing.T) {
			u.t = t
			how, point, _ := strings.Cut(step, "/")
			failAt(u, lab.Nodes, how, point, targets)
			launched++
			instances := u.instances()
			require.Len(t, instances, launched, "each round launches exactly one instance")
			for _, i := range instances {
				require.Equal(t, "terminated", *i.State.Name)
			}
		})
		require.True(t, passed)
	}
	u.t = t
	assert.Len(t, u.activities(), 2*launched)
	u.forceDelete()
}

// failAt grows the group to one instance and shrinks it again, while its leader exits or stops at a point.
func failAt(u *user, nodes []*cloud.Node, how, point string, targets *string) {
	t := u.t
	stopped := filepath.Join(t.TempDir(), "stopped")
	fault := "autoscaling." + point + "=" + how
	if how == "stop" {
		fault += ":" + stopped
	}
	victim := armLeader(t, nodes, fault)
	u.use(nodes[slices.IndexFunc(nodes, func(n *cloud.Node) bool { return n != victim })])
	failOver := func() {
		machinelab.Await(t, func() (bool, string) {
			_, err := os.Stat(stopped)
			return err == nil || !victim.Process().Running(), "the leader has not reached " + point
		})
		leaderOf(t, nodes, victim)
		machinelab.Await(t, func() (bool, string) { // a paused leader resumes after its successor has launched
			g := u.group()
			return len(g.Instances) >= int(*g.DesiredCapacity), g.String()
		})
		if how == "stop" {
			victim.Thaw()
			return
		}
		victim.Start()
		victim.WaitReady()
	}
	launching := strings.HasSuffix(point, "-launch") || strings.HasSuffix(point, "-register")

	u.resize(1)
	if launching {
		failOver()
	}
	u.awaitTargets(targets, u.await("InService")...)
	u.resize(0)
	if !launching {
		failOver()
	}
	u.await()
	u.awaitTargets(targets)
}

// TestRestartAndAccountDeletion checks that a group continues after a crash, is in backups, and goes with its account.
func TestRestartAndAccountDeletion(t *testing.T) {
	testkit.RequireFull(t)
	node := machinelab.Start(t, machinelab.Options{Binary: binary, Env: []string{"SPINIFEX_LOCKS_TTL=5s"}}).Nodes[0]
	image := importImage(t, node)
	key := node.CreateAccount("shop")
	u := newUser(t, node.As(t, key), image)
	in := u.request(u.template("web", ec2.RequestLaunchTemplateData{}), 0)
	in.LifecycleHookSpecificationList = []*autoscaling.LifecycleHookSpecification{
		{LifecycleHookName: new("never"), LifecycleTransition: new("autoscaling:EC2_INSTANCE_TERMINATING")},
	}
	u.ok(u.CreateAutoScalingGroup(in))

	restored := cloud.Start(t, cloud.Options{Binary: binary, Dir: node.UnpackBackup(t)})
	copied := &user{t: t}
	copied.use(restored.As(t, key))
	assert.Equal(t, u.group().AutoScalingGroupARN, copied.group().AutoScalingGroupARN)
	restored.Kill()

	u.resize(1)
	id := u.await("InService")[0]
	node.Kill()
	node.Start()
	node.WaitReady()
	u.use(node.As(t, key))
	u.resize(2)
	assert.Equal(t, id, u.await("InService", "InService")[0])

	result := node.Spinifex("account", "delete", u.node.Account, "--yes", "--wait=false")
	require.Zero(t, result.Status, result.Stderr)
	machinelab.Await(t, func() (bool, string) {
		listed := node.Spinifex("account", "ls").Stdout
		return strings.Contains(listed, "deleted"), listed
	})
	machinelab.NoGarbage(t, node)
}
