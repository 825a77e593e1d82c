package executions

import (
	"context"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/stepfunctions/tasks"
	api "github.com/mulgadc/spinifex/foundation/aws/api/stepfunctions"
	"github.com/mulgadc/spinifex/foundation/cloudtime"
	"github.com/mulgadc/spinifex/foundation/state/tablestore"
)

func failAt(n int64) func(int64) error {
	return func(commit int64) error {
		if commit == n {
			return tablestore.ErrUnknownOutcome
		}
		return nil
	}
}

func TestCall_OutlastsOwnership(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.run = taking(10 * time.Minute)
		arn := c.launch(taskState(functionARN, ""))
		c.owner.Load().end()
		pass(3 * claimTime)
		c.elect(c.daemons[1])
		pass(10 * time.Minute)
		c.expect(arn, "SUCCEEDED")
		assert.EqualValues(t, 1, c.called.Load())
	})
}

func TestCall_CallerDies(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.run = taking(time.Minute)
		arn := c.launch(taskState(functionARN, ""))
		c.restart(0)
		pass(claimTime + time.Second)
		assert.Equal(t, "Lambda.ServiceException", *c.describe(arn).Error)
		assert.EqualValues(t, 1, c.called.Load())
	})
}

func TestCall_IdempotentIsRepeated(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.run = taking(time.Minute)
		c.idempotent = true
		arn := c.launch(taskState(functionARN, ""))
		c.restart(0)
		pass(2 * time.Minute)
		c.expect(arn, "SUCCEEDED")
		assert.Equal(t, 1, strings.Count(c.history(arn), "LambdaFunctionStarted"))
	})
}

func TestCall_ClaimWithUnknownOutcome(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.afterCommit = failAt(2)
		c.expect(c.launch(taskState(functionARN, "")), "SUCCEEDED")
		assert.EqualValues(t, 1, c.called.Load())
	})
}

func TestCall_PausedOwnerDoesNotStartLate(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.afterCommit = func(commit int64) error {
			if commit == 2 {
				pass(time.Minute)
			}
			return nil
		}
		arn := c.launch(taskState(functionARN, ""))
		c.owner.Store(nil) // the old owner does not notice
		c.elect(c.daemons[1])
		pass(2 * time.Minute)
		c.expect(arn, "FAILED")
		assert.Zero(t, c.called.Load())
	})
}

func TestQuiesce_FinishesCallsAndStartsNone(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.run = taking(5 * time.Second)
		running := c.launch(taskState(functionARN, ""))
		require.NoError(t, c.daemons[0].Quiesce(t.Context()))
		c.expect(running, "SUCCEEDED")
		queued := c.launch(taskState(functionARN, ""))
		c.restart(0)
		pass(6 * time.Second)
		c.expect(queued, "SUCCEEDED")
	})
}

func TestJob_PolledOrCancelled(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.run = taking(2 * time.Second)
		state := taskState(syncARN, `"Parameters":{},`)
		kept := c.launch(state)
		submitted := c.launch(state)
		c.must(&api.StopExecutionInput{ExecutionArn: c.launch(state)}) // during its call
		pass(time.Minute)
		c.must(&api.StopExecutionInput{ExecutionArn: submitted})
		c.jobDone.Store(true)
		pass(time.Hour)
		assert.Equal(t, `"job"`, *c.describe(kept).Output)
		assert.EqualValues(t, 2, c.cancelled.Load())
	})
}

func TestLanes_BusyAccountLeavesWorkers(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.run = taking(4 * time.Second)
		machine := c.define(account, "m", taskState(functionARN, ""))
		for range 600 {
			c.start(machine)
		}
		other := c.define(otherAccount, "m", taskState(functionARN, ""))
		synctest.Wait()
		_, err := c.callAs(otherAccount, &api.StartExecutionInput{StateMachineArn: other})
		require.NoError(t, err)
		synctest.Wait()
		assert.EqualValues(t, 512+1, c.called.Load())
		pass(5 * time.Second)
		assert.EqualValues(t, 601, c.called.Load())
	})
}

func TestWaiting_HoldsNothing(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		machine := c.define(account, "m", taskState(activityARN, ""))
		arn := c.start(machine)
		synctest.Wait()
		before := runtime.NumGoroutine()
		for range 300 {
			c.start(machine)
		}
		pass(time.Minute)
		synctest.Wait()
		assert.Less(t, runtime.NumGoroutine(), before+10)
		assert.Empty(t, c.daemons[0].locks.byName)
		c.jump(maxOpenTime)
		c.expect(arn, "TIMED_OUT")
		c.expectCleanRemoval()
	})
}

func TestEndlessLoop_Fails(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		arn := c.launch(`"A":{"Type":"Choice","Default":"B","Choices":[{"Variable":"$","IsNull":false,"Next":"A"}]},
			"B":{"Type":"Succeed"}`)
		assert.Equal(t, reasonHistoryFull, *c.describe(arn).RedriveStatusReason)
		c.expectCleanRemoval()
	})
}

