package executions

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/kms/kmstest"
	"github.com/mulgadc/spinifex/domains/stepfunctions/asl"
	"github.com/mulgadc/spinifex/domains/stepfunctions/catalog"
	"github.com/mulgadc/spinifex/domains/stepfunctions/jsonata"
	"github.com/mulgadc/spinifex/domains/stepfunctions/jsonvalue"
	"github.com/mulgadc/spinifex/domains/stepfunctions/reporting"
	"github.com/mulgadc/spinifex/domains/stepfunctions/tasks"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/stepfunctions"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/cloudtime"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/tablestore"
	"github.com/mulgadc/spinifex/foundation/state/tablestore/tablestoretest"
)

const (
	account      = "111122223333"
	otherAccount = "444455556666"
	region       = "us-east-1"
	activityARN  = "arn:aws:states:us-east-1:111122223333:activity:work"
	functionARN  = "arn:aws:lambda:us-east-1:111122223333:function:f"
	callbackARN  = "arn:aws:states:::sqs:sendMessage.waitForTaskToken"
	syncARN      = "arn:aws:states:::states:startExecution.sync"
)

// cluster is two daemons that share one log. It also plays the catalog, the tasks and the reporter.
type cluster struct {
	*catalog.Catalog
	t        *testing.T
	host     domainapi.Host
	keys     *kmstest.Fake
	db       *tablestoretest.DB
	daemons  [2]*daemon
	owner    atomic.Pointer[ownership]
	loops    sync.WaitGroup
	electing sync.Mutex
	machines sync.Map // of *catalog.Resolved, by ARN
	texts    sync.Map // by revision

	jobsUnavailable            atomic.Bool
	leaderFull                 atomic.Bool
	diskFull, jobDone          atomic.Bool
	called, cancelled, commits atomic.Int64
	// The test sets these before it starts an execution.
	run                func(context.Context, tasks.Call) tasks.Result
	idempotent         bool
	encryption         *catalog.Encryption
	activityEncryption *catalog.Encryption
	// afterCommit returns what the committer is told. An error ends its ownership.
	afterCommit func(commit int64) error
}

// daemon is a process, and its view of the store.
type daemon struct {
	*Service
	cluster *cluster
	kill    func()
	dead    func() error
}

// ownership is the DB of one term.
type ownership struct {
	tablestore.DB
	daemon *daemon
	end    func()
	ended  func() error
}

func inCluster(t *testing.T, test func(*testing.T, *cluster)) {
	synctest.Test(t, func(t *testing.T) { test(t, newCluster(t, domainapi.Host{})) })
}

// newCluster uses the events and the sealer of base, which may have neither.
func newCluster(t *testing.T, base domainapi.Host) *cluster {
	c := &cluster{t: t, keys: kmstest.New(), db: tablestoretest.NewDB()}
	c.host = domainapi.Host{
		Region:        region,
		Clock:         cloudtime.New(),
		Events:        base.Events,
		Sealer:        base.Sealer,
		Log:           slog.New(slog.DiscardHandler),
		Bucket:        func(name string) *kvstore.Bucket { return kvstore.Open(nil, name) },
		FormatEnabled: func(formats.Feature) bool { return true },
		Observe:       func(string, error, time.Duration) {},
	}
	c.Catalog = catalog.New(c.host, c.keys)
	c.run = func(context.Context, tasks.Call) tasks.Result { return tasks.Result{Output: `"done"`} }
	c.afterCommit = func(int64) error { return nil }
	t.Cleanup(c.loops.Wait)
	c.restart(1)
	c.restart(0)
	return c
}

// restart kills a daemon, and makes its replacement the owner.
func (c *cluster) restart(index int) {
	if old := c.daemons[index]; old != nil {
		old.kill()
	}
	ctx, kill := context.WithCancel(c.t.Context())
	d := &daemon{cluster: c, kill: kill, dead: ctx.Err}
	d.Service = New(c.host, d, Deps{Catalog: c, Tasks: c, JSONata: c, Reporter: c, DiskFull: c.diskFull.Load})
	c.daemons[index] = d
	c.loops.Go(func() { _ = d.calls.run(ctx) })
	c.elect(d)
}

