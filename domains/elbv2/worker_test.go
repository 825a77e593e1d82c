package elbv2

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

const (
	describeALB    = "DescribeLoadBalancers Names: [alb] => "
	describeHealth = "DescribeTargetHealth TargetGroupArn: $http => "
	oneTarget      = "TargetGroupArn: $http, Targets: [{Id: 10.0.0.100}]"
)

// verdicts makes the appliances of "alb" report those states for their targets, by zone.
func (r *rig) verdicts(states ...string) {
	for n, state := range states {
		r.supervisor(n).update(func(s *fakeSupervisor) { s.verdict = state })
	}
	elapse(time.Second)
}

// serveTarget registers a healthy target with a deregistration delay of 20 seconds.
func (r *rig) serveTarget() {
	r.step(`ModifyTargetGroupAttributes TargetGroupArn: $http, Attributes: [{Key: %s, Value: "20"}]`,
		deregistrationDelay)
	r.step("RegisterTargets " + oneTarget)
	r.verdicts(elbv2api.Healthy, elbv2api.Healthy)
	r.step(describeHealth + "State:healthy")
}

func TestWorker_CreatesAndRemovesAppliances(t *testing.T) {
	withRig(t, func(r *rig) {
		r.runLeader()
		r.step(describeALB + "Code:active}")
		assert.Len(r.t, r.machines(), 3)
		for _, eni := range r.interfaces() {
			assert.Equal(r.t, "node-1", eni.Attachment.Host)
		}

		kept := r.appliancesOf("alb")[0].Machine
		r.step("SetSubnets LoadBalancerArn: $alb, Subnets: [$a, $c]")
		elapse(time.Second)
		r.step(describeALB + "Code:active}")
		assert.Len(r.t, r.machines(), 3)
		assert.Equal(r.t, kept, r.appliancesOf("alb")[0].Machine)

		r.step("DeleteLoadBalancer LoadBalancerArn: $alb")
		elapse(time.Second)
		assert.Len(r.t, r.machines(), 1)
		assert.Len(r.t, r.interfaces(), 1)
	})
}

// Nodes compare a machine's spec with what runs, so it has to stay what earlier releases wrote.
func TestWorker_MachineSpecIsUnchanged(t *testing.T) {
	withRig(t, func(r *rig) {
		r.step("DeleteLoadBalancer LoadBalancerArn: $alb")
		r.runLeader()
		spec := r.machines()[0].Spec
		assert.Equal(r.t, elbv2api.Packages(), spec.Image.Packages)
		spec.Image.Packages = nil
		encoded, err := json.Marshal(spec)
		require.NoError(r.t, err)
		assert.JSONEq(r.t, fmt.Sprintf(`{"name": %q, "owner": "elbv2", "driver": "container", "image": {},
			"resources": {"milli_cpu": 1000, "memory": 536870912}, "helper": true,
			"command": ["/run/spinifex-helper/spinifex", "elbv2-supervisor"],
			"ports": [{"interface": %q, "device": "eth0"}], "scratch_size": 536870912, "stop_timeout": 5000000000,
			"placement": {"strategy": "spread", "group": "elb-%s", "zone": "r-1a"}}`,
			r.appliancesOf("nlb")[0].Machine, r.interfaces()[0].ID, idOf(r.vars["nlb"])), string(encoded))
	})
}

func TestWorker_RunsOnlyOnChanges(t *testing.T) {
	withRig(t, func(r *rig) {
		passes, _ := r.runLeader()
		r.serveTarget()
		passes.Store(0)
		elapse(time.Minute)
		assert.Zero(r.t, passes.Load())

		r.step("CreateVpc CidrBlock: 10.1.0.0/16")
		elapse(time.Second)
		assert.EqualValues(r.t, 1, passes.Load(), "an unrelated change reaches no worker")

		r.step("ModifyListener ListenerArn: $listener, Port: 81")
		elapse(time.Second)
		assert.EqualValues(r.t, 81, r.supervisor(0).snapshot().config.Listeners[0].Port)
	})
}

func TestWorker_NewLeaderChangesNothing(t *testing.T) {
	withRig(t, func(r *rig) {
		_, stop := r.runLeader()
		r.serveTarget()
		stop()
		before, writes, puts := r.view(), r.cloud.Writes(), r.supervisor(0).snapshot().puts

		r.deps.CPUs = 4
		passes, _ := r.runLeader()
		elapse(10 * time.Second)
		require.Positive(r.t, passes.Load())
		assert.Equal(r.t, writes, r.cloud.Writes())
		assert.Equal(r.t, puts, r.supervisor(0).snapshot().puts)
		assert.True(r.t, r.view().Same(before.Snapshot, kindStatus))
		assert.True(r.t, r.view().Same(before.Snapshot, kindHealth))
	})
}

