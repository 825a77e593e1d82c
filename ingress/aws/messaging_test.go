package awsingress

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/sns"
	"github.com/mulgadc/spinifex/foundation/aws/api/sqs"
)

const testTopic = "arn:aws:sns:eu-west-1:" + otherAccount + ":orders"

func messagingOperations(o *Options) {
	receive := aws.NewOperation[*sqs.ReceiveMessageRequest, *sqs.ReceiveMessageResult](
		"sqs", "ReceiveMessage", true, nil, nil)
	receive.LongPoll = true
	confirm := aws.NewOperation[*sns.ConfirmSubscriptionInput, *sns.ConfirmSubscriptionResponse](
		"sns", "ConfirmSubscription", true,
		func(_ *aws.Call, in *sns.ConfirmSubscriptionInput) []string { return []string{*in.TopicArn} }, nil)
	confirm.SignatureOptional = true
	o.Operations = append(o.Operations, receive, confirm,
		aws.NewOperation[*sqs.SendMessageBatchRequest, *sqs.SendMessageBatchResult](
			"sqs", "SendMessageBatch", true, nil, nil),
		aws.NewOperation[*sqs.CreateQueueRequest, *sqs.CreateQueueResult]("sqs", "CreateQueue", true, nil, nil))
}

func sqsQuery(path, body string) request {
	q := identityRequest()
	q.service = "sqs"
	q.path = path
	q.body = body
	return q
}

func sqsJSON(operation, body string) request {
	q := sqsQuery("/", body)
	q.contentType = "application/x-amz-json-1.0"
	q.header = map[string]string{"X-Amz-Target": "AmazonSQS." + operation}
	return q
}

func TestSQSQuery_Input(t *testing.T) {
	r := newRig(t, messagingOperations)
	inputs := make(chan any, 1)
	r.handle = func(_ context.Context, call *aws.Call, op aws.Operation, in any) (any, error) {
		assert.Equal(t, r.server.URL, call.Endpoint)
		inputs <- in
		return op.NewOutput(), nil
	}
	decoded := func(path, body string) any {
		a := r.send(t, sqsQuery(path, body))
		require.Equal(t, http.StatusOK, a.status, a.body)
		return <-inputs
	}

	const entry = "&SendMessageBatchRequestEntry.1."
	batch := decoded("/000000000001/jobs", "Action=SendMessageBatch&Version=2012-11-05"+entry+"Id=a"+
		entry+"MessageBody=b"+entry+"MessageAttribute.1.Name=n"+entry+"MessageAttribute.1.Value.DataType=String"+
		entry+"MessageAttribute.1.Value.StringValue=v").(*sqs.SendMessageBatchRequest)
	assert.True(t, strings.HasSuffix(*batch.QueueUrl, "/000000000001/jobs"), *batch.QueueUrl)
	require.Len(t, batch.Entries, 1)
	assert.Equal(t, "v", *batch.Entries[0].MessageAttributes["n"].StringValue)

	create := decoded("/", "Action=CreateQueue&QueueName=q&Attribute.1.Name=DelaySeconds&Attribute.1.Value=5"+
		"&Tag.Key=k&Tag.Value=v").(*sqs.CreateQueueRequest)
	assert.Equal(t, map[string]string{"DelaySeconds": "5"}, create.Attributes)
	assert.Equal(t, map[string]string{"k": "v"}, create.Tags)

	receive := decoded("/", "Action=ReceiveMessage&QueueUrl=u&AttributeName=SentTimestamp").(*sqs.ReceiveMessageRequest)
	assert.Equal(t, []string{"SentTimestamp"}, receive.AttributeNames, "a name that the model's enum lacks")
}

