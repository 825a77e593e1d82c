package ecs

import (
	"fmt"
	"path"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
)

const (
	withRollback = `"deploymentConfiguration":{"deploymentCircuitBreaker":{"enable":true,"rollback":true}}`
	withBalancer = `"loadBalancers":[{"targetGroupArn":"group","containerName":"app","containerPort":80}]`
)

func TestRollingUpdateKeepsItsBounds(t *testing.T) {
	for name, c := range map[string]struct{ nodes, desired, min, max, fewest, most int }{
		"defaults":        {2, 5, 100, 200, 5, 10},
		"one at a time":   {2, 3, 100, 150, 3, 4},
		"little room":     {2, 10, 50, 110, 5, 11},
		"in place":        {2, 5, 50, 100, 3, 5},
		"never two":       {2, 1, 0, 100, 0, 1},
		"on a full cloud": {1, 8, 50, 200, 4, 8},
	} {
		t.Run(name, func(t *testing.T) {
			onRig(t, c.nodes, func(t *testing.T, r *rig) {
				r.serve(c.desired, fmt.Sprintf(`"deploymentConfiguration":{"minimumHealthyPercent":%d,"maximumPercent":%d}`, c.min, c.max))
				old := r.tasks("RUNNING")
				r.agents.resetExtremes()
				r.update(`"taskDefinition":"better"`)
				r.awaitSteady(c.desired)
				assert.EqualValues(t, c.fewest, r.agents.fewest.Load())
				assert.EqualValues(t, c.most, r.agents.most.Load())
				assert.Equal(t, old, r.tasks("STOPPED"), "only the old tasks stop")
			})
		})
	}
}

func TestCircuitBreakerRollsBack(t *testing.T) {
	onRig(t, 2, func(t *testing.T, r *rig) {
		r.serve(2, withRollback)
		old := r.tasks("RUNNING")
		for _, broken := range []string{"missing", "crashing", "sick"} {
			r.update(`"taskDefinition":"` + broken + `"`)
			r.awaitSteady(2)
			assert.Contains(t, r.service("taskDefinition"), "/good:1", broken)
			assert.Equal(t, old, r.tasks("RUNNING"), broken)
		}
		list := r.do("ListServiceDeployments", `"service":"web"`)
		assert.Equal(t, "[ROLLBACK_SUCCESSFUL ROLLBACK_SUCCESSFUL ROLLBACK_SUCCESSFUL SUCCESSFUL]", list.get("serviceDeployments[].status"))
		last := r.do("DescribeServiceDeployments", `"serviceDeploymentArns":[%q]`, list.get("serviceDeployments[0].serviceDeploymentArn"))
		assert.Equal(t, "[TRIGGERED 3]", last.get("serviceDeployments[0].deploymentCircuitBreaker.[status, threshold]"))
		revision := r.do("DescribeServiceRevisions", `"serviceRevisionArns":[%q]`, last.get("serviceDeployments[0].rollback.serviceRevisionArn"))
		assert.Contains(t, revision.get("serviceRevisions[0].taskDefinition"), "/good:1")
	})
}

func TestFailingDeploymentBacksOffAndKeepsTheOldOneWhole(t *testing.T) {
	onRig(t, 1, func(t *testing.T, r *rig) {
		r.serve(1)
		old := r.tasks("RUNNING")[0]
		r.update(`"taskDefinition":"missing"`)
		r.do("StopTask", `"task":%q`, old)
		r.pass(time.Minute)
		assert.Equal(t, "[[IN_PROGRESS 0 6] [COMPLETED 1 0]]", r.service("deployments[].[rolloutState, runningCount, failedTasks]"))
		assert.Contains(t, r.service("events[].message"), "is unable to consistently start tasks")
		r.do("StopServiceDeployment", `"serviceDeploymentArn":%q`,
			r.do("ListServiceDeployments", `"service":"web"`).get("serviceDeployments[0].serviceDeploymentArn"))
		r.awaitSteady(1)
	})
}

func TestTargetsDrainBeforeTasksStop(t *testing.T) {
	onRig(t, 1, func(t *testing.T, r *rig) {
		r.serve(1, withBalancer, withRollback, `"healthCheckGracePeriodSeconds":15`)
		old := r.task(r.tasks("RUNNING")[0])
		r.group.verdict.Store(elbv2api.Unhealthy)
		r.update(`"taskDefinition":"better"`)
		r.pass(14 * time.Second)
		assert.Empty(t, r.tasks("STOPPED"), "within the grace period")
		r.awaitSteady(1)
		assert.Equal(t, "Task failed ELB health checks in (target-group group)", r.task(r.tasks("STOPPED")[0])("stoppedReason"))
		assert.Equal(t, "RUNNING", old("lastStatus"))

		r.group.verdict.Store(elbv2api.Unused)
		r.update(`"taskDefinition":"better"`)
		r.awaitSteady(1)
		assert.Equal(t, "RUNNING", old("lastStatus"), "tasks that get no traffic replace nothing")

		r.group.verdict.Store(elbv2api.Healthy)
		r.update(`"taskDefinition":"better"`)
		r.await("DEACTIVATING", old, "lastStatus")
		r.pass(drainDelay - 2*time.Second)
		assert.Equal(t, "[2] 2", r.held(""))
		r.awaitSteady(1)
		group, _ := r.group.TargetGroup(t.Context(), tenant, "group")
		assert.Len(t, group.Targets, 1)
	})
}

