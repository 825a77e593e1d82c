package executions

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi/domaintest"
	"github.com/mulgadc/spinifex/domains/stepfunctions/catalog"
	"github.com/mulgadc/spinifex/domains/stepfunctions/tasks"
	api "github.com/mulgadc/spinifex/foundation/aws/api/stepfunctions"
	"github.com/mulgadc/spinifex/foundation/cloudtime"
	"github.com/mulgadc/spinifex/foundation/events/sealeddetail"
	"github.com/mulgadc/spinifex/foundation/state/streamlog"
	"github.com/mulgadc/spinifex/foundation/state/tablestore"
)

func TestStart_ShortExecutionIsOneCommit(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		arn := c.launch(succeedState)
		assert.EqualValues(t, 1, c.commits.Load())
		assert.Equal(t, `{"card":"confidential"}`, *c.describe(arn).Output)
		_, err := c.callAs(otherAccount, &api.DescribeExecutionInput{ExecutionArn: arn})
		assert.ErrorContains(t, err, api.CodeExecutionDoesNotExist)
		assert.Empty(t, c.must(&api.ListMapRunsInput{ExecutionArn: arn}).(*api.ListMapRunsOutput).MapRuns)
	})
}

func TestStart_SameName(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		in := api.StartExecutionInput{StateMachineArn: c.define(account, "m", waitState), Name: new("once")}
		first := c.must(&in)
		pass(time.Second)
		assert.Equal(t, first, c.must(&in))
		changed := in
		changed.Input = new("1")
		c.rejects(api.CodeExecutionAlreadyExists, &changed)
		pass(time.Minute)
		c.jump(retention - time.Hour)
		c.rejects(api.CodeExecutionAlreadyExists, &in)

		c.host.Clock.SetHold(cloudtime.Hold{Gap: retention, Since: time.Now(), Until: time.Now().Add(2 * retention)})
		c.jump(time.Hour)
		c.rejects(api.CodeExecutionAlreadyExists, &in)
		c.host.Clock.SetHold(cloudtime.Hold{})
		pass(time.Minute)
		assert.Empty(t, c.dump())
		c.must(&in)
	})
}

func TestStart_UnknownOutcome(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.afterCommit = func(int64) error { return tablestore.ErrUnknownOutcome }
		c.expect(c.launch(succeedState), "SUCCEEDED")
		assert.EqualValues(t, 1, c.commits.Load())
	})
}

func TestStart_Quotas(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.host.Accounting = domaintest.Accounting{Max: 1}
		c.restart(0)
		in := &api.StartExecutionInput{StateMachineArn: c.define(account, "m", waitState)}
		c.rejects(api.CodeExecutionLimitExceeded, in)
		c.daemons[0].bytes = nil
		c.must(in)
		c.rejects("at most 1 open executions", in)
		stored, err := c.daemons[1].Domain().Stored(t.Context())
		require.NoError(t, err)
		assert.EqualValues(t, 1, stored[0].Count)
		pass(2 * time.Minute)
		c.must(in)
	})
}

func TestListExecutions_PagesAndFilter(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		oldest := c.launch(succeedState)
		c.launch(waitState)
		newest := c.launch(succeedState)
		in := &api.ListExecutionsInput{
			StateMachineArn: c.describe(oldest).StateMachineArn,
			StatusFilter:    new("SUCCEEDED"),
			MaxResults:      new(int32(1)),
		}
		for _, want := range []*string{newest, oldest} {
			page := c.must(in).(*api.ListExecutionsOutput)
			assert.Equal(t, want, page.Executions[0].ExecutionArn)
			in.NextToken = page.NextToken
		}
		assert.Nil(t, in.NextToken)
		in.NextToken = pageToken(key(kindList, otherAccount))
		c.rejects(api.CodeInvalidToken, in)
	})
}

