package secretsmanager

import (
	"context"
	"encoding/json"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/secretsmanager/secretsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	lambda "github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	api "github.com/mulgadc/spinifex/foundation/aws/api/secretsmanager"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testkit/eventstest"
)

const testFunction = "arn:aws:lambda:r-1:111111111111:function:rotate"

// rotationRig is a Service whose rotation function and managing service are the test's.
type rotationRig struct {
	*Service
	aws.Invoker
	t     *testing.T
	call  *aws.Call
	arn   string
	steps []string
	// failing is the step that fails, and idle the one that does nothing.
	failing, idle string
	denied        bool
	// outage is the error of every invocation, if it is set.
	outage error
}

func newRotationRig(t *testing.T) *rotationRig {
	_, _, js := testkit.StartTestJetStream(t)
	sealer, err := seal.New(make([]byte, seal.KeySize), "")
	require.NoError(t, err)
	bucket := kvstore.Open(js, Bucket)
	r := &rotationRig{t: t, call: &aws.Call{Account: "111111111111", Region: "r-1"}}
	r.Service = New(domainapi.Host{
		Region: "r-1", Sealer: sealer, Calls: r, Log: slog.New(slog.DiscardHandler),
		Events:        eventstest.NewBus(js, "r-1"),
		Bucket:        func(string) *kvstore.Bucket { return bucket },
		FormatEnabled: func(formats.Feature) bool { return true },
	})
	r.rotators = map[string]secretsapi.Rotator{"rds": r}
	var running sync.WaitGroup
	running.Go(func() { _ = r.records.Run(t.Context()) })
	t.Cleanup(running.Wait)
	in := &api.CreateSecretRequest{Name: new("db"), SecretString: new("old"), ClientRequestToken: new("first")}
	created, err := r.CreateSecret(t.Context(), r.call, in)
	require.NoError(t, err)
	r.arn = *created.ARN
	return r
}

func (r *rotationRig) RotateManaged(_ context.Context, _, name string) error {
	r.steps = append(r.steps, name)
	return nil
}

// Invoke acts as AWS's templates of rotation functions do.
func (r *rotationRig) Invoke(ctx context.Context, as aws.Identity, _, _ string, in any) (any, error) {
	if r.outage != nil {
		return nil, r.outage
	}
	request := in.(*lambda.InvocationRequest)
	if r.denied && as.NeedsPolicy {
		return nil, aws.Errorf("AccessDeniedException", "no")
	}
	if request.InvocationType != nil {
		return &lambda.InvocationResponse{}, nil
	}
	assert.Equal(r.t, aws.Identity{Service: servicePrincipal, Account: r.call.Account, SourceARN: r.arn, NeedsPolicy: true}, as)
	var event struct{ Step, SecretID, ClientRequestToken string }
	require.NoError(r.t, json.Unmarshal(request.Payload, &event))
	token := event.ClientRequestToken
	assert.Contains(r.t, r.describe().VersionIdsToStages[token], stagePending)
	r.steps = append(r.steps, event.Step)
	var err error
	switch event.Step {
	case r.failing:
		return &lambda.InvocationResponse{FunctionError: new("Unhandled")}, nil
	case r.idle:
	case "createSecret":
		_, err = r.PutSecretValue(ctx, r.call, &api.PutSecretValueRequest{
			SecretId: &event.SecretID, ClientRequestToken: &token, SecretString: &token,
			VersionStages: []string{stagePending},
		})
	case "finishSecret":
		_, err = r.UpdateSecretVersionStage(ctx, r.call, &api.UpdateSecretVersionStageRequest{
			SecretId: &event.SecretID, VersionStage: new(stageCurrent), MoveToVersionId: &token,
			RemoveFromVersionId: new(r.stored().Stages[stageCurrent]),
		})
	}
	return &lambda.InvocationResponse{}, err
}

func (r *rotationRig) stored() *secret {
	c, err := r.read(r.t.Context(), r.call.Account, r.arn)
	require.NoError(r.t, err)
	return c
}

func (r *rotationRig) describe() *api.DescribeSecretResponse {
	out, err := r.DescribeSecret(r.t.Context(), r.call, &api.DescribeSecretRequest{SecretId: &r.arn})
	require.NoError(r.t, err)
	return out
}

func (r *rotationRig) request(token, function string) error {
	_, err := r.RotateSecret(r.t.Context(), r.call, &api.RotateSecretRequest{
		SecretId: &r.arn, ClientRequestToken: &token, RotationLambdaARN: &function,
		RotationRules: &api.RotationRulesType{AutomaticallyAfterDays: new(int64(30))},
	})
	return err
}

// run makes the passes that are due within a time, and returns the steps that they have run.
func (r *rotationRig) run(within time.Duration) []string {
	r.steps = nil
	for range 20 {
		revisit, err := r.rotate(r.t.Context(), secretKey{r.call.Account, r.arn}, time.Now().Add(within))
		require.NoError(r.t, err)
		if revisit != soon {
			break
		}
	}
	return r.steps
}

func TestRotate_FourSteps(t *testing.T) {
	r := newRotationRig(t)
	require.NoError(t, r.request("second", testFunction))
	require.NoError(t, r.request("second", testFunction), "a repetition")
	assert.ErrorContains(t, r.request("third", testFunction), "previous rotation")
	assert.Equal(t, rotationSteps(), r.run(0))
	out := r.describe()
	assert.Equal(t, map[string][]string{"first": {stagePrevious}, "second": {stageCurrent}}, out.VersionIdsToStages)
	assert.Equal(t, out.LastRotatedDate.AddDate(0, 0, 30), *out.NextRotationDate)

	require.NoError(t, r.request("second", ""), "a late repetition")
	assert.Empty(t, r.run(29*24*time.Hour))
	_, err := r.rotate(t.Context(), secretKey{r.call.Account, r.arn}, *out.NextRotationDate)
	require.NoError(t, err)
	assert.NotEmpty(t, r.stored().unfinishedVersion(), "the schedule starts the next rotation")
}