func TestStart_DrainingTasksDoNotBlockAReplacement(t *testing.T) {
	for _, maximum := range []int{100, 150, 200} {
		onRig(t, 2, func(t *testing.T, r *rig) {
			r.serve(5, withBalancer,
				fmt.Sprintf(`"deploymentConfiguration":{"minimumHealthyPercent":0,"maximumPercent":%d}`, maximum))
			r.update(`"desiredCount":1`)
			r.pass(time.Second)
			r.do("StopTask", `"task":%q`, r.tasks("RUNNING")[0])
			r.pass(drainDelay / 4)
			assert.Len(t, r.tasks("RUNNING"), 1, "at %d %%", maximum)
			r.awaitSteady(1)
		})
	}
}

func TestStart_SingleTaskNeverOverlaps(t *testing.T) {
	onRig(t, 2, func(t *testing.T, r *rig) {
		r.serve(1, withBalancer, `"deploymentConfiguration":{"minimumHealthyPercent":0,"maximumPercent":100}`)
		r.do("StopTask", `"task":%q`, r.tasks("RUNNING")[0])
		r.pass(drainDelay / 4)
		assert.Empty(t, r.tasks("RUNNING"))
		assert.Contains(t, r.service("events[].message"), "is waiting for tasks to stop")
		r.awaitSteady(1)
	})
}

func TestTasksAreReplacedBeforeTheyStop(t *testing.T) {
	onRig(t, 2, func(t *testing.T, r *rig) {
		r.serve(2)
		r.agents.resetExtremes()
		sick := r.tasks("RUNNING")[0]
		r.agents.images.Store(path.Base(sick), "sick")
		r.await("[STOPPED Task failed container health checks]", r.task(sick), "[lastStatus, stoppedReason]")
		r.do("UpdateContainerInstancesState", `"status":"DRAINING","containerInstances":[%q]`, idOf(tenant, "default", "n1"))
		r.await("[0 2] 2", r.held, "")
		assert.EqualValues(t, 2, r.agents.fewest.Load())
	})
}

func TestScaleInSparesProtectedTasks(t *testing.T) {
	onRig(t, 2, func(t *testing.T, r *rig) {
		r.serve(4)
		r.update(`"desiredCount":2`)
		r.await("[1 1] 2", r.held, "")
		kept := r.tasks("RUNNING")[:1]
		r.do("UpdateTaskProtection", `"protectionEnabled":true,"expiresInMinutes":1,"tasks":%q`, kept)
		require.NoError(t, r.daemons[1].Scale(t.Context(), tenant, "default", "web", 0, "a test"))
		r.pass(55 * time.Second)
		assert.Equal(t, kept, r.tasks("RUNNING"))
		assert.Equal(t, "[true]", r.do("GetTaskProtection", `"tasks":%q`, kept).get("protectedTasks[].protectionEnabled"))
		r.await("[0 0] 0", r.held, "")
	})
}

func TestDaemonFollowsItsNodes(t *testing.T) {
	onRig(t, 3, func(t *testing.T, r *rig) {
		r.do("CreateService", `"serviceName":"web","taskDefinition":"good","schedulingStrategy":"DAEMON",NETWORK,
			"placementConstraints":[{"type":"memberOf","expression":"attribute:spare !exists"}]`)
		r.awaitSteady(3)
		r.update(`"taskDefinition":"better"`)
		r.awaitSteady(3)
		assert.EqualValues(t, 3, r.agents.most.Load())
		spare := fmt.Sprintf(`"attributes":[{"name":"spare","targetId":%q}]`, idOf(tenant, "default", "n2"))
		r.do("PutAttributes", "%s", spare)
		r.await("[1 0 1] 2", r.held, "")
		r.do("DeleteAttributes", "%s", spare)
		r.await("[1 1 1] 3", r.held, "")
	})
}

func TestServiceLargerThanOneBatch(t *testing.T) {
	onRig(t, 1, func(t *testing.T, r *rig) {
		r.do("RegisterTaskDefinition", `"family":"tiny","networkMode":"none","containerDefinitions":[{"name":"a","image":"good","memory":40}]`)
		r.do("CreateService", `"serviceName":"web","taskDefinition":"tiny","desiredCount":5000`)
		r.await("102", r.service, "runningCount")
		assert.Contains(t, r.service("events[:2].message"), "has insufficient memory available")
		r.do("DeleteService", `"service":"web","force":true`)
		r.await("INACTIVE", r.service, "status")
		assert.Equal(t, "[0] 0", r.held(""))
	})
}
