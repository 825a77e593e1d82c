package wire_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws/awserr"
	sdkbedrock "github.com/aws/aws-sdk-go/service/bedrockruntime"
	sdkeks "github.com/aws/aws-sdk-go/service/eks"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/wire"
	"github.com/mulgadc/spinifex/foundation/aws/wire/eventstream"
)

func TestDecodeRESTJSON(t *testing.T) {
	for _, c := range []struct {
		model, method, target, body, op string
		want                            map[string]any
	}{
		{"eks", "POST", "/tags/arn%3Aaws%3Aeks%3Aus-east-1%3A000000000001%3Acluster%2Fk", `{"tags":{"a":"b"},"newer":[{}]}`, "TagResource", map[string]any{
			"resourceArn": "arn:aws:eks:us-east-1:000000000001:cluster/k", "tags": map[string]any{"a": "b"},
		}},
		{"eks", "DELETE", "/tags/arn%3Aaws%3Aeks%3Ax%3Acluster%2Fk?tagKeys=a&tagKeys=b", "", "UntagResource", map[string]any{"resourceArn": "arn:aws:eks:x:cluster/k", "tagKeys": []any{"a", "b"}}},
		{"eks", "GET", "/clusters/k/node-groups/n", "ignored", "DescribeNodegroup", map[string]any{"clusterName": "k", "nodegroupName": "n"}},
		{"eks", "GET", "/clusters?maxResults=7&include=all", "", "ListClusters", map[string]any{"maxResults": int64(7), "include": []any{"all"}}},
		{"bedrock-runtime", "POST", "/model/arn%3Aaws%3Abedrock%3Aus-east-1%3A%3Afoundation-model%2Famazon.m-v1%3A0/converse", `{"messages":[{"role":"user","content":[{"text":"hi"}]}],"inferenceConfig":{"temperature":1},"additionalModelRequestFields":{"k":[1,null]}}`, "Converse", map[string]any{
			"modelId": "arn:aws:bedrock:us-east-1::foundation-model/amazon.m-v1:0", "messages": []any{map[string]any{"role": "user", "content": []any{map[string]any{"text": "hi"}}}},
			"inferenceConfig": map[string]any{"temperature": 1.0}, "additionalModelRequestFields": map[string]any{"k": []any{int64(1), nil}},
		}},
		{"bedrock-runtime", "POST", "/model/amazon.m/invoke", "\x00any bytes", "InvokeModel", map[string]any{"modelId": "amazon.m", "body": []byte("\x00any bytes")}},
		{"bedrock-runtime", "GET", "/async-invoke?submitTimeAfter=2026-01-02T03:04:05Z", "", "ListAsyncInvokes", map[string]any{"submitTimeAfter": time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)}},
	} {
		into := map[string]any{}
		op, err := decode(load(t, c.model), c.method, c.target, "", c.body, &into)
		require.NoError(t, err, c.target)
		assert.Equal(t, c.op, op)
		assert.Equal(t, c.want, into)
	}
}

func TestDecodeRESTJSONRefuses(t *testing.T) {
	for _, c := range []struct {
		model, method, target, body, code, message string
		status                                     int
	}{
		{"eks", "POST", "/clusters", `{"name":`, "SerializationException", "The request body is not valid JSON.", 400},
		{"eks", "POST", "/clusters", `{"name":1}`, "SerializationException", "The member name must be a string, not the number 1.", 400},
		{"eks", "POST", "/tags/x", `{"tags":{"a":null}}`, "InvalidParameterException", "1 validation error detected: Value null at 'tags.a.member' failed to satisfy constraint: Member must not be null", 400},
		{"eks", "GET", "/clusters?maxResults=0", "", "InvalidParameterException", "1 validation error detected: Value '0' at 'maxResults' failed to satisfy constraint: Member must have value greater than or equal to 1", 400},
		{"eks", "GET", "/nothing", "", "UnknownOperationException", "There is no operation GET /nothing.", 404},
		{"eks", "GET", "/tags/arn:aws:eks:x:cluster/k", "", "UnknownOperationException", "There is no operation GET /tags/arn:aws:eks:x:cluster/k.", 404},
		{"bedrock-runtime", "POST", "/model/m/converse", `{"messages":[{"role":"user","content":[{"text":"a","newer":1},{"newer":{}}]}]}`, "ValidationException", "", 400},
		{"bedrock-runtime", "POST", "/model/m/invoke-with-bidirectional-stream", "x", "SerializationException",
			"The body of this operation is an event stream, which is not supported.", 400},
	} {
		_, err := decode(load(t, c.model), c.method, c.target, "", c.body, &map[string]any{})
		e := requireError(t, err, c.code, c.status)
		if c.message == "" {
			assert.Contains(t, e.Message, "'messages.1.member.content.2.member' failed to satisfy constraint: Member must have exactly one of the members: audio,")
			continue
		}
		assert.Equal(t, c.message, e.Message)
	}
}

