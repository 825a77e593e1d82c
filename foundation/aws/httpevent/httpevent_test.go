package httpevent

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func sampleRequest() Request {
	r := httptest.NewRequest(http.MethodPost, "https://id.example.com:8443/a%2Fb?x=1&x=2&y=a+b;c&z=%zz", nil)
	r.Header = http.Header{
		"Cookie": {"a=1; b=2"}, "Accept": {"one", "two"}, "Connection": {"close"}, "Content-Type": {"text/plain"},
		"X-Forwarded-For": {"10.0.0.1"}, "X-Forwarded-Proto": {"gopher"},
	}
	at := time.Date(2026, 3, 12, 19, 3, 58, 0, time.UTC)
	return Request{HTTP: r, Body: []byte("hello"), Time: at, Account: "1", APIID: "id", RequestID: "r"}
}

func TestRequest_V2(t *testing.T) {
	encoded, err := json.Marshal(sampleRequest().V2())
	require.NoError(t, err)
	assert.JSONEq(t, `{
		"version": "2.0", "routeKey": "$default", "rawPath": "/a%2Fb", "rawQueryString": "x=1&x=2&y=a+b;c&z=%zz",
		"cookies": ["a=1", "b=2"], "queryStringParameters": {"x": "1,2", "y": "a b;c", "z": "%zz"},
		"headers": {"accept": "one,two", "content-type": "text/plain", "cookie": "a=1; b=2",
			"host": "id.example.com:8443", "x-forwarded-for": "10.0.0.1, 192.0.2.1", "x-forwarded-port": "443",
			"x-forwarded-proto": "https"},
		"requestContext": {"accountId": "1", "apiId": "id", "domainName": "id.example.com", "domainPrefix": "id",
			"http": {"method": "POST", "path": "/a/b", "protocol": "HTTP/1.1", "sourceIp": "192.0.2.1", "userAgent": ""},
			"requestId": "r", "routeKey": "$default", "stage": "$default", "time": "12/Mar/2026:19:03:58 +0000",
			"timeEpoch": 1773342238000},
		"body": "hello", "isBase64Encoded": false}`, string(encoded))
}

func TestRequest_V1(t *testing.T) {
	in := sampleRequest()
	in.RouteKey = "POST /{name}"
	in.Body = []byte{0xff}
	event := in.V1()
	assert.Equal(t, "/{name}", event.Resource)
	assert.Equal(t, "two", event.Headers["Accept"])
	assert.Equal(t, []string{"1", "2"}, event.MultiValueQueryStringParameters["x"])
	assert.Equal(t, "/w==", *event.Body)
	assert.True(t, event.IsBase64Encoded)
	assert.Nil(t, event.PathParameters)
}

func TestParseV2_Responses(t *testing.T) {
	inferred := http.Header{"Content-Type": {"application/json"}}
	for payload, want := range map[string]Response{
		`"text"`:  {200, inferred, []byte("text")},
		`{"a":1}`: {200, inferred, []byte(`{"a":1}`)},
		`null`:    {200, inferred, []byte("null")},
		`{"statusCode":"201","body":"aGk=","isBase64Encoded":true,"cookies":["a=1","b=2"],
			"headers":{"n":1,"gone":null,"content-length":"9","transfer-encoding":"chunked"}}`: {
			201, http.Header{"N": {"1"}, "Set-Cookie": {"a=1", "b=2"}}, []byte("hi"),
		},
	} {
		got, err := ParseV2([]byte(payload))
		require.NoError(t, err, payload)
		assert.Equal(t, want, *got, payload)
	}
}

func TestParseV1_Malformed(t *testing.T) {
	for _, payload := range []string{
		``, `"text"`, `{}`, `{"statusCode":101}`, `{"statusCode":1000}`, `{"statusCode":200,"headers":{"a":"x\r\ny: z"}}`,
		`{"statusCode":200,"headers":{"a b":"x"}}`, `{"statusCode":200,"headers":{"a":[]}}`,
		`{"statusCode":200,"body":"*","isBase64Encoded":true}`,
	} {
		_, err := ParseV1([]byte(payload))
		assert.Error(t, err, payload)
	}
}

func TestParseV1_MergesHeaders(t *testing.T) {
	payload := []byte(`{"statusCode":200,"headers":{"a":"1","b":"3"},"multiValueHeaders":{"a":["1","2"]}}`)
	merged, err := ParseV1(payload)
	require.NoError(t, err)
	assert.Equal(t, http.Header{"A": {"1", "2"}, "B": {"3"}}, merged.Header)
	single, err := ParseBalancer(payload, false)
	require.NoError(t, err)
	assert.Equal(t, http.Header{"A": {"1"}, "B": {"3"}}, single.Header)
}
