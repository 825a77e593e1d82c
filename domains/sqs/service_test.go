package sqs

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/kms/kmstest"
	"github.com/mulgadc/spinifex/domains/sqs/queuelog"
	"github.com/mulgadc/spinifex/domains/sqs/queuelog/queuelogtest"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/sqs"
	"github.com/mulgadc/spinifex/foundation/aws/awstest"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/lifecycle/election"
	"github.com/mulgadc/spinifex/foundation/metrics"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/streamlog"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const (
	testRegion  = "us-east-1"
	testAccount = "111111111111"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// rig runs a Service in virtual time, on a real bucket and an engine in memory.
type rig struct {
	*Service
	t      *testing.T
	call   *aws.Call
	kms    *kmstest.Fake
	points *streamlog.Log
}

func onRig(t *testing.T, test func(*testing.T, *rig)) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		sealer, err := seal.New(make([]byte, seal.KeySize), "test")
		require.NoError(t, err)
		log := slog.New(slog.DiscardHandler)
		r := &rig{
			t:      t,
			call:   &aws.Call{Account: testAccount, Region: testRegion, Principal: aws.IAMARN(testAccount, "user/ann")},
			kms:    kmstest.New(),
			points: streamlog.New(js, clustersize.Size{}, metrics.StreamConfig()),
		}
		host := domainapi.Host{
			Config:        &config.Config{},
			Region:        testRegion,
			BaseDomain:    "cloud.test",
			Bucket:        func(name string) *kvstore.Bucket { return kvstore.Open(js, name) },
			FormatEnabled: func(formats.Feature) bool { return true },
			Calls:         &awstest.Invoker{Region: testRegion},
			Metrics:       metrics.NewReporter(r.points, log),
			Sealer:        sealer,
			Log:           log,
		}
		lease := election.NewLeaderLease(kvstore.OpenSyncBucket(js), MaintainLoop, "n1/daemon")
		r.Service = newService(host, lease, queuelogtest.New(t), r.kms)
		r.start(host.Metrics.Run)
		r.start(r.records.Run)
		test(t, r)
	})
}

// start runs a loop until the test ends or stop is called.
func (r *rig) start(loop func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(r.t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = loop(ctx) })
	stop = func() {
		cancel()
		running.Wait()
	}
	r.t.Cleanup(stop)
	return stop
}

func advance(d time.Duration) { <-time.After(d) }

func attributeMap(namesAndValues ...string) map[string]string {
	attributes := map[string]string{}
	for i := 0; i < len(namesAndValues); i += 2 {
		attributes[namesAndValues[i]] = namesAndValues[i+1]
	}
	return attributes
}

func (r *rig) tryCreate(name string, attributes ...string) error {
	in := &api.CreateQueueRequest{QueueName: &name, Attributes: attributeMap(attributes...)}
	_, err := r.CreateQueue(r.t.Context(), r.call, in)
	return err
}

// create returns the new queue's ARN, which is what handlers find in QueueUrl.
func (r *rig) create(name string, attributes ...string) *string {
	r.t.Helper()
	require.NoError(r.t, r.tryCreate(name, attributes...))
	return new(queueARN(testRegion, testAccount, name))
}

func (r *rig) trySet(arn *string, attributes ...string) error {
	in := &api.SetQueueAttributesRequest{QueueUrl: arn, Attributes: attributeMap(attributes...)}
	_, err := r.SetQueueAttributes(r.t.Context(), r.call, in)
	return err
}

func (r *rig) remove(arn *string) {
	r.t.Helper()
	_, err := r.DeleteQueue(r.t.Context(), r.call, &api.DeleteQueueRequest{QueueUrl: arn})
	require.NoError(r.t, err)
}

func (r *rig) trySend(arn *string, body string) error {
	_, err := r.SendMessage(r.t.Context(), r.call, &api.SendMessageRequest{QueueUrl: arn, MessageBody: &body})
	return err
}

func (r *rig) put(arn *string, bodies ...string) {
	r.t.Helper()
	for _, body := range bodies {
		require.NoError(r.t, r.trySend(arn, body))
	}
}

// tryPeek receives up to ten messages and leaves them visible.
func (r *rig) tryPeek(arn *string) ([]string, error) {
	in := &api.ReceiveMessageRequest{
		QueueUrl: arn, MaxNumberOfMessages: new(int32(10)), VisibilityTimeout: new(int32(0)),
	}
	out, err := r.ReceiveMessage(r.t.Context(), r.call, in)
	if err != nil {
		return nil, err
	}
	var bodies []string
	for _, m := range out.Messages {
		bodies = append(bodies, *m.Body)
	}
	return bodies, nil
}

func (r *rig) peek(arn *string) []string {
	r.t.Helper()
	bodies, err := r.tryPeek(arn)
	require.NoError(r.t, err)
	return bodies
}

func redriveTo(arn *string) string {
	return `{"deadLetterTargetArn":"` + *arn + `","maxReceiveCount":1}`
}

func assertCode(t *testing.T, want string, err error) {
	t.Helper()
	var failure *aws.Error
	if assert.ErrorAs(t, err, &failure, "want %s", want) {
		assert.Equal(t, want, failure.Code, failure.Message)
	}
}