func (c *cluster) elect(d *daemon) {
	c.electing.Lock()
	defer c.electing.Unlock()
	if d.dead() != nil {
		return
	}
	ctx, end := context.WithCancel(c.t.Context())
	next := &ownership{DB: c.db, daemon: d, end: end, ended: ctx.Err}
	if old := c.owner.Swap(next); old != nil {
		old.end()
	}
	c.loops.Go(func() { assert.NoError(c.t, d.Handler().Lead(ctx, next)) })
}

func (o *ownership) Update(ctx context.Context, fn func(tablestore.Tx) error) error {
	if o.daemon.cluster.leaderFull.Load() {
		return tablestore.ErrUnknownOutcome
	}
	c := o.daemon.cluster
	err := o.DB.Update(ctx, func(tx tablestore.Tx) error {
		if o.ended() != nil || o.daemon.dead() != nil {
			return tablestore.ErrUnavailable
		}
		return fn(tx)
	})
	if err != nil {
		return err
	}
	if err = c.afterCommit(c.commits.Add(1)); err != nil && o.ended() == nil {
		c.elect(o.daemon)
	}
	return err
}

func (d *daemon) Each(ctx context.Context, call tablestore.Call) error { return d.Do(ctx, "", call) }

func (d *daemon) Do(ctx context.Context, _ string, call tablestore.Call) error {
	request, err := call.Encode()
	if err != nil {
		return err
	}
	for tries := 0; tries < 50 && d.dead() == nil; tries++ {
		owner := d.cluster.owner.Load()
		response, err := owner.daemon.Handler().Serve(ctx, owner, request)
		switch {
		case err == nil:
			return call.Decode(response)
		case errors.Is(err, tablestore.ErrUnavailable):
		case errors.Is(err, tablestore.ErrUnknownOutcome) && call.Repeatable:
		default:
			return err
		}
		pass(time.Millisecond)
	}
	return tablestore.ErrUnavailable
}

func (c *cluster) Resolve(_ context.Context, _, arn string) (*catalog.Resolved, error) {
	if resolved, ok := c.machines.Load(arn); ok {
		return resolved.(*catalog.Resolved), nil
	}
	return nil, catalog.NoSuchMachine(arn)
}

func (c *cluster) Activity(_ context.Context, _, arn string) (*catalog.Activity, error) {
	if arn != activityARN {
		return nil, catalog.NoSuchActivity(arn)
	}
	activity := &catalog.Activity{Name: "work", ARN: arn, Encryption: c.activityEncryption}
	activity.Account = account
	return activity, nil
}

func (c *cluster) Text(_ context.Context, _ aws.Identity, r *catalog.Revision) (string, error) {
	text, _ := c.texts.Load(r.ID)
	return text.(string), nil
}

func (c *cluster) Run(ctx context.Context, call tasks.Call) tasks.Result {
	c.called.Add(1)
	result := c.run(ctx, call)
	if call.Resource == syncARN {
		result.Failure = nil // a call that starts a job is not interrupted
		result.Job = &tasks.Job{Key: "arn:aws:states:us-east-1:111122223333:execution:child:job"}
	}
	return result
}

func (c *cluster) Idempotent(tasks.Call) bool { return c.idempotent }

func (c *cluster) Poll(context.Context, tasks.Job) (tasks.Result, bool, error) {
	if c.jobsUnavailable.Load() {
		return tasks.Result{}, false, context.DeadlineExceeded
	}
	return tasks.Result{Output: `"job"`}, c.jobDone.Load(), nil
}

func (c *cluster) Cancel(context.Context, tasks.Job) error {
	c.cancelled.Add(1)
	return nil
}

// Evaluate takes a second, and panics if the expression says so.
func (*cluster) Evaluate(ctx context.Context, request jsonata.Request) (jsonvalue.Value, error) {
	if strings.Contains(request.Expression, "panic") {
		panic("evaluator")
	}
	return jsonvalue.String("evaluated"), retry.Sleep(ctx, time.Second)
}

func (*cluster) Report(reporting.Execution, []api.HistoryEvent) {}

func (*cluster) Task(_, _ string, _ reporting.Stage, _, _, _ time.Time) {}

// pass advances virtual time.
func pass(d time.Duration) { _ = retry.Sleep(context.Background(), d) }

func taking(d time.Duration) func(context.Context, tasks.Call) tasks.Result {
	return func(ctx context.Context, _ tasks.Call) tasks.Result {
		if retry.Sleep(ctx, d) != nil {
			return tasks.Result{Failure: &tasks.Failure{Name: "Interrupted"}}
		}
		return tasks.Result{Output: `"done"`}
	}
}

