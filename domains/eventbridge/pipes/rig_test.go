package pipes

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/domainapi/domaintest"
	"github.com/mulgadc/spinifex/domains/dynamodb/streamapi"
	"github.com/mulgadc/spinifex/domains/eventbridge/targets"
	"github.com/mulgadc/spinifex/domains/kms/kmstest"
	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/domains/s3/s3api"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/dynamodbstreams"
	"github.com/mulgadc/spinifex/foundation/aws/api/ecs"
	"github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	api "github.com/mulgadc/spinifex/foundation/aws/api/pipes"
	"github.com/mulgadc/spinifex/foundation/aws/api/sqs"
	"github.com/mulgadc/spinifex/foundation/aws/api/stepfunctions"
	"github.com/mulgadc/spinifex/foundation/aws/awstest"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/cloudtime"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/messaging/eventsource"
	"github.com/mulgadc/spinifex/foundation/messaging/streamconsumer"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const (
	account     = "111111111111"
	place       = "us-east-1:" + account + ":"
	roleARN     = "arn:aws:iam::" + account + ":role/pipe"
	sourceARN   = "arn:aws:sqs:" + place + "source"
	queueARN    = "arn:aws:sqs:" + place + "target"
	streamARN   = "arn:aws:dynamodb:" + place + "table/orders/stream/2000-01-01T00:00:00.000"
	functionARN = "arn:aws:lambda:" + place + "function:f"
	machineARN  = "arn:aws:states:" + place + "stateMachine:m"
	groupARN    = "arn:aws:logs:" + place + "log-group:g:*"
	visibility  = 30 * time.Second
)

func TestMain(m *testing.M) { testkit.Main(m) }

// rig is a Service in virtual time, with a fake source and fake targets.
type rig struct {
	awstest.Invoker
	service *Service
	t       *testing.T
	call    *aws.Call
	keys    *kmstest.Fake

	mu     sync.Mutex
	queue  []*queued
	stream []dynamodbstreams.Record
	closed bool
	// failures are returned by operations, by name.
	failures map[string]error
	// responses are the function's next ones. The last one repeats.
	responses []string
	// inputs has what each operation has got.
	inputs map[string][]string
}

type queued struct {
	body      string
	visibleAt time.Time
}

func withRig(t *testing.T, test func(t *testing.T, r *rig)) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		sealer, err := seal.New(make([]byte, seal.KeySize), "")
		require.NoError(t, err)
		r := &rig{
			t:         t,
			call:      &aws.Call{Account: account, Region: "us-east-1"},
			keys:      kmstest.New(),
			failures:  map[string]error{},
			responses: []string{"null"},
			inputs:    map[string][]string{},
		}
		bucket := kvstore.Open(js, Bucket)
		host := domainapi.Host{
			Region:        "us-east-1",
			Bucket:        func(string) *kvstore.Bucket { return bucket },
			FormatEnabled: func(formats.Feature) bool { return true },
			Calls:         r,
			Clock:         cloudtime.New(),
			Sealer:        sealer,
			Log:           slog.New(slog.DiscardHandler),
		}
		endpoint := func(context.Context, *targets.Delivery) (*targets.Endpoint, error) {
			user := &targets.Credentials{Username: "u"}
			return &targets.Endpoint{URL: "https://a.test/*", Method: "POST", RatePerSecond: 1, Credentials: user}, nil
		}
		lease := kvsync.NewLease(kvstore.OpenSyncBucket(js), LeaseKey, "n1/daemon", time.Minute)
		r.service = Wire(host, lease, Deps{
			Targets: targets.New(targets.Options{Host: host, Endpoint: endpoint, Transport: r}),
			Streams: r,
			Budgets: eventsource.NewBudgets(),
			Logs:    r,
			Buckets: r,
		})
		r.service.keys = r.keys
		t.Cleanup(func() {
			assert.Zero(t, r.service.deps.Budgets.Queues.Held()+r.service.deps.Budgets.Streams.Held(), "leaked budget")
		})
		for _, loop := range r.service.Domain().Loops {
			domaintest.Run(t, loop.Run)
		}
		test(t, r)
	})
}

