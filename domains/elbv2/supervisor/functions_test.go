package supervisor

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
)

func testFunctions() *functions {
	config := &dataplane.Config{Groups: []dataplane.Group{
		{ID: "single", ARN: "arn", IdleTimeout: 60, Function: &dataplane.Function{}},
		{ID: "multi", ARN: "arn", IdleTimeout: 60, Function: &dataplane.Function{MultiValue: true}},
	}}
	return newFunctions(func() *dataplane.Config { return config })
}

func serveFunction(f *functions, group, body string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodPost, "/a%20b?x=1&x=%32", strings.NewReader(body))
	r.Header = http.Header{dataplane.GroupHeader: {group}, "Accept": {"one", "two"}}
	w := httptest.NewRecorder()
	f.ServeHTTP(w, r)
	return w
}

func TestFunctions_EventFormats(t *testing.T) {
	const common = `"requestContext":{"elb":{"targetGroupArn":"arn"}},"httpMethod":"POST","path":"/a%20b",
		"body":"aGk=","isBase64Encoded":true}`
	for group, want := range map[string]string{
		"single": `{"headers":{"accept":"two","host":"example.com"},"queryStringParameters":{"x":"%32"},` + common,
		"multi": `{"multiValueHeaders":{"accept":["one","two"],"host":["example.com"]},
			"multiValueQueryStringParameters":{"x":["1","%32"]},` + common,
	} {
		synctest.Test(t, func(t *testing.T) {
			f := testFunctions()
			served := make(chan *httptest.ResponseRecorder)
			go func() { served <- serveFunction(f, group, "hi") }()
			fetched := httptest.NewRecorder()
			f.fetch(fetched, httptest.NewRequest(http.MethodGet, "/", nil))
			var invocation dataplane.Invocation
			require.NoError(t, json.Unmarshal(fetched.Body.Bytes(), &invocation))
			assert.JSONEq(t, want, string(invocation.Event))
			f.answer(invocation.ID, []byte(`{"statusCode":201,"headers":{"a":"single"},"multiValueHeaders":{"a":["multi"]}}`))
			w := <-served
			assert.Equal(t, http.StatusCreated, w.Code)
			assert.Equal(t, []string{group}, w.Header()["A"])
		})
	}
}

func TestFunctions_Failures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := testFunctions()
		assert.Equal(t, http.StatusServiceUnavailable, serveFunction(f, "unknown", "").Code)
		assert.Equal(t, http.StatusRequestEntityTooLarge, serveFunction(f, "single", strings.Repeat("x", 1<<20+1)).Code)
		assert.Equal(t, http.StatusBadGateway, serveFunction(f, "single", "").Code, "nobody fetches it")
		go func() { <-f.pending }()
		assert.Equal(t, http.StatusBadGateway, serveFunction(f, "single", "").Code, "nobody answers it")
	})
}