func TestEncodeRESTJSON(t *testing.T) {
	s := load(t, "eks")
	w := httptest.NewRecorder()
	require.NoError(t, s.Encode(w, "DescribeCluster", map[string]any{"cluster": map[string]any{"name": "k", "createdAt": time.Unix(1700000000, 5e8)}}, requestID))
	assert.JSONEq(t, `{"cluster":{"name":"k","createdAt":1700000000.5}}`, w.Body.String())
	assert.Equal(t, http.Header{"Content-Type": {"application/json"}, "Content-Length": {fmt.Sprint(w.Body.Len())}, "X-Amzn-Requestid": {requestID}}, w.Header())

	for code, status := range map[string]int{"ResourceNotFoundException": 404, "ResourceInUseException": 409, "AccessDenied": 403, "Throttling": 429, "InternalFailure": 500} {
		w := httptest.NewRecorder()
		require.NoError(t, s.EncodeError(w, "CreateCluster", aws.Errorf(code, "m"), requestID))
		assert.Equal(t, status, w.Code, code)
		assert.Contains(t, w.Body.String(), `"message":"m"`)
	}
	w = httptest.NewRecorder()
	require.NoError(t, s.EncodeError(w, "CreateCluster", &aws.Error{Code: "ResourceInUseException", Message: "in use", Detail: map[string]any{"clusterName": "k"}}, requestID))
	assert.Equal(t, "ResourceInUseException", w.Header().Get("X-Amzn-ErrorType"))
	assert.JSONEq(t, `{"__type":"ResourceInUseException","message":"in use","Message":"in use","clusterName":"k"}`, w.Body.String())

	s = load(t, "bedrock-runtime")
	w = httptest.NewRecorder()
	require.NoError(t, s.Encode(w, "InvokeModel", map[string]any{"body": []byte("{}"), "contentType": "application/json"}, requestID))
	assert.Equal(t, "{}", w.Body.String())
	assert.Equal(t, []string{"application/json"}, w.Header()["Content-Type"], "the output says it")
	w = httptest.NewRecorder()
	require.NoError(t, s.Encode(w, "InvokeModel", map[string]any{"body": []byte("x")}, requestID))
	assert.Equal(t, []string{"application/octet-stream"}, w.Header()["Content-Type"])
}

func TestSDKTalksRESTJSON(t *testing.T) {
	s := load(t, "eks")
	created := time.Unix(1700000000, 0).UTC()
	var in map[string]any
	var token string
	c := sdkeks.New(transport(func(w http.ResponseWriter, r *http.Request, body []byte) {
		req, err := s.Match(r, body)
		require.NoError(t, err)
		in = map[string]any{}
		require.NoError(t, s.Decode(req, &in))
		token = req.IdempotencyToken()
		if req.Operation.Name == "DeleteCluster" {
			require.NoError(t, s.EncodeError(w, "DeleteCluster", &aws.Error{Code: "ResourceInUseException", Message: "in use", Detail: map[string]any{"nodegroupName": "n"}}, requestID))
			return
		}
		require.NoError(t, s.Encode(w, req.Operation.Name, map[string]any{"nodegroup": map[string]any{"nodegroupName": "n", "createdAt": created, "subnets": []any{}, "labels": map[string]any{"a": "b"}, "scalingConfig": map[string]any{"minSize": 1}}}, requestID))
	}))
	out, err := c.CreateNodegroup(&sdkeks.CreateNodegroupInput{ClusterName: new("k/1"), NodegroupName: new("n"), NodeRole: new("arn"), Subnets: []*string{new("subnet-1")}, Labels: map[string]*string{"a": new("b")}})
	require.NoError(t, err)
	assert.Equal(t, map[string]any{"clusterName": "k/1", "nodegroupName": "n", "nodeRole": "arn", "subnets": []any{"subnet-1"}, "labels": map[string]any{"a": "b"}, "clientRequestToken": token}, in)
	assert.NotEmpty(t, token)
	assert.Equal(t, &sdkeks.Nodegroup{NodegroupName: new("n"), CreatedAt: &created, Subnets: []*string{}, Labels: map[string]*string{"a": new("b")}, ScalingConfig: &sdkeks.NodegroupScalingConfig{MinSize: new(int64(1))}}, out.Nodegroup)
	_, err = c.DeleteCluster(&sdkeks.DeleteClusterInput{Name: new("k")})
	var inUse *sdkeks.ResourceInUseException
	require.ErrorAs(t, err, &inUse)
	assert.Equal(t, "in use n "+requestID+" 409", fmt.Sprint(inUse.Message(), " ", *inUse.NodegroupName, " ", inUse.RequestID(), " ", inUse.StatusCode()))
}

// brokenWriter fails after some bytes, as a connection that a client has closed.
type brokenWriter struct {
	httptest.ResponseRecorder
	left int
}

func (w *brokenWriter) Write(b []byte) (int, error) {
	if w.left -= len(b); w.left < 0 {
		return 0, errors.New("closed")
	}
	return len(b), nil
}

