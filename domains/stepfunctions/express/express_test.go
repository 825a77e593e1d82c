package express

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi/domaintest"
	"github.com/mulgadc/spinifex/domains/kms/kmstest"
	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
	"github.com/mulgadc/spinifex/domains/sqs/sqstest"
	"github.com/mulgadc/spinifex/domains/stepfunctions/catalog"
	"github.com/mulgadc/spinifex/domains/stepfunctions/reporting"
	"github.com/mulgadc/spinifex/domains/stepfunctions/tasks"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/stepfunctions"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/aws/throttle"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	account    = "000000000001"
	machineARN = "arn:aws:states:" + domaintest.Region + ":" + account + ":stateMachine:orders"
	taskFields = `"Type":"Task","Resource":"arn:aws:lambda:us-east-1:000000000001:function:f","End":true`
	mapFields  = `"Type":"Map","End":true,"ItemProcessor":{"StartAt":"T","States":{"T":{` + taskFields + `}}}`
)

type taskFunc func(context.Context, tasks.Call) tasks.Result

func (f taskFunc) Run(ctx context.Context, call tasks.Call) tasks.Result { return f(ctx, call) }

func oneState(fields string) string { return `{"StartAt":"A","States":{"A":{` + fields + `}}}` }

type fixture struct {
	service *Service
	work    *sqstest.Work
	keys    *kmstest.Fake
	key     string
	call    *aws.Call
	// calls has the input of each task, which echoes it after ten seconds.
	calls chan string
	stop  context.CancelFunc
}

// newFixture creates an encrypted state machine, and runs the loop of the synchronous executions.
func newFixture(t *testing.T, definition string) *fixture {
	host := domaintest.Host(t)
	host.Metrics = nil
	f := &fixture{work: sqstest.NewWork(), keys: kmstest.New(), calls: make(chan string, 100)}
	f.call = &aws.Call{Account: account, Region: host.Region, Principal: aws.IAMARN(account, "user/caller")}
	f.key = f.keys.CreateKey(account)
	machines := catalog.New(host, f.keys)
	domaintest.Run(t, machines.Records().Run)
	outageEnd := time.Now().Add(6 * time.Second)
	echo := func(ctx context.Context, call tasks.Call) tasks.Result {
		if call.Parameters == `"panic"` {
			panic("test")
		}
		if call.Parameters == `"outage"` && time.Now().Before(outageEnd) {
			return tasks.Result{Failure: &tasks.Failure{Name: "Unavailable"}, NotStarted: true}
		}
		f.calls <- call.Parameters
		_ = retry.Sleep(ctx, 10*time.Second)
		return tasks.Result{Output: call.Parameters}
	}
	deps := Deps{Catalog: machines, Tasks: taskFunc(echo), Reporter: reporting.New(host, nil), Work: f.work}
	f.service = New(host, deps)

	revision := &catalog.Revision{MachineARN: machineARN, RoleARN: aws.IAMARN(account, "role/workflow")}
	revision.Account, revision.ID = account, resource.NewUUID()
	revision.Encryption = &catalog.Encryption{KeyARN: f.key, ReuseSeconds: 60, Resource: machineARN}
	require.NoError(t, machines.SetText(t.Context(), catalog.AsCaller(f.call), revision, definition))
	machine := &catalog.Machine{Name: "orders", ARN: machineARN, Express: true, Revision: revision.ID}
	machine.Account, machine.ID = account, resource.NameID(machine.Name)
	require.NoError(t, machines.Change(t.Context(), account, func(tx *records.Tx, _ *records.Snapshot) error {
		tx.Put(revision)
		tx.Put(machine)
		return nil
	}))

	daemon, stop := context.WithCancel(t.Context())
	f.stop = stop
	stopped := make(chan error)
	go func() { stopped <- f.service.runSynchronous(daemon) }()
	t.Cleanup(func() {
		<-stopped
		assert.Empty(t, f.service.capacity.held)
		running, _ := f.service.capacity.extraTasks.Counts()
		assert.Zero(t, running)
	})
	return f
}

