package fronts

import (
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/aws/credentials"
	v4 "github.com/aws/aws-sdk-go/aws/signer/v4"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/aws/aws-sdk-go/service/lambda"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws/httpevent"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/lambdalab"
)

func (s *site) createURL(function, authType, mode string) string {
	return *elblab.Try(s.Lambda.CreateFunctionUrlConfig(&lambda.CreateFunctionUrlConfigInput{
		FunctionName: &function, AuthType: &authType, InvokeMode: &mode,
		Cors: &lambda.Cors{AllowOrigins: aws.StringSlice([]string{"https://example.com"})},
	})).Must(s.T).FunctionUrl
}

// publish adds the two statements that AWS documents for the auth type NONE. The SDK lacks a member of the second.
func (s *site) publish(function string) {
	for _, statement := range []string{
		`{"StatementId":"url","Action":"lambda:InvokeFunctionUrl","Principal":"*","FunctionUrlAuthType":"NONE"}`,
		`{"StatementId":"invoke","Action":"lambda:InvokeFunction","Principal":"*","InvokedViaFunctionUrl":true}`,
	} {
		path := "/2015-03-31/functions/" + function + "/policy"
		answer := s.Node.Send("lambda", http.MethodPost, path, "application/json", statement)
		require.Equal(s.T, http.StatusCreated, answer.Status, answer.Body)
	}
}

func publicURL(t *testing.T, s *site) {
	s.Deploy("public", lambdalab.Behavior{RespondWithBody: true})
	address, client := s.createURL("public", "NONE", "BUFFERED"), s.gatewayClient()
	const page = `{"statusCode":201,"headers":{"content-type":"text/html"},"cookies":["a=1"],"body":"<p>"}`
	assert.Equal(t, http.StatusForbidden, send(t, client, newRequest(t, "POST", address, page)).status)

	s.publish("public")
	r := newRequest(t, "PUT", address+"health", page)
	r.Header.Set("Authorization", "AWS4-HMAC-SHA256 is the function's business")
	r.Header.Set("Origin", "https://example.com")
	got := send(t, client, r)
	require.Equal(t, http.StatusCreated, got.status, got.body)
	assert.Equal(t, "<p>", got.body)
	assert.Equal(t, "a=1", got.header.Get("Set-Cookie"))
	assert.Equal(t, "https://example.com", got.header.Get("Access-Control-Allow-Origin"))
	assert.Empty(t, got.header.Get("Content-Security-Policy"))

	parsed, err := url.Parse(address)
	require.NoError(t, err)
	id, _, _ := strings.Cut(parsed.Host, ".")
	got = send(t, client, newRequest(t, "POST", s.Node.Endpoint()+"/_/lambda-url/"+id+"/", page))
	assert.Equal(t, "<p>", got.body)
	assert.Contains(t, got.header.Get("Content-Security-Policy"), "sandbox")
	assert.Empty(t, got.header.Get("Set-Cookie"))

	for body, status := range map[string]int{`{"statusCode":7}`: 502, strings.Repeat("x", 6<<20+1): 413} {
		assert.Equal(t, status, send(t, client, newRequest(t, "POST", address, body)).status)
	}
	elblab.Try(s.Lambda.DeleteFunctionUrlConfig(&lambda.DeleteFunctionUrlConfigInput{FunctionName: new("public")})).Must(t)
	assert.Equal(t, http.StatusForbidden, send(t, client, newRequest(t, "POST", address, page)).status)
}

func signedURL(t *testing.T, s *site) {
	s.Deploy("signed", lambdalab.Behavior{HTTP: true})
	address, client := s.createURL("signed", "AWS_IAM", "BUFFERED"), s.gatewayClient()
	s.publish("signed") // which grants nothing for this auth type
	post := func(as *credentials.Credentials, service, signedBody string) reply {
		r := newRequest(t, "POST", address+"a%20b?x=1&x=2", "{}")
		signer := v4.NewSigner(as, func(signer *v4.Signer) { signer.DisableRequestBodyOverwrite = true })
		elblab.Try(signer.Sign(r, strings.NewReader(signedBody), service, "us-east-1", time.Now())).Must(t)
		return send(t, client, r)
	}
	admin := s.Node.Session().Config.Credentials
	var event httpevent.EventV2
	post(admin, "lambda", "{}").decodeEvent(t, &event)
	assert.Equal(t, "/a%20b", event.RawPath)
	assert.Equal(t, "1,2", event.QueryStringParameters["x"])
	assert.Equal(t, "{}", event.Body)
	assert.NotContains(t, event.Headers, "authorization")
	assert.Contains(t, string(elblab.Try(json.Marshal(event.RequestContext.Authorizer)).Must(t)), `"userArn":"arn:aws:`)

	elblab.Try(s.IAM.CreateUser(&iam.CreateUserInput{UserName: new("nobody")})).Must(t)
	key := elblab.Try(s.IAM.CreateAccessKey(&iam.CreateAccessKeyInput{UserName: new("nobody")})).Must(t).AccessKey
	nobody := credentials.NewStaticCredentials(*key.AccessKeyId, *key.SecretAccessKey, "")
	for name, got := range map[string]reply{
		"unsigned":      send(t, client, newRequest(t, "GET", address, "")),
		"other service": post(admin, "sqs", "{}"),
		"other body":    post(admin, "lambda", "[]"),
		"no permission": post(nobody, "lambda", "{}"),
	} {
		assert.Equal(t, http.StatusForbidden, got.status, name)
	}
}

func streamedURL(t *testing.T, s *site) {
	const contentType = "application/vnd.awslambda.http-integration-response"
	prelude := `{"statusCode":202,"headers":{"x-mode":"stream"}}` + strings.Repeat("\x00", 8)
	s.Deploy("streamed", lambdalab.Behavior{
		ContentType: contentType, Stream: []string{prelude + "one", "two"}, Pause: 100 * time.Millisecond,
		If: "please-fail", Fail: "on purpose",
	})
	address, client := s.createURL("streamed", "NONE", "RESPONSE_STREAM"), s.gatewayClient()
	s.publish("streamed")
	got := send(t, client, newRequest(t, "GET", address, ""))
	assert.Equal(t, http.StatusAccepted, got.status)
	assert.Equal(t, "stream", got.header.Get("X-Mode"))
	assert.Equal(t, "onetwo", got.body)

	response, err := client.Do(newRequest(t, "GET", address+"please-fail", ""))
	require.NoError(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	assert.Equal(t, "onetwo", string(body), "the chunks arrive before the function ends")
	assert.ErrorIs(t, err, io.ErrUnexpectedEOF)
}