func TestEventStream(t *testing.T) {
	s := load(t, "bedrock-runtime")
	begin := func(w http.ResponseWriter) *wire.EventWriter {
		e, err := s.EncodeStream(w, "InvokeModelWithResponseStream", map[string]any{"contentType": "application/json"}, requestID)
		require.NoError(t, err)
		require.NoError(t, e.Send("chunk", map[string]any{"bytes": []byte("one")}))
		require.NoError(t, e.Send("chunk", map[string]any{}))
		return e
	}
	w := httptest.NewRecorder()
	e := begin(w)
	require.NoError(t, e.Fail(&aws.Error{Code: "ModelStreamErrorException", Message: "broken", Detail: map[string]any{"originalStatusCode": 500}}))
	require.NoError(t, e.Fail(aws.InternalFailure()))
	assert.True(t, w.Flushed)
	assert.Equal(t, http.Header{
		"Content-Type": {"application/vnd.amazon.eventstream"}, "X-Amzn-Bedrock-Content-Type": {"application/json"}, "X-Amzn-Requestid": {requestID},
	}, w.Header())
	stream := bytes.NewReader(w.Body.Bytes())
	for _, want := range []struct {
		headers map[string]any
		payload string
	}{
		{map[string]any{":message-type": "event", ":event-type": "chunk", ":content-type": "application/json"}, `{"bytes":"b25l"}`},
		{map[string]any{":message-type": "event", ":event-type": "chunk", ":content-type": "application/json"}, `{}`},
		{map[string]any{":message-type": "exception", ":exception-type": "modelStreamErrorException", ":content-type": "application/json"}, `{"message":"broken","originalStatusCode":500}`},
		{map[string]any{":message-type": "error", ":error-code": "InternalFailure", ":error-message": aws.InternalFailure().Message}, ``},
	} {
		m, err := eventstream.Read(stream, eventstream.MaxMessage)
		require.NoError(t, err)
		got := map[string]any{}
		for _, h := range m.Headers {
			got[h.Name] = h.Value
		}
		assert.Equal(t, want.headers, got)
		assert.Equal(t, want.payload, string(m.Payload))
	}
	_, err := eventstream.Read(stream, eventstream.MaxMessage)
	require.ErrorIs(t, err, io.EOF)

	require.Error(t, e.Send("nothing", nil))
	require.Error(t, e.Send("throttlingException", map[string]any{}))
	require.Error(t, e.Send("chunk", map[string]any{"bytes": 1}))
	_, err = s.EncodeStream(w, "InvokeModel", nil, requestID)
	require.Error(t, err)
	broken := &brokenWriter{left: 200}
	require.Error(t, begin(broken).Send("chunk", map[string]any{"bytes": []byte("xxxxxxxxx")}), "the client has gone")
}

// An operation of the JSON protocol tells what stands beside the stream in a first event.
func TestEventStreamOfJSON(t *testing.T) {
	s := load(t, "logs")
	w := httptest.NewRecorder()
	e, err := s.EncodeStream(w, "StartLiveTail", map[string]any{}, requestID)
	require.NoError(t, err)
	require.NoError(t, e.Send("sessionUpdate", map[string]any{"sessionResults": []any{}}))
	stream := bytes.NewReader(w.Body.Bytes())
	for _, want := range []string{"initial-response {}", `sessionUpdate {"sessionResults":[]}`} {
		m, err := eventstream.Read(stream, eventstream.MaxMessage)
		require.NoError(t, err)
		assert.Equal(t, want, fmt.Sprint(m.Get(":event-type"), " ", string(m.Payload)))
	}
}

func TestSDKReadsEventStreams(t *testing.T) {
	s := load(t, "bedrock-runtime")
	c := sdkbedrock.New(transport(func(w http.ResponseWriter, r *http.Request, body []byte) {
		req, err := s.Match(r, body)
		require.NoError(t, err)
		require.NoError(t, s.Decode(req, &map[string]any{}))
		e, err := s.EncodeStream(w, req.Operation.Name, nil, requestID)
		require.NoError(t, err)
		require.NoError(t, e.Send("messageStart", map[string]any{"role": "assistant"}))
		require.NoError(t, e.Send("contentBlockDelta", map[string]any{"contentBlockIndex": 0, "delta": map[string]any{"text": "é"}}))
		require.NoError(t, e.Fail(aws.Errorf("ThrottlingException", "slower")))
	}))
	out, err := c.ConverseStream(&sdkbedrock.ConverseStreamInput{ModelId: new("arn:aws:bedrock:us-east-1::foundation-model/amazon.m-v1:0"), Messages: []*sdkbedrock.Message{{Role: new("user"), Content: []*sdkbedrock.ContentBlock{{Text: new("hi")}}}}})
	require.NoError(t, err)
	stream := out.GetStream()
	assert.Equal(t, "assistant", *(<-stream.Events()).(*sdkbedrock.MessageStartEvent).Role)
	assert.Equal(t, "é", *(<-stream.Events()).(*sdkbedrock.ContentBlockDeltaEvent).Delta.Text)
	_, more := <-stream.Events()
	assert.False(t, more)
	var failure awserr.Error
	require.ErrorAs(t, stream.Err(), &failure)
	assert.Equal(t, "ThrottlingException slower", failure.Code()+" "+failure.Message())
	_ = stream.Close() // what it returns is the stream's error again
}