func syncInput(input string) *api.StartSyncExecutionInput {
	return &api.StartSyncExecutionInput{StateMachineArn: new(machineARN), Input: &input}
}

// run returns the status, the output or error, and the duration of a synchronous execution.
func (f *fixture) run(t *testing.T, input string) string {
	out, err := f.service.StartSyncExecution(t.Context(), f.call, syncInput(input))
	require.NoError(t, err)
	took := out.StopDate.Sub(*out.StartDate).Round(time.Second)
	return fmt.Sprintf("%s %s%s %s", *out.Status, resource.Value(out.Output), resource.Value(out.Error), took)
}

func (f *fixture) start(t *testing.T, input string) error {
	to, err := f.service.deps.Catalog.Resolve(t.Context(), account, machineARN)
	require.NoError(t, err)
	_, err = f.service.Start(t.Context(), f.call, to, &api.StartExecutionInput{Input: &input})
	return err
}

func TestStartSyncExecution_Outcomes(t *testing.T) {
	const retried = `,"TimeoutSeconds":2,"Retry":[{"ErrorEquals":["States.Timeout"],"MaxAttempts":1}]`
	for name, c := range map[string]struct{ fields, input, want string }{
		"concurrent tasks": {mapFields, `[1,2,3]`, "SUCCEEDED [1,2,3] 10s"},
		"wait":             {`"Type":"Wait","Seconds":299,"End":true`, `1`, "SUCCEEDED 1 4m59s"},
		"too long":         {`"Type":"Wait","Seconds":301,"End":true`, `1`, "TIMED_OUT  5m0s"},
		"task timeout":     {taskFields + retried, `1`, "FAILED States.Timeout 5s"},
		"outage":           {taskFields, `"outage"`, `SUCCEEDED "outage" 17s`},
		"panic":            {mapFields, `[1,"panic"]`, "FAILED States.Runtime 0s"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				assert.Equal(t, c.want, newFixture(t, oneState(c.fields)).run(t, c.input))
			})
		})
	}
}

func TestStartSyncExecution_EndlessLoop(t *testing.T) {
	f := newFixture(t, `{"StartAt":"A","TimeoutSeconds":1,"States":{"Z":{"Type":"Succeed"},
		"A":{"Type":"Choice","Choices":[{"Variable":"$","BooleanEquals":true,"Next":"A"}],"Default":"Z"}}}`)
	assert.Contains(t, f.run(t, "true"), "TIMED_OUT")
	assert.Contains(t, f.run(t, "false"), "SUCCEEDED")
}

func TestStartSyncExecution_Capacity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const copies = `,"ItemsPath":"$.items","ItemSelector":{"v.$":"$.text"},"ResultPath":null`
		f := newFixture(t, oneState(mapFields+copies))
		f.service.capacity = NewCapacity(1 << 20)
		f.service.capacity.extraTasks = throttle.NewQueue(throttle.QueueOptions{})
		assert.Regexp(t, "^SUCCEEDED .* 30s$", f.run(t, `{"items":[1,2,3],"text":""}`), "one task at a time")
		large := `{"items":[` + strings.Repeat("0,", 39) + `0],"text":"` + strings.Repeat("x", 20_000) + `"}`
		assert.Equal(t, "FAILED States.DataLimitExceeded 0s", f.run(t, large))
	})
}

func TestStartSyncExecution_OutlivesItsClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, oneState(mapFields+`,"MaxConcurrency":1`))
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err := f.service.StartSyncExecution(ctx, f.call, syncInput(`[1,2]`))
		require.ErrorIs(t, err, context.DeadlineExceeded)
		assert.Equal(t, "12", <-f.calls+<-f.calls)
	})
}

func TestStartSyncExecution_DaemonStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, oneState(taskFields))
		time.AfterFunc(time.Second, f.stop)
		assert.Equal(t, "FAILED States.Runtime 4s", f.run(t, "1"))
	})
}

