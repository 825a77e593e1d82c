package urls

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/domains/lambda"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
)

// fixture is a URL with its gate and its function.
type fixture struct {
	hosted.SiteGate
	url    lambda.URL
	body   []byte
	denied string
	// The function streams chunks if there are any, and then returns result or err.
	contentType string
	chunks      []string
	result      lambdaapi.Result
	err         error
	invoked     int
}

func newFixture() *fixture {
	return &fixture{
		url:    lambda.URL{AuthType: api.FunctionUrlAuthTypeNONE, Facts: &aws.Facts{}},
		result: lambdaapi.Result{Payload: []byte(`{"statusCode":201,"body":"made"}`)},
	}
}

func (f *fixture) Name(string)                                {}
func (f *fixture) Audit(context.Context, hosted.Event, error) {}
func (f *fixture) ReadBody(int64) ([]byte, error)             { return f.body, nil }

func (f *fixture) Anonymous(string) (*aws.Call, error) {
	return &aws.Call{Principal: aws.Anonymous}, nil
}

func (f *fixture) Permit(_ context.Context, need aws.Permission, _ aws.ResourcePolicy) error {
	if need.Action == f.denied {
		return &aws.Error{Status: http.StatusForbidden, Message: "arn:secret"}
	}
	return nil
}

func (f *fixture) Invoke(_ context.Context, in lambdaapi.Request) (*lambdaapi.Result, error) {
	f.invoked++
	if f.chunks != nil {
		w := in.Stream(f.contentType)
		for _, chunk := range f.chunks {
			_, _ = io.WriteString(w, chunk)
		}
	}
	return &f.result, f.err
}

func (f *fixture) send(method string, header ...string) *httptest.ResponseRecorder {
	find := func(context.Context, string) (*lambda.URL, error) { return &f.url, nil }
	s := &Service{find: find, invoker: f, log: slog.New(slog.DiscardHandler)}
	r := httptest.NewRequest(method, "/", nil)
	for pair := range slices.Chunk(header, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	w := httptest.NewRecorder()
	s.serve(w, r, hosted.Visit{Gate: f})
	return w
}

func TestServe_Errors(t *testing.T) {
	for name, c := range map[string]struct {
		change          func(*fixture)
		status, invoked int
	}{
		"success":        {func(*fixture) {}, 201, 1},
		"no URL grant":   {func(f *fixture) { f.denied = "lambda:InvokeFunctionUrl" }, 403, 0},
		"no invoke":      {func(f *fixture) { f.denied = "lambda:InvokeFunction" }, 403, 0},
		"unsigned":       {func(f *fixture) { f.url.AuthType = "AWS_IAM" }, 403, 0},
		"base64 too big": {func(f *fixture) { f.body = make([]byte, 5<<20) }, 413, 0},
		"throttled":      {func(f *fixture) { f.err = aws.Errorf(api.CodeTooManyRequestsException, "arn:secret") }, 429, 1},
		"outage":         {func(f *fixture) { f.err = aws.Unavailable("arn:secret") }, 503, 1},
		"function error": {func(f *fixture) { f.result.FunctionError = "Unhandled" }, 502, 1},
		"malformed":      {func(f *fixture) { f.result.Payload = []byte(`{"statusCode":"arn:secret"}`) }, 502, 1},
	} {
		f := newFixture()
		c.change(f)
		w := f.send(http.MethodPost)
		assert.Equal(t, c.status, w.Code, name)
		assert.Equal(t, c.invoked, f.invoked, name)
		assert.NotContains(t, w.Body.String(), "arn:secret", name)
	}
}

func TestServe_Stream(t *testing.T) {
	f := newFixture()
	f.url.InvokeMode = api.InvokeModeResponseStream
	f.contentType = preludeType
	f.chunks = []string{`{"statusCode":202,"head`, `ers":{"a":"b"}}` + preludeEnd[:3], preludeEnd[3:] + "one", "two"}
	w := f.send(http.MethodGet)
	assert.Equal(t, http.StatusAccepted, w.Code)
	assert.Equal(t, "b", w.Header().Get("A"))
	assert.Equal(t, "onetwo", w.Body.String())

	f.result.FunctionError = "Unhandled"
	assert.PanicsWithValue(t, http.ErrAbortHandler, func() { f.send(http.MethodGet) })

	f.result.FunctionError = ""
	for _, prelude := range []string{"{}", "no JSON" + preludeEnd, strings.Repeat(" ", maxPrelude) + "{}" + preludeEnd} {
		f.chunks = []string{prelude}
		assert.Equal(t, http.StatusBadGateway, f.send(http.MethodGet).Code)
	}

	f.contentType = "text/event-stream"
	f.chunks = []string{}
	assert.Equal(t, "text/event-stream", f.send(http.MethodGet).Header().Get("Content-Type"))
}

func TestServe_CORS(t *testing.T) {
	const origin, allowOrigin = "https://app.example.com", "Access-Control-Allow-Origin"
	f := newFixture()
	f.url.CORS = &api.Cors{
		AllowOrigins: []string{origin}, AllowMethods: []string{"PUT"}, AllowHeaders: []string{"X-Token"},
	}
	f.result.Payload = []byte(`{"statusCode":200,"headers":{"access-control-allow-origin":"*"}}`)
	preflight := func(from, method, headers string) string {
		w := f.send(http.MethodOptions,
			"Origin", from, "Access-Control-Request-Method", method, "Access-Control-Request-Headers", headers)
		return w.Header().Get(allowOrigin)
	}
	assert.Equal(t, origin, preflight(origin, "PUT", "x-token"))
	assert.Empty(t, preflight(origin, "DELETE", ""))
	assert.Empty(t, preflight(origin, "PUT", "x-token, x-other"))
	assert.Empty(t, preflight(origin+".example.org", "PUT", ""))
	assert.Zero(t, f.invoked)

	assert.Equal(t, []string{origin}, f.send(http.MethodPut, "Origin", origin).Header()[allowOrigin])
	assert.Empty(t, f.send(http.MethodPut, "Origin", "https://example.org").Header()[allowOrigin])
	f.url.CORS = &api.Cors{}
	assert.Equal(t, "*", f.send(http.MethodPut, "Origin", origin).Header().Get(allowOrigin))
}