// define creates or updates a state machine that starts at the state A.
func (c *cluster) define(owner, name, states string) *string {
	arn := catalog.ARN{Region: region, Account: owner, Type: catalog.TypeMachine, Name: name}.String()
	revision := &catalog.Revision{MachineARN: arn, RoleARN: "arn:aws:iam::" + owner + ":role/r"}
	revision.Encryption = c.encryption
	revision.ID = resource.NewUUID()
	text := `{"StartAt":"A","States":{` + states + `}}`
	definition, diagnostics := asl.Parse(text, asl.Options{})
	require.NotNil(c.t, definition, diagnostics)
	c.texts.Store(revision.ID, text)
	c.machines.Store(arn, &catalog.Resolved{Machine: &catalog.Machine{Name: name, ARN: arn}, Revision: revision})
	return &arn
}

const (
	succeedState = `"A":{"Type":"Succeed"}`
	waitState    = `"A":{"Type":"Wait","Seconds":60,"End":true}`
)

func taskState(arn, fields string) string {
	return `"A":{"Type":"Task",` + fields + `"Resource":"` + arn + `","End":true}`
}

// callAs runs the operation that takes an input.
func (c *cluster) callAs(caller string, in any) (any, error) {
	for _, op := range c.daemons[1].operations {
		if reflect.TypeOf(op.NewInput()) == reflect.TypeOf(in) {
			return op.Handler(c.t.Context(), &aws.Call{Account: caller, Principal: "user", Region: region}, in)
		}
	}
	return nil, errors.New("no such operation")
}

func (c *cluster) must(in any) any {
	c.t.Helper()
	out, err := c.callAs(account, in)
	require.NoError(c.t, err)
	return out
}

func (c *cluster) rejects(code string, in any) {
	c.t.Helper()
	_, err := c.callAs(account, in)
	assert.ErrorContains(c.t, err, code)
}

func (c *cluster) start(machine *string) *string {
	c.t.Helper()
	in := &api.StartExecutionInput{StateMachineArn: machine, Input: new(`{"card":"confidential"}`)}
	return c.must(in).(*api.StartExecutionOutput).ExecutionArn
}

// launch starts an execution of a new revision, and lets it run for a second.
func (c *cluster) launch(states string) *string {
	c.t.Helper()
	defer pass(time.Second)
	return c.start(c.define(account, "m", states))
}

func (c *cluster) describe(arn *string) *api.DescribeExecutionOutput {
	c.t.Helper()
	return c.must(&api.DescribeExecutionInput{ExecutionArn: arn}).(*api.DescribeExecutionOutput)
}

func (c *cluster) expect(arn *string, status string) {
	c.t.Helper()
	in := &api.DescribeExecutionInput{ExecutionArn: arn, IncludedData: new(api.IncludedDataMetadataOnly)}
	require.Equal(c.t, status, *c.must(in).(*api.DescribeExecutionOutput).Status)
}

// history returns the types of the events, and checks their numbers.
func (c *cluster) history(arn *string) string {
	var types []string
	in := &api.GetExecutionHistoryInput{ExecutionArn: arn, MaxResults: new(int32(5))}
	for {
		page := c.must(in).(*api.GetExecutionHistoryOutput)
		for _, event := range page.Events {
			types = append(types, *event.Type)
			require.EqualValues(c.t, len(types), *event.Id)
		}
		if page.NextToken == nil {
			return strings.Join(types, " ")
		}
		in.NextToken = page.NextToken
	}
}

func (c *cluster) dump() map[string]string {
	all := map[string]string{}
	require.NoError(c.t, view(c.t.Context(), c.db, func(r *rows) error {
		for k, value := range r.scan(tablestore.Range{}) {
			all[k] = string(value)
		}
		return nil
	}))
	return all
}

func (c *cluster) expectCleanRemoval() {
	c.t.Helper()
	remaining, err := c.daemons[1].RemoveAccount(c.t.Context(), account)
	require.NoError(c.t, err)
	assert.Zero(c.t, remaining)
	pass(time.Minute)
	assert.Empty(c.t, c.dump())
}

// jump moves the cloud's time ahead.
func (c *cluster) jump(d time.Duration) {
	c.host.Clock.Set(time.Now(), c.host.Clock.Now().Add(d))
	pass(2 * discoverInterval)
}