func TestStartSyncExecution_DataNeedsTheKey(t *testing.T) {
	f := newFixture(t, oneState(`"Type":"Succeed"`))
	f.keys.Deny(f.call.Principal)
	in := syncInput("1")
	_, err := f.service.StartSyncExecution(t.Context(), f.call, in)
	require.ErrorContains(t, err, api.CodeKmsAccessDeniedException)
	in.IncludedData = new(api.IncludedDataMetadataOnly)
	out, err := f.service.StartSyncExecution(t.Context(), f.call, in)
	require.NoError(t, err)
	assert.Equal(t, "SUCCEEDED", *out.Status)
	assert.Nil(t, out.Output)
}

func TestStart_RunsAgainAfterItsDaemonStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, oneState(taskFields))
		require.ErrorContains(t, f.start(t, "{"), api.CodeInvalidExecutionInput)
		require.NoError(t, f.start(t, "7"))
		for _, life := range []time.Duration{5 * time.Second, 15 * time.Second} {
			require.Len(t, f.work.Pending(queueName), 1)
			daemon, stop := context.WithTimeout(t.Context(), life)
			assert.ErrorIs(t, f.service.runQueued(daemon), context.DeadlineExceeded)
			stop()
			assert.Equal(t, "7", <-f.calls)
		}
		assert.Empty(t, f.work.Pending(queueName))
		f.work.Fail(&sqsapi.FullError{})
		assert.ErrorContains(t, f.start(t, "7"), "ThrottlingException")
	})
}

func TestQuiesce_LeavesExecutionsInTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, oneState(taskFields))
		require.NoError(t, f.start(t, "1"))
		time.AfterFunc(time.Second, func() {
			f.service.Quiesce(t.Context())
			assert.Empty(t, f.service.capacity.held)
		})
		daemon, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		require.ErrorIs(t, f.service.runQueued(daemon), context.DeadlineExceeded)
		assert.Len(t, f.calls, 1)
		assert.Len(t, f.work.Pending(queueName), 1)
	})
}

func TestStart_WaitsForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, oneState(taskFields))
		f.service.capacity = NewCapacity(5 * executionOverhead)
		require.NoError(t, f.start(t, "1"))
		require.NoError(t, f.start(t, "2"))
		domaintest.Run(t, f.service.runQueued)
		<-f.calls
		began := time.Now()
		<-f.calls
		assert.GreaterOrEqual(t, time.Since(began), 10*time.Second)
	})
}

func TestStart_KeepsItsRevision(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, oneState(taskFields))
		require.NoError(t, f.start(t, "1"))
		err := f.service.deps.Catalog.Change(t.Context(), account, func(tx *records.Tx, snap *records.Snapshot) error {
			for revision := range records.Each[catalog.Revision](snap) {
				tx.Delete(revision)
			}
			return nil
		})
		require.NoError(t, err)
		body := f.work.Pending(queueName)[0].Body
		assert.NotContains(t, string(body), `"sealed"`)
		assert.Equal(t, sqsapi.Done, f.service.handle(t.Context(), sqsapi.Delivery{Body: body}))
		assert.Len(t, f.calls, 1)
	})
}

func TestStart_KeyDisabledWhileQueued(t *testing.T) {
	f := newFixture(t, oneState(taskFields))
	require.NoError(t, f.start(t, "1"))
	f.keys.Disable(f.key)
	delivery := sqsapi.Delivery{Body: f.work.Pending(queueName)[0].Body, EnqueuedAt: time.Now()}
	assert.Equal(t, sqsapi.Done, f.service.handle(t.Context(), delivery))
	assert.Empty(t, f.calls)
}

func TestCapacity_LeavesRoomForOtherAccounts(t *testing.T) {
	c := NewCapacity(memoryBudget)
	var greedy *Reservation
	for range 1024 {
		var err error
		greedy, err = c.Reserve("greedy", 0)
		require.NoError(t, err)
	}
	_, err := c.Reserve("greedy", 0)
	require.ErrorContains(t, err, "ThrottlingException")
	assert.False(t, greedy.hold(memoryBudget/4+1))
	assert.True(t, greedy.hold(memoryBudget/4))
	for c.processors.TryEnter("greedy") {
	}
	other, err := c.Reserve("other", 1<<20)
	require.NoError(t, err)
	assert.NoError(t, other.Compute(t.Context(), func(context.Context) error { return nil }))
}
