package wire_test

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws/awserr"
	sdkquotas "github.com/aws/aws-sdk-go/service/servicequotas"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/models"
	"github.com/mulgadc/spinifex/foundation/aws/wire"
)

// jsonModel has every type of shape that a JSON body can hold.
func jsonModel(t require.TestingT, limits wire.Limits) *wire.Service {
	const doc = `{"metadata":{"protocol":"json","jsonVersion":"1.1","targetPrefix":"Kinds_1.0","apiVersion":"1","endpointPrefix":"kinds","serviceId":"Kinds"},
	"operations":{
		"Put":{"name":"Put","http":{"method":"POST","requestUri":"/"},"input":{"shape":"All"},"output":{"shape":"All"},"errors":[{"shape":"KindException"}]},
		"Ping":{"name":"Ping","http":{"method":"POST","requestUri":"/"}}},
	"shapes":{
		"All":{"type":"structure","members":{"B":{"shape":"Bool"},"I":{"shape":"Int"},"L":{"shape":"Long"},"F":{"shape":"Float"},"D":{"shape":"Double"},
			"T":{"shape":"Time"},"Iso":{"shape":"Time","timestampFormat":"iso8601"},"X":{"shape":"Bin"},"S":{"shape":"Str"},"Ss":{"shape":"Strs"},"M":{"shape":"IntMap"},
			"Again":{"shape":"All"},"Doc":{"shape":"Doc"},"renamed":{"shape":"Str","locationName":"Named"}}},
		"KindException":{"type":"structure","exception":true,"members":{"Message":{"shape":"Str"},"Needed":{"shape":"Int"}}},
		"AccessDeniedException":{"type":"structure","exception":true,"members":{"message":{"shape":"Str"}}},
		"InvalidParameterException":{"type":"structure","exception":true,"members":{"message":{"shape":"Str"}}},
		"Doc":{"type":"structure","document":true,"members":{}},
		"Strs":{"type":"list","member":{"shape":"Str"}},"IntMap":{"type":"map","key":{"shape":"Str"},"value":{"shape":"Int"}},
		"Str":{"type":"string","max":20},"Bool":{"type":"boolean"},"Int":{"type":"integer"},"Long":{"type":"long"},"Float":{"type":"float"},"Double":{"type":"double"},"Time":{"type":"timestamp"},"Bin":{"type":"blob"}}}`
	var m models.Service
	require.NoError(t, json.Unmarshal([]byte(doc), &m))
	require.NoError(t, m.Resolve())
	s, err := wire.New(&m, limits)
	require.NoError(t, err)
	return s
}

func decodeJSON(s *wire.Service, op, body string) (got map[string]any, unknown []string, err error) {
	r := httptest.NewRequest("POST", "/", strings.NewReader(body))
	r.Header.Set("X-Amz-Target", s.Model().Metadata.TargetPrefix+"."+op)
	req, err := s.Match(r, []byte(body))
	if err != nil {
		return nil, nil, err
	}
	got = map[string]any{}
	err = s.Decode(req, &got)
	return got, req.Unknown(), err
}

func TestDecodeJSONKinds(t *testing.T) {
	s := jsonModel(t, wire.Limits{})
	got, unknown, err := decodeJSON(s, "Put", ` {"B":true,"I":-7,"L":9007199254740993,"F":1.5,"D":"-Infinity","T":1700000000.25,"Iso":"2026-01-02T03:04:05Z",
		"X":"aGk=","S":"é\n","Ss":["a",""],"M":{"k":1e2},"Again":{"Again":null,"Ss":[]},"Doc":{"a":[1,2.5,null,{"b":"c"}]},"Named":"n"} `)
	require.NoError(t, err)
	assert.Empty(t, unknown)
	assert.Equal(t, map[string]any{
		"B": true, "I": int64(-7), "L": int64(9007199254740993), "F": 1.5, "D": got["D"], "T": time.Unix(1700000000, 25e7).UTC(),
		"Iso": time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), "X": []byte("hi"), "S": "é\n", "Ss": []any{"a", ""}, "M": map[string]any{"k": int64(100)},
		"Again": map[string]any{"Ss": []any{}}, "Doc": map[string]any{"a": []any{int64(1), 2.5, nil, map[string]any{"b": "c"}}}, "renamed": "n",
	}, got)
	assert.True(t, math.IsInf(got["D"].(float64), -1))

	for _, empty := range []string{"", "{}", "null", " { } "} {
		got, _, err := decodeJSON(s, "Put", empty)
		require.NoError(t, err, "%q", empty)
		assert.Empty(t, got)
	}
	got, _, err = decodeJSON(s, "Ping", "whatever")
	require.NoError(t, err, "an operation without input reads no body")
	assert.Empty(t, got)
}