func TestSQSQuery_Output(t *testing.T) {
	r := newRig(t, messagingOperations)
	r.handle = func(context.Context, *aws.Call, aws.Operation, any) (any, error) {
		message := sqs.Message{Body: new("b"), Attributes: map[string]string{"SenderId": "s"}}
		return &sqs.ReceiveMessageResult{Messages: []sqs.Message{message}}, nil
	}
	assert.Contains(t, r.send(t, sqsQuery("/", "Action=ReceiveMessage&QueueUrl=u")).body,
		"<ReceiveMessageResult><Message><Attribute><Name>SenderId</Name><Value>s</Value></Attribute>"+
			"<Body>b</Body></Message></ReceiveMessageResult>")
	assert.JSONEq(t, `{"Messages":[{"Body":"b","Attributes":{"SenderId":"s"}}]}`,
		r.send(t, sqsJSON("ReceiveMessage", `{"QueueUrl":"u"}`)).body)
}

func TestSQS_ErrorCodes(t *testing.T) {
	r := newRig(t, messagingOperations)
	r.handle = func(_ context.Context, _ *aws.Call, _ aws.Operation, in any) (any, error) {
		return nil, aws.Errorf(*in.(*sqs.CreateQueueRequest).QueueName, "failed")
	}
	for _, c := range []struct {
		code, legacy string
		status       int
	}{
		{"QueueDoesNotExist", "AWS.SimpleQueueService.NonExistentQueue", 400},
		{"PurgeQueueInProgress", "AWS.SimpleQueueService.PurgeQueueInProgress", 403},
		{"KmsDisabled", "KMS.DisabledException", 400},
		{"ReceiptHandleIsInvalid", "ReceiptHandleIsInvalid", 404},
		{"AccessDeniedException", "AccessDenied", 403},
	} {
		a := r.send(t, sqsJSON("CreateQueue", `{"QueueName":"`+c.code+`"}`))
		assert.Equal(t, c.status, a.status, c.code)
		assert.Equal(t, c.legacy+";Sender", a.header.Get("X-Amzn-Query-Error"))
		assert.Contains(t, a.body, `"__type":"`+c.code+`"`)
		a = r.send(t, sqsQuery("/", "Action=CreateQueue&QueueName="+c.code))
		assert.Equal(t, c.status, a.status, c.code)
		assert.Contains(t, a.body, "<Code>"+c.legacy+"</Code>")
	}
	assert.Equal(t, "MissingParameter;Sender", r.send(t, sqsJSON("CreateQueue", `{}`)).header.Get("X-Amzn-Query-Error"))
}

func TestLongPoll_LeavesTheDaemonPool(t *testing.T) {
	const polls = 20
	r := newRig(t, func(o *Options) {
		messagingOperations(o)
		o.MaxRequests = 2
	})
	r.handle = func(ctx context.Context, _ *aws.Call, op aws.Operation, _ any) (any, error) {
		if op.LongPoll {
			<-ctx.Done()
		}
		return op.NewOutput(), nil
	}
	serving, drain := context.WithCancel(t.Context())
	defer drain()
	r.server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		r.ServeHTTP(w, req.WithContext(EndPollsWith(req.Context(), serving)))
	}))
	t.Cleanup(r.server.Close)

	var pending []chan answer
	for n := range polls {
		pending = append(pending, r.sendMany(t, 1, sqsJSON("ReceiveMessage", `{"QueueUrl":"u"}`)))
		waitForCounts(t, r.pools.polls, n+1, 0)
	}
	assert.Equal(t, http.StatusOK, r.send(t, identityRequest()).status)
	drain()
	for _, answers := range pending {
		assert.Equal(t, http.StatusOK, (<-answers).status)
	}
	waitForCounts(t, r.pools.polls, 0, 0)
	waitForCounts(t, r.pools.daemon, 0, 0)
}

func TestSignatureOptional_AuthorizesOnlySignedCalls(t *testing.T) {
	r := newRig(t, func(o *Options) {
		messagingOperations(o)
		o.Authorize = func(_ context.Context, a *aws.Authorization) error {
			if a.Operation.Unsigned { // as IAM does
				return nil
			}
			return aws.Errorf("AccessDenied", "denied")
		}
	})
	r.handle = func(_ context.Context, call *aws.Call, _ aws.Operation, _ any) (any, error) {
		return &sns.ConfirmSubscriptionResponse{SubscriptionArn: new(call.Principal + " in " + call.Account)}, nil
	}
	const query = "Action=ConfirmSubscription&Token=t&TopicArn=" + testTopic
	response := httptest.NewRecorder()
	r.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/?"+query, nil))
	assert.Contains(t, response.Body.String(), "anonymous in "+otherAccount)

	signed := sqsQuery("/", query)
	signed.service = "sns"
	a := r.send(t, signed)
	assert.Equal(t, http.StatusForbidden, a.status)
	assert.Contains(t, a.body, "<Code>AuthorizationError</Code>")
}

