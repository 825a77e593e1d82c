package logs

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/rand"
	"encoding/json"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	lambda "github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	api "github.com/mulgadc/spinifex/foundation/aws/api/logs"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/objectstore/files"
)

const subscriber = "arn:aws:lambda:r-1:" + testAccount + ":function:ship"

// subscriptionRig has the log group "app", and acts as a Lambda whose policy names only the regional principal.
type subscriptionRig struct {
	*Service
	aws.Invoker
	t        *testing.T
	call     *aws.Call
	failure  error
	received [][]forwardedEvent
}

func newSubscriptionRig(t *testing.T, combined bool) *subscriptionRig {
	_, _, js := testkit.StartTestJetStream(t)
	sealer, err := seal.New(make([]byte, seal.KeySize), "")
	require.NoError(t, err)
	r := &subscriptionRig{t: t, call: &aws.Call{Account: testAccount, Region: "r-1"}}
	r.Service = New(domainapi.Host{
		Region: "r-1", Calls: r, Sealer: sealer, Blobs: files.New(t.TempDir(), nil), Log: slog.New(slog.DiscardHandler),
		Bucket: func(name string) *kvstore.Bucket { return kvstore.Open(js, name) },
		FormatEnabled: func(f formats.Feature) bool {
			return f == formats.Functions || combined && f == formats.CombinedWrites
		},
	}, nil, Options{DiskFull: func() bool { return false }})
	r.write("s", "before any filter")
	return r
}

func (r *subscriptionRig) Invoke(_ context.Context, as aws.Identity, _, _ string, in any) (any, error) {
	request := in.(*lambda.InvocationRequest)
	assert.Equal(r.t, "arn:aws:logs:r-1:"+testAccount+":log-group:app:*", as.SourceARN)
	if as.Service != "logs.r-1.amazonaws.com" {
		return nil, aws.Errorf("AccessDeniedException", "no")
	}
	if r.failure != nil || *request.InvocationType == lambda.InvocationTypeDryRun {
		return nil, r.failure
	}
	assert.Less(r.t, len(request.Payload), 1<<20)
	var event struct{ Awslogs struct{ Data []byte } }
	require.NoError(r.t, json.Unmarshal(request.Payload, &event))
	plain, err := gzip.NewReader(bytes.NewReader(event.Awslogs.Data))
	require.NoError(r.t, err)
	var data struct{ LogEvents []forwardedEvent }
	require.NoError(r.t, json.NewDecoder(plain).Decode(&data))
	r.received = append(r.received, data.LogEvents)
	return nil, nil
}

func (r *subscriptionRig) write(stream string, messages ...string) {
	batch := logsapi.Batch{Target: logsapi.Target{Account: testAccount, Group: "app", Stream: stream, CreateGroup: true}}
	for _, message := range messages {
		batch.Events = append(batch.Events, logsapi.Event{Time: time.Now().UnixMilli(), Message: message})
	}
	require.NoError(r.t, r.Write(r.t.Context(), batch))
}

func (r *subscriptionRig) put(group, name, pattern, destination string) error {
	_, err := r.PutSubscriptionFilter(r.t.Context(), r.call, &api.PutSubscriptionFilterRequest{
		LogGroupName: &group, FilterName: &name, FilterPattern: &pattern, DestinationArn: &destination,
	})
	return err
}

func TestForward_MatchingEvents(t *testing.T) {
	for _, combined := range []bool{false, true} {
		r := newSubscriptionRig(t, combined)
		require.NoError(t, r.put("app", "errors", "ERROR", subscriber))
		r.write("s", "fine", "ERROR one", "fine")
		found, err := r.FilterLogEvents(t.Context(), r.call,
			&api.FilterLogEventsRequest{LogGroupName: new("app"), FilterPattern: new("ERROR")})
		require.NoError(t, err)
		stored := found.Events[0]
		r.write("s", "fine")
		r.write("2026/01/01/ship[$LATEST]abc", "ERROR of the subscriber itself")
		assert.Equal(t, [][]forwardedEvent{{{*stored.EventId, *stored.Timestamp, "ERROR one"}}}, r.received)
	}
}

func TestForward_SplitsLargeBatch(t *testing.T) {
	r := newSubscriptionRig(t, true)
	require.NoError(t, r.put("app", "all", "", subscriber))
	var text []byte
	for len(text) < 200<<10 {
		text = append(text, rand.Text()...)
	}
	r.write("s", string(text), string(text), string(text))
	require.Len(t, r.received, 2)
	assert.Len(t, r.received[0], 2)
}

func TestForward_RetriesOutage(t *testing.T) {
	r := newSubscriptionRig(t, true)
	require.NoError(t, r.put("app", "all", "", subscriber))
	r.failure = aws.Errorf("ResourceNotFoundException", "gone")
	r.write("s", "dropped")
	r.failure = aws.Unavailable("down")
	r.write("s", "late")
	r.drainBacklog(t.Context())
	r.failure = nil
	r.drainBacklog(t.Context())
	require.Len(t, r.received, 1)
	assert.Equal(t, "late", r.received[0][0].Message)
}

func TestPutSubscriptionFilter_Refusals(t *testing.T) {
	r := newSubscriptionRig(t, true)
	assert.ErrorContains(t, r.put("app", "a", "", "arn:aws:kinesis:r-1:"+testAccount+":stream/s"), "Kinesis")
	assert.ErrorContains(t, r.put("app", "a", "", "arn:aws:lambda:r-1:000000000002:function:f"), "account")
	assert.ErrorContains(t, r.put("app", "a", "{ $.", subscriber), "pattern")
	assert.ErrorContains(t, r.put("/aws/lambda/ship", "a", "", subscriber+":live"), "reserved")
	for _, name := range []string{"a", "b", "a"} {
		require.NoError(t, r.put("app", name, "", subscriber))
	}
	assert.ErrorContains(t, r.put("app", "c", "", subscriber), "LimitExceededException")

	remove := &api.DeleteSubscriptionFilterRequest{LogGroupName: new("app"), FilterName: new("a")}
	_, err := r.DeleteSubscriptionFilter(t.Context(), r.call, remove)
	require.NoError(t, err)
	_, err = r.DeleteSubscriptionFilter(t.Context(), r.call, remove)
	assert.ErrorContains(t, err, notFound)
	r.failure = aws.Errorf("AccessDeniedException", "no")
	assert.ErrorContains(t, r.put("app", "c", "", subscriber), "Could not execute")
}