func TestGetExecutionHistory_PagesAcrossRows(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		states := `"A":{"Type":"Pass","Next":"S0"},"S40":{"Type":"Succeed"}`
		for i := range 40 {
			states += fmt.Sprintf(`,"S%d":{"Type":"Pass","Next":"S%d"}`, i, i+1)
		}
		arn := c.launch(states)
		var want []int64
		for id := range int64(2*42 + 2) {
			want = append(want, id+1)
		}
		for _, reverse := range []bool{false, true} {
			for _, size := range []int32{1, 7, maxRowEvents, 1000} {
				in := &api.GetExecutionHistoryInput{ExecutionArn: arn, MaxResults: &size, ReverseOrder: &reverse}
				var ids []int64
				for more := true; more; more = in.NextToken != nil {
					page := c.must(in).(*api.GetExecutionHistoryOutput)
					for _, event := range page.Events {
						ids = append(ids, *event.Id)
					}
					in.NextToken = page.NextToken
				}
				assert.Equal(t, want, ids, "pages of %d", size)
			}
			slices.Reverse(want)
		}
		c.expectCleanRemoval()
	})
}

func TestRedrive_KeepsRevision(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.run = taking(time.Minute)
		arn := c.launch(taskState(functionARN, ""))
		in := &api.RedriveExecutionInput{ExecutionArn: arn, ClientToken: new("token")}
		c.rejects(api.CodeExecutionNotRedrivable, in)
		c.must(&api.StopExecutionInput{ExecutionArn: arn})
		synctest.Wait()
		assert.Zero(t, c.daemons[0].calls.running.Load())
		c.define(account, "m", succeedState)
		c.restart(0)
		first := c.must(in)
		pass(2 * time.Minute)
		assert.Equal(t, first, c.must(in))
		assert.Equal(t, `"done"`, *c.describe(arn).Output)
		assert.Contains(t, c.history(arn), "ExecutionAborted ExecutionRedriven")
		c.expectCleanRemoval()
	})
}

func TestActivity_HeartbeatsAndTokens(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		machine := c.define(account, "m", taskState(activityARN, `"HeartbeatSeconds":10,`))
		get := &api.GetActivityTaskInput{ActivityArn: new(activityARN)}
		began := time.Now()
		assert.Nil(t, c.must(get).(*api.GetActivityTaskOutput).TaskToken)
		assert.Equal(t, 55*time.Second, time.Since(began))
		c.afterCommit = failAt(2) // the commit that hands out the task
		arn := c.start(machine)
		token := c.must(get).(*api.GetActivityTaskOutput).TaskToken
		for range 5 {
			pass(9 * time.Second)
			c.must(&api.SendTaskHeartbeatInput{TaskToken: token})
		}
		parsed, _ := parseToken(*token)
		assert.Equal(t, "activity:work", parsed.resource)
		c.rejects(api.CodeInvalidToken, &api.SendTaskFailureInput{TaskToken: new(parsed.generate())})
		c.rejects(api.CodeInvalidToken, &api.SendTaskSuccessInput{TaskToken: new("x"), Output: new("{")})
		c.rejects(api.CodeInvalidOutput, &api.SendTaskSuccessInput{TaskToken: token, Output: new("{")})
		c.must(&api.SendTaskSuccessInput{TaskToken: token, Output: new("7")})
		c.rejects(api.CodeTaskTimedOut, &api.SendTaskFailureInput{TaskToken: token})
		assert.Equal(t, "7", *c.describe(arn).Output)

		silent := c.start(machine)
		c.must(get)
		pass(11 * time.Second)
		assert.Contains(t, c.history(silent), "ActivityTimedOut")
		c.expect(c.launch(taskState(activityARN+"-missing", "")), "FAILED")
		c.expectCleanRemoval()
	})
}

func TestActivity_WorkerWithoutKey(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.keys.AllowService(catalog.ServicePrincipal)
		c.activityEncryption = &catalog.Encryption{KeyARN: c.keys.CreateKey(account), Resource: activityARN}
		arn := c.launch(taskState(activityARN, ""))
		c.keys.Deny("user")
		c.rejects(api.CodeKmsAccessDeniedException, &api.GetActivityTaskInput{ActivityArn: new(activityARN)})
		c.expect(arn, "RUNNING")
		assert.NotContains(t, c.history(arn), "ActivityStarted")
	})
}

