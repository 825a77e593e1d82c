package cloudformation

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
	"github.com/mulgadc/spinifex/domains/cloudformation/store"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudformation"
	"github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	"github.com/mulgadc/spinifex/foundation/aws/api/s3"
	"github.com/mulgadc/spinifex/foundation/aws/api/sns"
	"github.com/mulgadc/spinifex/foundation/aws/api/ssm"
	"github.com/mulgadc/spinifex/foundation/aws/awstest"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/cloudtime"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testkit/eventstest"
)

const account = "111111111111"

func TestMain(m *testing.M) { testkit.Main(m) }

// rig is the service in virtual time, with a fake resource type and a fake S3.
type rig struct {
	*Service
	t           *testing.T
	things      *things
	topics      fakeTopics
	objects     sync.Map
	upgraded    atomic.Bool
	invocations atomic.Int32
	// killLeader ends the engine, which then starts again from the store.
	killLeader atomic.Pointer[context.CancelFunc]
}

func withRig(t *testing.T, test func(t *testing.T, r *rig)) { runRig(t, false, test) }

func runRig(t *testing.T, withBus bool, test func(t *testing.T, r *rig)) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		sealer, err := seal.LoadOrCreate(t.TempDir() + "/key")
		require.NoError(t, err)
		r := &rig{t: t, things: newThings()}
		r.upgraded.Store(true)
		invoker := &awstest.Invoker{Region: "us-east-1"}
		bucket := kvstore.Open(js, store.Bucket)
		host := domainapi.Host{
			Config:        &config.Config{},
			Region:        "us-east-1",
			BaseDomain:    "spinifex.internal",
			Bucket:        func(string) *kvstore.Bucket { return bucket },
			FormatEnabled: func(formats.Feature) bool { return r.upgraded.Load() },
			Calls:         oneAccount{invoker},
			Clock:         cloudtime.New(),
			Sealer:        sealer,
			Log:           slog.New(slog.DiscardHandler),
		}
		if withBus {
			host.Events = eventstest.NewBus(js, host.Region)
		}
		lease := kvsync.NewLease(kvstore.OpenSyncBucket(js), LeaseKey, "n1/daemon", time.Minute)
		r.Service = New(host, lease, Deps{
			Handlers: provider.Handlers{
				"Test::Fake::Thing": r.things,
				"Test::Fake::Basic": struct{ provider.Handler }{r.things}, // no optional interface

				"AWS::Lambda::EventSourceMapping": r.things,
			},
			Operations: func() []aws.Operation { return invoker.Operations },
		})
		getObject := aws.NewOperation(s3.Service, s3.OpGetObject, reads, nil, r.getObject)
		getParameters := aws.NewOperation(ssm.Service, ssm.OpGetParameters, reads, nil, r.getParameters)
		invoke := aws.NewOperation(lambda.Service, lambda.OpInvoke, writes, nil, r.invoke)
		publish := aws.NewOperation(sns.Service, sns.OpPublish, writes, nil, r.topics.publish)
		invoker.Operations = append(r.Domain().Operations, getObject, getParameters, invoke, publish)

		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		running.Go(func() { _ = r.store.Records.Run(t.Context()) })
		running.Go(func() {
			for t.Context().Err() == nil {
				ctx, cancel := context.WithCancel(t.Context())
				r.killLeader.Store(&cancel)
				_ = r.engine.Run(ctx, lease)
			}
		})
		test(t, r)
	})
}

type oneAccount struct{ *awstest.Invoker }

func (i oneAccount) Invoke(ctx context.Context, as aws.Identity, service, operation string, in any) (any, error) {
	as.Account = account
	return i.Invoker.Invoke(ctx, as, service, operation, in)
}

func (r *rig) getObject(_ context.Context, _ *aws.Call, in *s3.GetObjectRequest) (*s3.GetObjectOutput, error) {
	body, found := r.objects.Load(*in.Key)
	if !found {
		return nil, aws.Errorf("NoSuchKey", "The specified key does not exist.")
	}
	return &s3.GetObjectOutput{Body: io.NopCloser(strings.NewReader(body.(string)))}, nil
}