func TestDecodeJSONPassesOverUnknownMembers(t *testing.T) {
	s := jsonModel(t, wire.Limits{})
	got, unknown, err := decodeJSON(s, "Put", `{"New":{"a":[{"b":[]}],"B":false},"B":true,"Again":{"renamed":1},"b":[[1],2]}`)
	require.NoError(t, err)
	assert.Equal(t, map[string]any{"B": true, "Again": map[string]any{}}, got)
	assert.Equal(t, []string{"All.New", "All.renamed", "All.b"}, unknown)

	var many []string
	for i := range 100 {
		many = append(many, fmt.Sprintf(`"n%d":0`, i))
	}
	_, unknown, err = decodeJSON(s, "Put", "{"+strings.Join(many, ",")+"}")
	require.NoError(t, err)
	assert.Len(t, unknown, 20)
}

func TestDecodeJSONRefuses(t *testing.T) {
	s := jsonModel(t, wire.Limits{Depth: 4, Members: 10})
	for body, message := range map[string]string{
		`{`:                         "The request body is not valid JSON.",
		`{"B":tru}`:                 "The request body is not valid JSON.",
		`{"B" true}`:                "The request body is not valid JSON.",
		`{"B":true,}`:               "The request body is not valid JSON.",
		`{"B":true}}`:               "The request body has extra data after its JSON document.",
		`{} {}`:                     "The request body has extra data after its JSON document.",
		"{\"S\":\"\xff\"}":          "The request body is not valid UTF-8.",
		`[]`:                        "The request body must be a JSON object, not a JSON array.",
		`"x"`:                       "The request body must be a JSON object, not a string.",
		`{"B":"true"}`:              "The member B must be true or false, not a string.",
		`{"B":1}`:                   "The member B must be true or false, not the number 1.",
		`{"I":"1"}`:                 "The member I must be a whole number from -2147483648 to 2147483647, not a string.",
		`{"I":1.5}`:                 "The member I must be a whole number from -2147483648 to 2147483647, not the number 1.5.",
		`{"I":2147483648}`:          "The member I must be a whole number from -2147483648 to 2147483647, not the number 2147483648.",
		`{"L":9223372036854775808}`: "The member L must be a whole number from -9223372036854775808 to 9223372036854775807, not the number 9223372036854775808.",
		`{"F":"1"}`:                 "The member F must be a number, not a string.",
		`{"D":1e999}`:               "The member D must be a number, not the number 1e999.",
		`{"S":1}`:                   "The member S must be a string, not the number 1.",
		`{"S":{}}`:                  "The member S must be a string, not a JSON object.",
		`{"S":true}`:                "The member S must be a string, not a boolean.",
		`{"T":true}`:                "The member T must be a timestamp: seconds since 1970 as a number, not a boolean.",
		`{"T":"yesterday"}`:         "The member T must be a timestamp such as 2006-01-02T15:04:05Z.",
		`{"T":1e300}`:               "The member T must be a timestamp: seconds since 1970 as a number, not the number 1e300.",
		`{"X":"%%"}`:                "The member X must be base64 text.",
		`{"Ss":"a"}`:                "The member Ss must be a JSON array, not a string.",
		`{"Ss":[1]}`:                "An element of the member Ss must be a string, not the number 1.",
		`{"M":{"a":"b"}}`:           "The value of the key a must be a whole number from -2147483648 to 2147483647, not a string.",
		`{"M":[]}`:                  "The member M must be a JSON object, not a JSON array.",
		`{"M":{"a":1,"a":2}}`:       "The key a is given more than once.",
		`{"S":"a","S":"b"}`:         "The member S is given more than once.",
		`{"Doc":{"a":1,"a":2}}`:     "The key a is given more than once.",
		`{"Doc":1e999}`:             "The number 1e999 is out of range.",
		`{"No":[[[[]]]]}`:           "The request body is nested deeper than 4 levels.",
		`{"Doc":[[[[]]]]}`:          "The request body is nested deeper than 4 levels.",
		`{"Ss":["` + strings.Repeat(`","`, 20) + `"]}`: "The request body has more than 10 values.",
	} {
		_, _, err := decodeJSON(s, "Put", body)
		assert.Equal(t, message, requireError(t, err, "SerializationException", 400).Message, body)
	}
	// What parses but does not fit the model has the service's own code.
	for body, message := range map[string]string{
		`{"Ss":["a",null]}`:                       "1 validation error detected: Value null at 'ss.2.member' failed to satisfy constraint: Member must not be null",
		`{"M":{"a":null}}`:                        "1 validation error detected: Value null at 'm.a.member' failed to satisfy constraint: Member must not be null",
		`{"S":"` + strings.Repeat("x", 21) + `"}`: "1 validation error detected: Value '" + strings.Repeat("x", 21) + "' at 's' failed to satisfy constraint: Member must have length less than or equal to 20",
	} {
		_, _, err := decodeJSON(s, "Put", body)
		assert.Equal(t, message, requireError(t, err, "InvalidParameterException", 400).Message, body)
	}
}

func TestJSONTargets(t *testing.T) {
	s := jsonModel(t, wire.Limits{})
	for _, c := range []struct{ method, target string }{
		{"POST", ""}, {"POST", "Put"}, {"POST", "Kinds_1.0"}, {"POST", "Kinds_1.0."}, {"POST", "Kinds_1.0.put"}, {"POST", "Kinds_2.0.Put"},
		{"GET", "Kinds_1.0.Put"}, {"POST", "Kinds_1.0.Put.Put"}, {"POST", strings.Repeat("x", 5000)},
	} {
		r := httptest.NewRequest(c.method, "/", nil)
		r.Header.Set("X-Amz-Target", c.target)
		_, err := s.Match(r, nil)
		e := requireError(t, err, "UnknownOperationException", 400)
		assert.Less(t, len(e.Message), 2200)
	}
	requireError(t, s.NotServed("Put"), "UnknownOperationException", 400)
}