func TestRotate_RetriesFailedStep(t *testing.T) {
	r := newRotationRig(t)
	r.failing = "setSecret"
	require.NoError(t, r.request("second", testFunction))
	steps := r.run(time.Hour)
	assert.Equal(t, []string{"createSecret", "setSecret", "setSecret", "setSecret", "setSecret", "setSecret"}, steps)
	assert.Equal(t, "first", r.stored().Stages[stageCurrent])
	assert.Len(t, failedRotations(r.records.Snapshot(r.call.Account)), 1)

	r.failing = ""
	assert.ErrorContains(t, r.request("third", ""), "reattempted")
	assert.Equal(t, rotationSteps(), r.run(0))
	assert.Equal(t, "second", r.stored().Stages[stageCurrent])
	assert.Empty(t, failedRotations(r.records.Snapshot(r.call.Account)))
}

func TestRotate_OutageUsesNoAttempt(t *testing.T) {
	r := newRotationRig(t)
	require.NoError(t, r.request("second", testFunction))
	r.outage = resource.StoreError("lambda", kvsync.ErrUnavailable)
	_, err := r.rotate(t.Context(), secretKey{r.call.Account, r.arn}, time.Now())
	require.ErrorIs(t, err, kvsync.ErrUnavailable)
	assert.Zero(t, r.stored().Rotation.Run.Attempts)

	r.outage = nil
	assert.Equal(t, rotationSteps(), r.run(0))
}

func TestRotate_FunctionDoesNotFinish(t *testing.T) {
	r := newRotationRig(t)
	r.idle = "finishSecret"
	require.NoError(t, r.request("second", testFunction))
	r.run(time.Hour)
	assert.Contains(t, r.stored().Rotation.Run.Failure, "did not move")
	assert.Nil(t, r.describe().LastRotatedDate)
}

func TestCancelRotateSecret_StopsRotation(t *testing.T) {
	r := newRotationRig(t)
	require.NoError(t, r.request("second", testFunction))
	out, err := r.CancelRotateSecret(t.Context(), r.call, &api.CancelRotateSecretRequest{SecretId: &r.arn})
	require.NoError(t, err)
	assert.Equal(t, "second", *out.VersionId)
	assert.Empty(t, r.run(1000*time.Hour))
	assert.False(t, *r.describe().RotationEnabled)
	assert.Equal(t, map[string]string{stageCurrent: "first"}, r.stored().Stages)
}

func TestRotateSecret_Refusals(t *testing.T) {
	r := newRotationRig(t)
	assert.ErrorContains(t, r.request("second", ""), "No Lambda rotation function")
	assert.ErrorContains(t, r.request("second", "rotate"), "must be the ARN")
	r.denied = true
	assert.ErrorContains(t, r.request("second", testFunction), "function policy")
	r.host.FormatEnabled = func(formats.Feature) bool { return false }
	assert.ErrorContains(t, r.request("second", testFunction), "upgraded")
	assert.Nil(t, r.describe().RotationEnabled)
}

func TestRotate_ManagedSecret(t *testing.T) {
	r := newRotationRig(t)
	managed := secretsapi.Managed{Account: r.call.Account, Name: "rds!db-1", Value: "old"}
	var err error
	r.arn, err = r.PutManaged(t.Context(), managed)
	require.NoError(t, err)
	assert.EqualValues(t, managedRotationDays, *r.describe().RotationRules.AutomaticallyAfterDays)
	assert.ErrorContains(t, r.request("second", testFunction), "managed by rds")

	require.NoError(t, r.request("second", ""))
	assert.Equal(t, []string{managed.Name}, r.run(time.Hour))
	managed.Value = "new"
	_, err = r.PutManaged(t.Context(), managed)
	require.NoError(t, err)
	assert.Equal(t, []string{stageCurrent}, r.describe().VersionIdsToStages["second"])
	assert.NotNil(t, r.describe().LastRotatedDate)
	assert.Equal(t, []string{managed.Name}, r.run(31*24*time.Hour))
}

func TestParseRules_Expressions(t *testing.T) {
	now := time.Date(2026, 3, 12, 9, 30, 0, 0, time.UTC)
	for expression, next := range map[string]string{
		"rate(4 hours)": "03-12 13:30", "rate(10 days)": "03-22 09:30", "cron(0 4/12 * * ? *)": "03-12 16:00",
		"cron(0 1 ? 1/3 SUN#1 *)": "04-05 01:00", "cron(0 17 L * ? *)": "03-31 17:00",
		"rate(3 hours)": "", "rate(300 minutes)": "", "cron(5 1 * * ? *)": "", "cron(0 1,2 * * ? *)": "",
		"cron(0 1 * * ? 2030)": "", "at(2030-01-01T00:00:00)": "", "daily": "", "": "",
	} {
		rules, err := parseRules(&api.RotationRulesType{ScheduleExpression: &expression}, now)
		if next == "" {
			assert.Error(t, err, expression)
		} else if assert.NoError(t, err, expression) {
			assert.Equal(t, next, rules.next(now).Format("01-02 15:04"), expression)
		}
	}
}