func (r *rig) getParameters(
	_ context.Context, _ *aws.Call, in *ssm.GetParametersRequest,
) (*ssm.GetParametersResult, error) {
	value, _ := r.objects.Load(in.Names[0])
	return &ssm.GetParametersResult{Parameters: []ssm.Parameter{{Value: new(value.(string))}}}, nil
}

// try sends a request, whose type names the operation.
func (r *rig) try(in any) (any, error) {
	name := strings.TrimSuffix(reflect.TypeOf(in).Elem().Name(), "Input")
	return r.host.Client(aws.Identity{Service: "test"}).Call(r.t.Context(), api.Service, name, in)
}

func (r *rig) send(in any) any {
	r.t.Helper()
	out, err := r.try(in)
	require.NoError(r.t, err)
	return out
}

func (r *rig) fails(in any, message string) {
	r.t.Helper()
	_, err := r.try(in)
	require.ErrorContains(r.t, err, message)
}

// thing returns a resource in YAML. properties and attributes are the members of flow mappings.
func thing(id, properties string, attributes ...string) string {
	return fmt.Sprintf("  %s: {Type: 'Test::Fake::Thing', Properties: {%s}, %s}\n",
		id, properties, strings.Join(attributes, ", "))
}

// nested uploads a template and returns the resource that deploys it.
func (r *rig) nested(id, key string, body *string) string {
	r.objects.Store(key, *body)
	return fmt.Sprintf("  %s: {Type: '%s', Properties: {TemplateURL: 's3://b/%s'}}\n", id, store.StackType, key)
}

func document(parts ...string) *string { return new("Resources:\n" + strings.Join(parts, "")) }

func (r *rig) startCreate(in *api.CreateStackInput) *string {
	r.t.Helper()
	in.StackName = cmp.Or(in.StackName, new("app"))
	return r.send(in).(*api.CreateStackOutput).StackId
}

func (r *rig) create(name string, body *string, status string) *string {
	r.t.Helper()
	id := r.startCreate(&api.CreateStackInput{StackName: &name, TemplateBody: body})
	r.await(id, status)
	return id
}

func (r *rig) update(id, body *string, status string) {
	r.t.Helper()
	r.send(&api.UpdateStackInput{StackName: id, TemplateBody: body})
	r.await(id, status)
}

func (r *rig) delete(id *string, status string) {
	r.t.Helper()
	r.send(&api.DeleteStackInput{StackName: id})
	r.await(id, status)
}

func (r *rig) describe(id *string) api.Stack {
	return r.send(&api.DescribeStacksInput{StackName: id}).(*api.DescribeStacksOutput).Stacks[0]
}

func (r *rig) await(id *string, status string) {
	r.t.Helper()
	for range 600 {
		if !strings.HasSuffix(*r.describe(id).StackStatus, "_IN_PROGRESS") {
			break
		}
		<-time.After(time.Second)
	}
	require.Equal(r.t, status, *r.describe(id).StackStatus, r.events(id))
}

func (r *rig) awaitThings(state string) {
	r.t.Helper()
	testkit.Eventually(r.t, time.Minute, func() (bool, string) { return r.things.state() == state, r.things.state() })
}

// events returns the newest page of events as text, oldest first.
func (r *rig) events(id *string) string {
	var text strings.Builder
	out := r.send(&api.DescribeStackEventsInput{StackName: id}).(*api.DescribeStackEventsOutput)
	for _, event := range slices.Backward(out.StackEvents) {
		line := *event.LogicalResourceId + " " + *event.ResourceStatus + " " +
			resource.Value(event.ResourceStatusReason)
		text.WriteString(strings.TrimSpace(line) + "\n")
	}
	return text.String()
}

func (r *rig) snapshot() *records.Snapshot {
	snap, err := r.store.Read(r.t.Context(), account)
	require.NoError(r.t, err)
	return snap
}