func TestEncodeJSON(t *testing.T) {
	s := jsonModel(t, wire.Limits{})
	w := httptest.NewRecorder()
	require.NoError(t, s.Encode(w, "Put", map[string]any{
		"B": false, "I": 7, "L": int64(1) << 60, "F": float32(1.2), "D": 0.1, "T": time.Unix(1700000000, 0), "Iso": time.Unix(1700000000, 5e6), "X": []byte("hi"),
		"S": "<a & b> \"\u2028é\x01", "Ss": []string{}, "M": map[string]int{"b": 2, "a": 1}, "Again": map[string]any{"T": time.Unix(0, 25e7)},
		"Doc": map[string]any{"z": []any{nil, 1, "<"}}, "renamed": "n",
	}, requestID))
	assert.Equal(t, http.Header{
		"Content-Type": {"application/x-amz-json-1.1"}, "Content-Length": {fmt.Sprint(w.Body.Len())}, "X-Amzn-Requestid": {requestID},
	}, w.Header())
	assert.Equal(t, `{"Again":{"T":0.250},"B":false,"D":0.1,"Doc":{"z":[null,1,"<"]},"F":1.2,"I":7,"Iso":"2023-11-14T22:13:20.005Z","L":1152921504606846976,`+
		`"M":{"a":1,"b":2},"S":"<a & b> \"\u2028é\u0001","Ss":[],"T":1700000000,"X":"aGk=","Named":"n"}`, w.Body.String())

	w = httptest.NewRecorder()
	require.NoError(t, s.Encode(w, "Put", nil, requestID))
	assert.Equal(t, `{}`, w.Body.String())
	w = httptest.NewRecorder()
	require.NoError(t, s.Encode(w, "Ping", nil, requestID))
	assert.Empty(t, w.Body.String())
	require.Error(t, s.Encode(httptest.NewRecorder(), "Put", map[string]any{"Ss": []any{"a", nil}}, requestID))
	require.Error(t, s.Encode(httptest.NewRecorder(), "Put", map[string]any{"I": "x"}, requestID))
}

func TestEncodeJSONErrors(t *testing.T) {
	s := jsonModel(t, wire.Limits{})
	for _, c := range []struct {
		e      *aws.Error
		status int
		body   string
	}{
		{aws.Errorf("KindException", "of a <kind>"), 400, `{"__type":"KindException","message":"of a <kind>","Message":"of a <kind>"}`},
		{&aws.Error{Code: "KindException", Message: "m", Detail: map[string]any{"Needed": 3, "Message": "other"}}, 400, `{"__type":"KindException","message":"m","Message":"m","Needed":3}`},
		{&aws.Error{Code: "KindException", Message: "m", Detail: map[string]any{"Needed": "x"}}, 400, `{"__type":"KindException","message":"m","Message":"m"}`},
		{&aws.Error{Code: "AccessDenied", Message: "m", Status: 403}, 400, `{"__type":"AccessDeniedException","message":"m","Message":"m"}`},
		{aws.InternalFailure(), 500, `{"__type":"InternalFailure","message":"The request processing has failed because of an unknown error.","Message":"The request processing has failed because of an unknown error."}`},
		{aws.Unavailable("m"), 503, `{"__type":"ServiceUnavailableException","message":"m","Message":"m"}`},
	} {
		w := httptest.NewRecorder()
		require.NoError(t, s.EncodeError(w, "Put", c.e, requestID))
		assert.Equal(t, c.status, w.Code, c.e.Code)
		assert.Equal(t, c.body, w.Body.String())
		var doc struct {
			Type string `json:"__type"`
		}
		require.NoError(t, json.Unmarshal(w.Body.Bytes(), &doc))
		assert.Equal(t, doc.Type, w.Header().Get("X-Amzn-Errortype"))
		assert.Equal(t, "application/x-amz-json-1.1", w.Header().Get("Content-Type"))
	}
}

func TestSDKReadsJSONErrors(t *testing.T) {
	s := load(t, "service-quotas")
	c := sdkquotas.New(transport(func(w http.ResponseWriter, _ *http.Request, _ []byte) {
		require.NoError(t, s.EncodeError(w, "GetServiceQuota", aws.Errorf("NoSuchResourceException", "There is no such quota."), requestID))
	}))
	_, err := c.GetServiceQuota(&sdkquotas.GetServiceQuotaInput{})
	var failure awserr.RequestFailure
	require.ErrorAs(t, err, &failure)
	assert.Equal(t, "NoSuchResourceException", failure.Code())
	assert.Equal(t, "There is no such quota.", failure.Message())
	assert.Equal(t, requestID, failure.RequestID())
	assert.Equal(t, 400, failure.StatusCode())
}