func TestSendTaskSuccess_DuringCall(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.run = func(ctx context.Context, call tasks.Call) tasks.Result {
			var message struct {
				MessageBody  *string
				DelaySeconds int
			}
			assert.NoError(t, json.Unmarshal([]byte(call.Parameters), &message))
			c.must(&api.SendTaskSuccessInput{TaskToken: message.MessageBody, Output: new("7")})
			return taking(time.Duration(message.DelaySeconds)*time.Second)(ctx, call)
		}
		const fields = `"TimeoutSeconds":2,"Parameters":{"MessageBody.$":"$$.Task.Token","DelaySeconds":%d},`
		quick := c.launch(taskState(callbackARN, fmt.Sprintf(fields, 0)))
		assert.Contains(t, c.history(quick), "TaskStarted TaskSubmitted TaskSucceeded")
		slow := c.launch(taskState(callbackARN, fmt.Sprintf(fields, 60)))
		pass(2 * time.Second)
		c.expect(slow, "SUCCEEDED")
	})
}

func TestCustomerKey(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		keyARN := c.keys.CreateKey(account)
		c.encryption = &catalog.Encryption{KeyARN: keyARN, ReuseSeconds: 1}
		finished := c.launch(`"A":{"Type":"Fail","Cause":"confidential"}`)
		waiting := c.launch(waitState)
		stopped := c.launch(taskState(activityARN, ""))
		assert.NotContains(t, fmt.Sprint(c.dump()), "confidential")
		assert.Equal(t, "confidential", *c.describe(finished).Cause)
		assert.Contains(t, c.history(finished), "ExecutionFailed")

		c.keys.Disable(keyARN)
		pass(2 * time.Minute)
		c.rejects(api.CodeKmsInvalidStateException, &api.DescribeExecutionInput{ExecutionArn: finished})
		c.rejects(api.CodeKmsInvalidStateException, &api.GetExecutionHistoryInput{ExecutionArn: finished})
		c.must(&api.GetExecutionHistoryInput{ExecutionArn: finished, IncludeExecutionData: new(false)})
		c.expect(waiting, "FAILED")
		c.must(&api.StopExecutionInput{ExecutionArn: stopped})
		c.expect(stopped, "ABORTED")
		c.expectCleanRemoval()
	})
}

func TestEvents_PublishedInOrderAndWakeJobs(t *testing.T) {
	c := newCluster(t, domaintest.Host(t))
	parent := c.start(c.define(account, "parent", taskState(syncARN, `"Parameters":{},`)))
	polled := func() bool { return strings.Contains(fmt.Sprint(c.dump()), `"polls"`) }
	require.Eventually(t, polled, time.Minute, time.Millisecond)
	id := ref(c.dump()[key(kindName, account, "parent", *c.describe(parent).Name)])
	require.NoError(t, c.daemons[0].change(t.Context(), c.db, id, func(c *change) error {
		c.unschedule(actionPoll, c.names(sectionAttempt)[0]) // only an event can finish the job now
		return nil
	}))
	c.jobDone.Store(true)
	large := strconv.Quote(strings.Repeat("<", 247<<10))
	child := c.define(account, "child", succeedState)
	c.must(&api.StartExecutionInput{StateMachineArn: child, Name: new("job"), Input: &large})

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var seen []string
	for message, err := range c.host.Events.Read(ctx, streamlog.Query{Follow: true}) {
		require.NoError(t, err)
		assert.False(t, strings.Contains(string(message.Value.Detail), large[1:40]), "a payload is not sealed")
		event, err := sealeddetail.Open(c.host.Sealer, message.Value)
		require.NoError(t, err)
		assert.Less(t, len(event.Detail), 256<<10)
		var detail struct{ Name, Status, Input, Output string }
		require.NoError(t, json.Unmarshal(event.Detail, &detail))
		if detail.Name == "job" {
			seen = append(seen, fmt.Sprintf("%s %t %t", detail.Status, detail.Input == large, detail.Output == large))
		} else if detail.Status == "SUCCEEDED" {
			break
		}
	}
	assert.Equal(t, []string{"RUNNING true false", "SUCCEEDED false true"}, seen)
	c.expect(parent, "SUCCEEDED")
}