func TestWorker_ReplacesApplianceOnLostNode(t *testing.T) {
	withRig(t, func(r *rig) {
		r.runLeader()
		lost := r.appliancesOf("alb")[0]
		r.cloud.Update(lost.Machine, func(m *machinesapi.Machine) { m.Unreachable = true })
		elapse(failedFor*interval - time.Second)
		r.step(describeALB + "Code:active_impaired,Reason:r-1a: the appliance's node is unreachable")

		elapse(2 * time.Second)
		r.step(describeALB + "Code:active}")
		replacement := r.appliancesOf("alb")[0]
		m, err := r.cloud.Get(r.t.Context(), account, replacement.Machine)
		require.NoError(r.t, err)
		assert.Equal(r.t, "node-2", m.Node)
		assert.Equal(r.t, lost.Own, replacement.Own, "the zone keeps its address")
		assert.Len(r.t, r.machines(), 3)
	})
}

func TestWorker_RestartsUnresponsiveAppliance(t *testing.T) {
	withRig(t, func(r *rig) {
		r.runLeader()
		machine := r.appliancesOf("alb")[1].Machine
		r.supervisor(1).update(func(s *fakeSupervisor) { s.broken = true })
		elapse(time.Second)
		r.step(describeALB + "Code:active_impaired,Reason:r-1b: the appliance is not responding")

		elapse(minAge * interval)
		r.step(describeALB + "Code:active}")
		require.Len(r.t, r.repairs(), 1)
		assert.Equal(r.t, "restart", r.repairs()[0].Action)
		assert.Equal(r.t, machine, r.appliancesOf("alb")[1].Machine)
	})
}

func TestWorker_StuckStartFailsAtDeadline(t *testing.T) {
	withRig(t, func(r *rig) {
		r.cloud.Boot = nil
		r.runLeader()
		elapse(provisionTime - 2*time.Second)
		r.step(describeALB + "Code:provisioning")
		elapse(2 * time.Second)
		r.step(describeALB + "Code:failed,Reason:r-1a: the appliance is not responding")
	})
}

func TestTargets_HealthMergesZones(t *testing.T) {
	withRig(t, func(r *rig) {
		r.runLeader()
		r.step("RegisterTargets " + oneTarget)
		for _, step := range []struct{ a, b, want string }{
			{elbv2api.Healthy, elbv2api.Initial, elbv2api.Initial},
			{elbv2api.Healthy, elbv2api.Unhealthy, elbv2api.Healthy},
			{elbv2api.Unhealthy, elbv2api.Unhealthy, elbv2api.Unhealthy},
			{elbv2api.Healthy, elbv2api.Healthy, elbv2api.Healthy},
			{elbv2api.Initial, elbv2api.Healthy, elbv2api.Healthy}, // as after an appliance's restart
		} {
			r.verdicts(step.a, step.b)
			r.step(describeHealth+"State:%s", step.want)
		}

		r.step("DeleteListener ListenerArn: $listener")
		elapse(time.Second)
		g, err := find[*group](r.view(), new(r.vars["http"]))
		require.NoError(r.t, err)
		assert.Empty(r.t, r.view().recordedHealth(g), "an unused group forgets its targets' health")
	})
}

func TestTargets_DrainForDeregistrationDelay(t *testing.T) {
	withRig(t, func(r *rig) {
		r.runLeader()
		r.serveTarget()
		r.step("DeregisterTargets " + oneTarget)
		elapse(19 * time.Second)
		r.step(describeHealth + "State:draining")
		assert.True(r.t, r.supervisor(0).snapshot().config.Groups[0].Targets[0].Draining)

		elapse(2 * time.Second)
		r.step(describeHealth + `TargetHealthDescriptions:\[\]`)
		assert.Empty(r.t, r.supervisor(0).snapshot().config.Groups[0].Targets)
	})
}

func TestTargets_DrainingWaitsForEveryAppliance(t *testing.T) {
	withRig(t, func(r *rig) {
		r.runLeader()
		r.serveTarget()
		r.supervisor(1).update(func(s *fakeSupervisor) { s.rejecting = true })
		r.step("DeregisterTargets " + oneTarget)
		elapse(25 * time.Second)
		r.step(describeHealth + "State:draining")
		r.step(describeALB + "Code:active_impaired,Reason:r-1b: the last change has not been applied")

		r.supervisor(1).update(func(s *fakeSupervisor) { s.rejecting = false })
		elapse(refusedRetry)
		r.step(describeHealth + `TargetHealthDescriptions:\[\]`)
		r.step(describeALB + "Code:active}")
		assert.Empty(r.t, r.repairs())
	})
}

func TestTargets_RegisteringAgainCancelsDraining(t *testing.T) {
	withRig(t, func(r *rig) {
		r.runLeader()
		r.serveTarget()
		r.step("DeregisterTargets " + oneTarget)
		elapse(10 * time.Second)
		r.step("RegisterTargets " + oneTarget)
		elapse(20 * time.Second)
		r.step(describeHealth + "State:healthy")
	})
}

// A worker outlives its balancer for as long as any account cannot be read.
func TestWorker_StopsLinksOfDeletedBalancer(t *testing.T) {
	withRig(t, func(r *rig) {
		r.step("DeleteLoadBalancer LoadBalancerArn: $alb")
		stopped := false
		w := &balancerWorker{
			leader: &leader{s: r.Service},
			key:    workerKey{account, idOf(r.vars["alb"])},
			links:  map[string]*link{"elb-1": {stop: func() { stopped = true }}},
		}
		_, err := w.reconcile(r.t.Context())
		require.NoError(r.t, err)
		assert.True(r.t, stopped)
	})
}