func TestCorruptRows_AffectOneExecution(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		damage := func(prefix func(ref) string) *string {
			arn := c.launch(waitState)
			nameKey := key(kindName, account, "m", *c.describe(arn).Name)
			require.NoError(t, update(t.Context(), c.db, func(r *rows, _ tablestore.Tx) error {
				for k := range r.scan(below(prefix(ref(r.get(nameKey))))) {
					r.set(k, []byte{payloadPlain, '?'})
				}
				return nil
			}))
			return arn
		}
		badFrames := damage(func(id ref) string { return id.dataKey(sectionFrame) })
		damage(ref.key)
		healthy := c.launch(waitState)
		pass(5 * time.Minute)
		c.expect(badFrames, "FAILED")
		c.expect(healthy, "SUCCEEDED")
		problems, err := c.daemons[1].Domain().Health[0].Find(t.Context())
		require.NoError(t, err)
		assert.Len(t, problems, 1)
		c.expectCleanRemoval()
	})
}

func TestFullDisk_DelaysExecutions(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.run = taking(10 * time.Second)
		calling := c.launch(taskState(functionARN, ""))
		waiting := c.launch(waitState)
		stopped := c.launch(waitState)
		machine := c.describe(waiting).StateMachineArn
		c.diskFull.Store(true)
		c.rejects("InsufficientCapacity", &api.StartExecutionInput{StateMachineArn: machine})
		c.must(&api.StopExecutionInput{ExecutionArn: stopped})
		pass(5 * time.Minute)
		c.expect(waiting, "RUNNING")
		c.diskFull.Store(false)
		pass(time.Minute)
		c.expect(waiting, "SUCCEEDED")
		c.expect(calling, "SUCCEEDED")
		assert.EqualValues(t, 1, c.called.Load())
	})
}

func TestRestoredCloud_Pause(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		waiting := c.launch(waitState)
		callback := c.launch(taskState(callbackARN, `"TimeoutSeconds":60,"Parameters":{"Body.$":"$$.Task.Token"},`))
		pause := cloudtime.Pause{Backup: time.Now(), Restored: time.Now()}
		c.host.Clock.SetPause(pause)
		c.restart(0)
		queued := c.launch(taskState(functionARN, ""))
		pass(10 * time.Minute)
		c.expect(waiting, "RUNNING")
		assert.EqualValues(t, 1, c.called.Load())
		pause.Resumed = time.Now()
		c.host.Clock.SetPause(pause)
		pass(50 * time.Second)
		c.expect(waiting, "SUCCEEDED")
		c.expect(queued, "SUCCEEDED")
		c.expect(callback, "RUNNING")
		pass(11 * time.Second)
		c.expect(callback, "FAILED")
	})
}

func TestJSONata_RequestsDoNotWait(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		const fields = `"QueryLanguage":"JSONata","Arguments":"{% 1+1 %}","Output":"{% 2+2 %}",`
		before := time.Now()
		arn := c.start(c.define(account, "m", taskState(activityARN, fields)))
		assert.Zero(t, time.Since(before))
		task := c.must(&api.GetActivityTaskInput{ActivityArn: new(activityARN)}).(*api.GetActivityTaskOutput)
		before = time.Now()
		c.must(&api.SendTaskSuccessInput{TaskToken: task.TaskToken, Output: new("1")})
		assert.Zero(t, time.Since(before))
		pass(2 * time.Second)
		assert.Equal(t, `"evaluated"`, *c.describe(arn).Output)
	})
}

func TestPanic_FailsOneExecution(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		arn := c.launch(`"A":{"Type":"Succeed","QueryLanguage":"JSONata","Output":"{% $string('panic') %}"}`)
		assert.Equal(t, "ExecutionStarted ExecutionFailed", c.history(arn))
		c.expect(c.launch(taskState(functionARN, "")), "SUCCEEDED")
	})
}

func TestCall_WaitsForOutage(t *testing.T) {
	for outage, status := range map[time.Duration]string{5 * time.Minute: "SUCCEEDED", time.Hour: "FAILED"} {
		inCluster(t, func(t *testing.T, c *cluster) {
			end := time.Now().Add(outage)
			c.run = func(context.Context, tasks.Call) tasks.Result {
				if time.Now().Before(end) {
					return tasks.Result{Failure: &tasks.Failure{Name: "Unavailable"}, NotStarted: true}
				}
				return tasks.Result{Output: `"done"`}
			}
			arn := c.launch(taskState(functionARN, ""))
			pass(time.Minute + time.Second/2)
			c.restart(0)
			pass(6 * time.Minute)
			c.expect(arn, status)
			assert.Equal(t, 1, strings.Count(c.history(arn), "LambdaFunctionStarted"))
			assert.Less(t, c.called.Load(), int64(40))
		})
	}
}

func TestQuiesce_KeepsCallThatHasNotStarted(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.run = func(ctx context.Context, _ tasks.Call) tasks.Result {
			if c.called.Load() > 1 {
				return tasks.Result{Output: `"done"`}
			}
			<-ctx.Done()
			return tasks.Result{Failure: &tasks.Failure{Name: "Interrupted"}, NotStarted: true}
		}
		arn := c.launch(taskState(functionARN, ""))
		require.NoError(t, c.daemons[0].Quiesce(t.Context()))
		c.restart(0)
		pass(time.Minute)
		c.expect(arn, "SUCCEEDED")
	})
}