func TestCreateQueue_Repeated(t *testing.T) {
	onRig(t, func(t *testing.T, r *rig) {
		arn := r.create("q", attrDelay, "0", attrVisibility, "60")
		r.put(arn, "kept")
		assert.NoError(t, r.tryCreate("q"))
		assert.NoError(t, r.tryCreate("q", attrVisibility, "60", attrKeyReuse, "300"))
		assertCode(t, api.CodeQueueNameExists, r.tryCreate("q", attrVisibility, "30"))
		assert.Equal(t, []string{"kept"}, r.peek(arn))
	})
}

func TestCreateQueue_BeforeTheUpgradeIsComplete(t *testing.T) {
	onRig(t, func(t *testing.T, r *rig) {
		r.host.FormatEnabled = func(formats.Feature) bool { return false }
		assertCode(t, api.CodeUnsupportedOperation, r.tryCreate("q"))
	})
}

func TestDeleteQueue_FreesTheNameAfterAMinute(t *testing.T) {
	onRig(t, func(t *testing.T, r *rig) {
		r.start(r.runMaintenance)
		arn := r.create("q")
		r.put(arn, "old")
		r.remove(arn)
		assert.Empty(t, r.messages.LocalStats())
		advance(59 * time.Second)
		assertCode(t, api.CodeQueueDeletedRecently, r.tryCreate("q"))

		advance(5 * time.Second)
		assert.Zero(t, r.records.Snapshot(testAccount).Len(kindDeletedQueue))
		_, held := r.lease.Token()
		assert.False(t, held, "an idle service holds no lease")
		assert.Empty(t, r.peek(r.create("q")))
	})
}

func TestSetQueueAttributes_AppliesToStoredMessages(t *testing.T) {
	onRig(t, func(t *testing.T, r *rig) {
		arn := r.create("q", attrRetention, "60", attrDelay, "10")
		r.put(arn, "m")
		assert.Empty(t, r.peek(arn))
		require.NoError(t, r.trySet(arn, attrRetention, "120"))
		assertCode(t, api.CodeInvalidAttributeValue, r.trySet(arn, attrRetention, "600", attrWait, "21"))
		advance(90 * time.Second)
		assert.Equal(t, []string{"m"}, r.peek(arn))
		advance(60 * time.Second)
		assert.Empty(t, r.peek(arn))
	})
}

func TestRedrivePolicy_Targets(t *testing.T) {
	onRig(t, func(t *testing.T, r *rig) {
		arn := r.create("q")
		onlyOther := `{"redrivePermission":"byQueue","sourceQueueArns":["` + *arn + `2"]}`
		picky := r.create("picky", attrRedriveAllow, onlyOther)
		for _, target := range []*string{
			picky, new(*arn + "-missing"), new(queueARN(testRegion, "222222222222", "picky")),
			r.create("d.fifo", attrFIFO, "true"),
			r.create("closed", attrRedriveAllow, `{"redrivePermission":"denyAll"}`),
		} {
			assertCode(t, codeInvalidParameter, r.trySet(arn, attrRedrive, redriveTo(target)))
		}

		require.NoError(t, r.trySet(arn, attrRedrive, redriveTo(arn)))
		require.NoError(t, r.trySet(arn, attrRedrive, ""))

		allowed := r.create("q2", attrRedrive, redriveTo(picky))
		assert.Empty(t, r.brokenRedrives(r.records.Snapshot(testAccount)))
		r.remove(picky)
		problems := r.brokenRedrives(r.records.Snapshot(testAccount))
		require.Len(t, problems, 1)
		assert.Equal(t, "queue q2", problems[0].Resource)
		r.put(allowed, "stays")
		for range 3 {
			assert.Equal(t, []string{"stays"}, r.peek(allowed))
		}
	})
}

func TestDeleteMessage_OutdatedReceipt(t *testing.T) {
	onRig(t, func(t *testing.T, r *rig) {
		for name, code := range map[string]string{"q": "", "q.fifo": codeInvalidParameter} {
			in := &api.SendMessageRequest{MessageBody: new("m"), MessageGroupId: new("g")}
			if code == "" {
				in.QueueUrl = r.create(name)
			} else {
				in.QueueUrl = r.create(name, attrFIFO, "true", attrContentDeduplicated, "true")
			}
			_, err := r.SendMessage(t.Context(), r.call, in)
			require.NoError(t, err)
			first, err := r.ReceiveMessage(t.Context(), r.call, &api.ReceiveMessageRequest{QueueUrl: in.QueueUrl})
			require.NoError(t, err)
			advance(31 * time.Second)
			require.Len(t, r.peek(in.QueueUrl), 1)

			outdated := &api.DeleteMessageRequest{QueueUrl: in.QueueUrl, ReceiptHandle: first.Messages[0].ReceiptHandle}
			_, err = r.DeleteMessage(t.Context(), r.call, outdated)
			if code == "" {
				assert.NoError(t, err)
			} else {
				assertCode(t, code, err)
			}
		}
	})
}