func TestInvoker_NeedsPolicy(t *testing.T) {
	r := newInvokerRig(t)
	as := aws.Identity{Service: callerName, Account: ownAccount, SourceARN: sourceARN, NeedsPolicy: true}
	const queue = "arn:aws:sqs:eu-west-1:" + ownAccount + ":q"
	allowed := func(as aws.Identity, key, value string) bool {
		permit, err := r.Permit(t.Context(), as)
		require.NoError(t, err)
		on := aws.ResourcePolicy{Account: ownAccount}
		if key != "" {
			on.Document = policyOf(`"Effect":"Allow","Principal":{"Service":"` + callerName + `"},"Action":"sqs:*",
				"Resource":"*","Condition":{"StringEquals":{"` + key + `":"` + value + `"}}`)
		}
		return permit(t.Context(), aws.Permission{Action: "sqs:SendMessage", Resource: queue}, on) == nil
	}
	assert.False(t, allowed(as, "", ""), "the account's own queue, without a policy")
	assert.True(t, allowed(as, "aws:SourceArn", sourceARN))
	assert.False(t, allowed(as, "aws:SourceArn", sourceARN+"2"))
	assert.True(t, allowed(as, "aws:SourceAccount", ownAccount))
	assert.True(t, allowed(as, "aws:SourceOwner", ownAccount))

	received, err := r.begin(t.Context(), as, &service{}, aws.Operation{CallsAsCaller: true})
	require.NoError(t, err)
	onward := aws.Identity{Service: "sqs.amazonaws.com", Caller: received.call}
	assert.False(t, allowed(onward, "", ""), "the callee's own calls need a policy too")
	assert.True(t, allowed(onward, "aws:SourceArn", sourceARN))
}

// countingSessions counts the sessions that services begin.
type countingSessions struct{ begun int }

func (s *countingSessions) AssumeForService(context.Context, stsapi.ServiceRequest) (*stsapi.Session, string, error) {
	s.begun++
	return &stsapi.Session{}, "token", nil
}

func TestInvoker_ReusesSessionsForDataOperations(t *testing.T) {
	sessions := &countingSessions{}
	invoker := NewInvoker(InvokerOptions{Sessions: sessions})
	start := time.Now()
	assume := func(source string, data bool, after time.Duration) int {
		x := &exchange{received: start.Add(after), op: &aws.Operation{DataEvent: data}}
		_, err := invoker.assume(t.Context(), x, aws.Identity{Service: callerName, Role: workerRole, SourceARN: source})
		require.NoError(t, err)
		return sessions.begun
	}
	assert.Equal(t, 1, assume("a", true, 0))
	assert.Equal(t, 1, assume("a", true, time.Second))
	assert.Equal(t, 2, assume("b", true, time.Second), "the trust policy may depend on the source")
	assert.Equal(t, 3, assume("a", false, time.Second))
	assert.Equal(t, 4, assume("a", true, sessionReuse))
}

func TestLongPoll_ReturnsTheSlotOfASmallChunkedBody(t *testing.T) {
	r := newRig(t, messagingOperations)
	r.handle = func(context.Context, *aws.Call, aws.Operation, any) (any, error) {
		held, _ := r.pools.oversized.Counts()
		return held, nil
	}
	for size, want := range map[int]int{100: 0, smallBody + 1: 1} {
		call := &aws.Call{Account: ownAccount}
		x := &exchange{call: call, op: &aws.Operation{}, body: make([]byte, size)}
		require.NoError(t, r.reserve(x, &r.pools.oversized, ownAccount))
		require.NoError(t, r.dispatchPoll(t.Context(), x))
		assert.Equal(t, want, x.out, "a body of %d bytes", size)
		x.leave()
	}
}