func (r *rig) locked(access func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	access()
}

func (r *rig) Invoke(ctx context.Context, _ aws.Identity, _, operation string, in any) (out any, err error) {
	if operation == sqs.OpReceiveMessage {
		_ = retry.Sleep(ctx, 100*time.Millisecond)
	}
	r.locked(func() {
		if err = cmp.Or(r.failures[operation], checkBatch(in)); err == nil {
			out = cmp.Or(r.serveSource(in), r.serveTarget(operation, in))
		}
	})
	if errors.Is(err, errHang) {
		<-ctx.Done()
	}
	return out, err
}

// checkBatch rejects a whole call if one of its messages contains "poison".
func checkBatch(in any) error {
	if batch, ok := in.(*sqs.SendMessageBatchRequest); ok {
		for _, entry := range batch.Entries {
			if strings.Contains(*entry.MessageBody, "poison") {
				return aws.Errorf("InvalidParameterValue", "An entry is invalid.")
			}
		}
	}
	return nil
}

// errHang makes an operation block.
var errHang = errors.New("no response")

// serveSource uses a message's body as its ID, and its first letter as its group.
func (r *rig) serveSource(in any) any {
	switch in := in.(type) {
	case *sqs.GetQueueAttributesRequest:
		return &sqs.GetQueueAttributesResult{Attributes: map[string]string{"VisibilityTimeout": "30"}}
	case *sqs.ReceiveMessageRequest:
		out := &sqs.ReceiveMessageResult{}
		for _, m := range r.queue {
			if len(out.Messages) < int(*in.MaxNumberOfMessages) && !m.visibleAt.After(time.Now()) {
				m.visibleAt = time.Now().Add(visibility)
				message := sqs.Message{MessageId: &m.body, ReceiptHandle: &m.body, Body: &m.body}
				message.Attributes = map[string]string{"MessageGroupId": m.body[:1]}
				out.Messages = append(out.Messages, message)
			}
		}
		return out
	case *sqs.DeleteMessageBatchRequest:
		for _, entry := range in.Entries {
			r.queue = slices.DeleteFunc(r.queue, func(m *queued) bool { return m.body == *entry.ReceiptHandle })
		}
		return &sqs.DeleteMessageBatchResult{}
	case *dynamodbstreams.DescribeStreamInput:
		return &dynamodbstreams.DescribeStreamOutput{}
	case *dynamodbstreams.GetShardIteratorInput:
		after, _ := streamapi.ParseSequence(resource.Value(in.SequenceNumber))
		return &dynamodbstreams.GetShardIteratorOutput{ShardIterator: new(fmt.Sprint(after))}
	case *dynamodbstreams.GetRecordsInput:
		after, _ := strconv.Atoi(*in.ShardIterator)
		next := strconv.Itoa(len(r.stream))
		return &dynamodbstreams.GetRecordsOutput{Records: r.stream[after:], NextShardIterator: &next}
	}
	return nil
}

// serveTarget rejects messages that contain "bad".
func (r *rig) serveTarget(operation string, in any) any {
	note := func(input string) { r.inputs[operation] = append(r.inputs[operation], input) }
	switch in := in.(type) {
	case *sqs.SendMessageBatchRequest:
		assert.LessOrEqual(r.t, len(in.Entries), 10)
		out := &sqs.SendMessageBatchResult{}
		for _, entry := range in.Entries {
			if strings.Contains(*entry.MessageBody, "bad") {
				out.Failed = append(out.Failed, sqs.BatchResultErrorEntry{Id: entry.Id, Code: new("InvalidMessage")})
			} else {
				note(*entry.MessageBody)
			}
		}
		return out
	case *lambda.InvocationRequest:
		response := r.responses[min(len(r.inputs[operation]), len(r.responses)-1)]
		note(string(in.Payload))
		return &lambda.InvocationResponse{Payload: []byte(response)}
	case *stepfunctions.StartExecutionInput:
		note(*in.Name)
	case *ecs.RunTaskRequest:
		in.ClientToken = nil
		note(string(targets.Marshal(in)))
		return &ecs.RunTaskResponse{}
	}
	return nil
}

