package targets

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const testEvent = `{"id":"e1","detail":{"who":"A \"B\" <c>","n":12345678901234567890,"items":[{"k":"x"},{"k":"y"}]}}`

func testVariables() map[string]string {
	return map[string]string{"who": "$.detail.who", "n": "$.detail.n", "items": "$.detail.items", "none": "$.missing"}
}

func TestInput_Apply(t *testing.T) {
	d := &Delivery{Payload: testEvent, SourceARN: "arn:aws:events:r:1:rule/bus/orders", Time: time.Unix(0, 0)}
	for path, want := range map[string]string{
		"$":                   testEvent,
		"$.detail.n":          "12345678901234567890",
		"$.detail.items[1].k": `"y"`,
		"$.detail.items[*].k": `["x","y"]`,
		"$.detail.items[2]":   "{}",
		"$.id.deeper":         "{}",
	} {
		require.NoError(t, Input{Path: path}.Check())
		got, err := Input{Path: path}.apply(t.Context(), d)
		require.NoError(t, err)
		assert.Equal(t, want, got, path)
	}
	for template, want := range map[string]string{
		`<who> has <n>`:                         `A "B" <c> has 12345678901234567890`,
		`"<who>!"`:                              `"A \"B\" <c>!"`,
		`{"a":<who>,"b":"\"<n>\"","c":<none>}`:  `{"a":"A \"B\" <c>","b":"\"12345678901234567890\"","c":""}`,
		`{"a":<items>,"b":"<items>"}`:           `{"a":[{"k":"x"},{"k":"y"}],"b":"[{k:x},{k:y}]"}`,
		`[<aws.events.rule-name>, "1 < 2"]`:     `["orders", "1 < 2"]`,
		`{"e":<aws.events.event>}`:              `{"e":{"id":"e1"}}`,
		`{"e":<aws.events.event.json>}`:         `{"e":` + testEvent + `}`,
		`at <aws.events.event.ingestion-time>.`: `at 1970-01-01T00:00:00.000Z.`,
	} {
		in := Input{Template: template, Variables: testVariables()}
		require.NoError(t, in.Check(), template)
		got, err := in.apply(t.Context(), d)
		require.NoError(t, err)
		assert.Equal(t, want, got, template)
	}
}

func TestInput_CheckRejects(t *testing.T) {
	for _, in := range []Input{
		{Constant: "not JSON"},
		{Path: "detail"},
		{Path: "$['detail']"},
		{Template: "<a>", Variables: map[string]string{"a": "$..b"}},
		{Template: "<undeclared>"},
		{Template: "<aws.events.unknown>"},
		{Template: `{<who>: 1}`, Variables: testVariables()},
		{Template: `{"a": <who>`, Variables: testVariables()},
	} {
		assert.Error(t, in.Check(), "%+v", in)
	}
}

func TestInput_ResultIsBounded(t *testing.T) {
	in := Input{Template: strings.Repeat("<a>", 2000), Variables: map[string]string{"a": "$.a"}}
	_, err := in.apply(t.Context(), &Delivery{Payload: `{"a":"` + strings.Repeat("x", 200<<10) + `"}`})
	assert.ErrorContains(t, err, "more than")
}

func TestPredefined_EventWithoutDetail(t *testing.T) {
	value := predefined("aws.events.event", &Delivery{Payload: `{"detail-type": "Sold", "detail": {}}`})
	assert.JSONEq(t, `{"detailType": "Sold"}`, string(value))
}