func TestRemoveAccount(t *testing.T) {
	onRig(t, func(t *testing.T, r *rig) {
		arn := r.create("q")
		r.put(arn, "m")
		left, err := r.removeAccount(t.Context(), testAccount)
		require.NoError(t, err)
		assert.Zero(t, left)
		assert.Empty(t, r.messages.LocalStats())
		_, err = r.currentQueue(t.Context(), *arn)
		assertCode(t, api.CodeQueueDoesNotExist, err)
	})
}

func TestEncryption_ReusePeriod(t *testing.T) {
	onRig(t, func(t *testing.T, r *rig) {
		key := r.kms.CreateKey(testAccount)
		arn := r.create("q", attrKMSKey, key, attrKeyReuse, "60")
		r.put(arn, "secret one", "secret two")
		assert.Len(t, r.peek(arn), 2)
		assert.Equal(t, 1, r.kms.Calls("GenerateDataKey"))
		assert.Equal(t, 1, r.kms.Calls("Decrypt"))
		q, err := r.currentQueue(t.Context(), *arn)
		require.NoError(t, err)
		stored, err := r.messages.Receive(t.Context(), q.stored(), queuelog.ReceiveOptions{Max: 1})
		require.NoError(t, err)
		assert.NotContains(t, string(stored[0].Payload), "secret")

		r.kms.Disable(key)
		advance(61 * time.Second)
		assertCode(t, api.CodeKmsDisabled, r.trySend(arn, "refused"))
		require.NoError(t, r.trySet(arn, attrKMSKey, ""))
		_, err = r.tryPeek(arn)
		assertCode(t, api.CodeKmsDisabled, err)
		r.put(arn, "plain")
		assert.Equal(t, []string{"plain"}, r.peek(arn))
		r.kms.Enable(key)
		assert.ElementsMatch(t, []string{"secret one", "secret two", "plain"}, r.peek(arn))

		r.keys.forgetExpired(time.Now().Add(61 * time.Second))
		assert.Empty(t, r.keys.cached)
	})
}

func TestMetrics(t *testing.T) {
	onRig(t, func(t *testing.T, r *rig) {
		r.start(r.runMetrics)
		arn := r.create("q")
		r.put(arn, "a", "bcd")
		r.peek(arn)
		advance(70 * time.Second)
		_, err := r.PurgeQueue(t.Context(), r.call, &api.PurgeQueueRequest{QueueUrl: arn})
		require.NoError(t, err)
		advance(3 * time.Minute)

		series := map[string][]float64{}
		for batch, err := range metrics.Read(t.Context(), r.points, streamlog.Query{Account: testAccount}) {
			require.NoError(t, err)
			for _, sample := range batch.Value {
				assert.Equal(t, map[string]string{"QueueName": "q"}, sample.Dimensions)
				series[sample.Name] = append(series[sample.Name], sample.Value)
			}
		}
		assert.Equal(t, []float64{2, 0, 0, 0}, series["NumberOfMessagesSent"])
		assert.Equal(t, []float64{2, 0, 0, 0}, series["NumberOfMessagesReceived"])
		assert.Equal(t, []float64{2}, series["SentMessageSize"])
		assert.Equal(t, []float64{2, 0, 0, 0}, series["ApproximateNumberOfMessagesVisible"])
	})
}

// unownedLog is an engine that does not own the account's log.
type unownedLog struct {
	queuelog.Messages
	unused bool
}

func (unownedLog) Owns(string) bool { return false }

func (l unownedLog) Unused(context.Context, string) (bool, error) { return l.unused, nil }

func TestMetrics_QueueWithoutMessages(t *testing.T) {
	onRig(t, func(t *testing.T, r *rig) {
		backlogSamples := func() (count int) {
			for batch, err := range metrics.Read(t.Context(), r.points, streamlog.Query{Account: testAccount}) {
				require.NoError(t, err)
				for _, sample := range batch.Value {
					if sample.Name == "ApproximateNumberOfMessagesVisible" {
						count++
					}
				}
			}
			return count
		}
		reports := func(engine queuelog.Messages, after time.Duration) bool {
			before := backlogSamples()
			r.messages = engine
			reporter := &metricsReporter{service: r.Service, interval: time.Minute, lastUsed: map[storeKey]time.Time{}}
			reporter.report(t.Context(), time.Now().Add(after))
			advance(time.Minute)
			return backlogSamples() > before
		}
		owner := r.messages
		arn := r.create("q")
		access := func() {
			query := &aws.ResolveInput{Name: *arn, Action: action(api.OpGetQueueAttributes)}
			testkit.Must(r.resolve(t.Context(), r.call, query))(t)
		}
		assert.True(t, reports(unownedLog{owner, true}, 0), "there is no log yet")
		assert.True(t, reports(owner, 0), "another daemon created the queue")
		assert.False(t, reports(owner, activeFor), "the queue is inactive")
		access()
		assert.True(t, reports(owner, activeFor), "a call activates the queue")
		access()
		assert.False(t, reports(unownedLog{owner, false}, 0), "another daemon owns the log")
	})
}
