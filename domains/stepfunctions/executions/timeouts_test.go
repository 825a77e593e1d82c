package executions

import (
	"context"
	"testing"
	"time"

	"github.com/mulgadc/spinifex/domains/stepfunctions/tasks"
	api "github.com/mulgadc/spinifex/foundation/aws/api/stepfunctions"
	"github.com/mulgadc/spinifex/foundation/cloudtime"
)

func TestRestoredCloud_ExtendsTimeoutAndHeartbeat(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		arn := c.launch(taskState(activityARN, `"TimeoutSeconds":60,"HeartbeatSeconds":20,`))
		task := c.must(&api.GetActivityTaskInput{ActivityArn: new(activityARN)}).(*api.GetActivityTaskOutput)
		heartbeat := &api.SendTaskHeartbeatInput{TaskToken: task.TaskToken}
		pass(15 * time.Second)
		c.must(heartbeat)
		pause := cloudtime.Pause{Backup: time.Now(), Restored: time.Now()}
		c.host.Clock.SetPause(pause)
		pass(10 * time.Minute)
		pause.Resumed = time.Now()
		c.host.Clock.SetPause(pause)
		for range 3 {
			pass(14 * time.Second)
			c.must(heartbeat)
		}
		pass(4 * time.Second)
		c.expect(arn, "FAILED")
	})
}

func TestTimeout_WaitsForUndeliveredResult(t *testing.T) {
	faults := map[string]func(*cluster, time.Duration){
		"full disk": func(c *cluster, d time.Duration) {
			c.diskFull.Store(true)
			pass(d)
			c.diskFull.Store(false)
		},
		"full leader": func(c *cluster, d time.Duration) {
			c.leaderFull.Store(true)
			pass(d)
			c.leaderFull.Store(false)
		},
		"no owner": func(c *cluster, d time.Duration) {
			c.owner.Load().end()
			pass(d)
			c.elect(c.daemons[1])
		},
	}
	for name, fault := range faults {
		// The shorter fault ends just before the timeout.
		for _, duration := range []time.Duration{58900 * time.Millisecond, 5 * time.Minute} {
			t.Run(name+" for "+duration.String(), func(t *testing.T) {
				inCluster(t, func(t *testing.T, c *cluster) {
					c.run = func(ctx context.Context, call tasks.Call) tasks.Result {
						if call.Parameters == "{}" {
							return taking(time.Hour)(ctx, call)
						}
						return taking(10*time.Second)(ctx, call)
					}
					hanging := c.launch(taskState(functionARN, `"TimeoutSeconds":60,"InputPath":null,`))
					punctual := c.launch(taskState(functionARN, `"TimeoutSeconds":60,`))
					fault(c, duration)
					pass(redeliveryTime + renewInterval)
					c.expect(punctual, "SUCCEEDED")
					c.expect(hanging, "FAILED")
				})
			})
		}
	}
}

func TestTimeout_PollsJobFirst(t *testing.T) {
	definition := taskState(syncARN, `"Parameters":{},"TimeoutSeconds":60,`)
	t.Run("the job ended during an outage", func(t *testing.T) {
		inCluster(t, func(t *testing.T, c *cluster) {
			arn := c.launch(definition)
			c.owner.Load().end()
			c.jobsUnavailable.Store(true)
			c.jobDone.Store(true)
			pass(5 * time.Minute)
			c.elect(c.daemons[1])
			pass(40 * time.Second)
			c.jobsUnavailable.Store(false)
			pass(2 * renewInterval)
			c.expect(arn, "SUCCEEDED")
		})
	})
	t.Run("the job is still running", func(t *testing.T) {
		inCluster(t, func(t *testing.T, c *cluster) {
			arn := c.launch(definition)
			pass(61 * time.Second)
			c.expect(arn, "FAILED")
		})
	})
	t.Run("its service stays unavailable", func(t *testing.T) {
		inCluster(t, func(t *testing.T, c *cluster) {
			arn := c.launch(definition)
			c.jobsUnavailable.Store(true)
			pass(125 * time.Second)
			c.expect(arn, "FAILED")
		})
	})
}