func (r *rig) note(name, input string) {
	r.locked(func() { r.inputs[name] = append(r.inputs[name], input) })
}

// RoundTrip responds with the request's path and body.
func (r *rig) RoundTrip(request *http.Request) (*http.Response, error) {
	body := io.MultiReader(strings.NewReader(request.URL.Path+" "), request.Body)
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(body)}, nil
}

func (r *rig) Write(_ context.Context, batch logsapi.Batch) error {
	for _, e := range batch.Events {
		r.note("log", e.Message)
	}
	return nil
}

func (r *rig) CheckDelivery(context.Context, s3api.Delivery) error { return nil }

func (r *rig) Deliver(_ context.Context, d s3api.Delivery, _ io.Reader, _ int64) error {
	r.note("file", d.ExpectedOwner+" "+d.Bucket+" "+d.Key)
	return nil
}

func (r *rig) Wait(ctx context.Context, _ string, _ uint64, d time.Duration) (b streamconsumer.Bounds, err error) {
	_ = retry.Sleep(ctx, min(d, 100*time.Millisecond))
	r.locked(func() { b = streamconsumer.Bounds{Last: uint64(len(r.stream)), Closed: r.closed} })
	return b, nil
}

// send adds records to both sources, and lets the pipe run.
func (r *rig) send(bodies ...string) {
	r.locked(func() {
		for _, body := range bodies {
			r.queue = append(r.queue, &queued{body: body})
			r.stream = append(r.stream, dynamodbstreams.Record{EventID: &body, Dynamodb: &dynamodbstreams.StreamRecord{
				ApproximateCreationDateTime: new(r.service.host.Clock.Now()),
				SequenceNumber:              new(streamapi.FormatSequence(uint64(len(r.stream) + 1))),
			}})
		}
	})
	advance(10 * time.Second)
}

func advance(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func (r *rig) left() (bodies []string) {
	r.locked(func() {
		for _, m := range r.queue {
			bodies = append(bodies, m.body)
		}
	})
	return bodies
}

func (r *rig) got(operation string) (inputs []string) {
	r.locked(func() { inputs = slices.Clone(r.inputs[operation]) })
	return inputs
}

func (r *rig) setFailure(operation string, err error) {
	r.locked(func() { r.failures[operation] = err })
}

// tryCreate creates the pipe "p" between two queues, with further members in JSON.
func (r *rig) tryCreate(members ...string) error {
	in := &api.CreatePipeRequest{Name: new("p"), RoleArn: new(roleARN), Source: new(sourceARN), Target: new(queueARN)}
	require.NoError(r.t, json.Unmarshal([]byte("{"+strings.Join(members, ",")+"}"), in))
	_, err := r.service.CreatePipe(r.t.Context(), r.call, in)
	return err
}

func (r *rig) create(members ...string) {
	require.NoError(r.t, r.tryCreate(members...))
	advance(5 * time.Second)
	require.Equal(r.t, api.PipeStateRunning, *r.describe().CurrentState)
}

func (r *rig) update(members ...string) {
	in := &api.UpdatePipeRequest{Name: new("p"), RoleArn: new(roleARN)}
	require.NoError(r.t, json.Unmarshal([]byte("{"+strings.Join(members, ",")+"}"), in))
	testkit.Must(r.service.UpdatePipe(r.t.Context(), r.call, in))(r.t)
	advance(5 * time.Second)
}

func (r *rig) describe() *api.DescribePipeResponse {
	return testkit.Must(r.service.DescribePipe(r.t.Context(), r.call, &api.DescribePipeRequest{Name: new("p")}))(r.t)
}

func member(name, value string) string { return fmt.Sprintf("%q:%q", name, value) }

func template(text string) string {
	return `"TargetParameters":{` + member("InputTemplate", text) + `}`
}

func fromStream(members string) string {
	return member("Source", streamARN) +
		`,"SourceParameters":{"DynamoDBStreamParameters":{"StartingPosition":"LATEST"` + members + `}}`
}
