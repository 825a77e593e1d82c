package targets

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	api "github.com/mulgadc/spinifex/foundation/aws/api/events"
)

func TestNewDeliveryRequest_RepeatedLargeValue(t *testing.T) {
	paths := map[string]string{}
	for i := range 100 {
		paths[fmt.Sprint("p", i)] = "$.a"
	}
	for path, parameters := range map[string]*api.HttpParameters{
		"/headers":     {HeaderParameters: paths},
		"/query":       {QueryStringParameters: paths},
		"/*/*/*/*/*/*": {PathParameterValues: slices.Repeat([]string{"$.a"}, 6)},
	} {
		to := &Endpoint{URL: "https://example.test" + path, Method: "POST", Credentials: &Credentials{}}
		d := &Delivery{Target: Target{HTTP: parameters}, Payload: `{"a":"` + strings.Repeat("x", 200<<10) + `"}`}
		_, err := newDeliveryRequest(t.Context(), to, d, "{}")
		assert.ErrorContains(t, err, "select more than", path)
	}
}

// AWS allows 100 paths of 256 characters.
func TestInput_LongestPathsInLargeEvent(t *testing.T) {
	in := Input{Variables: map[string]string{}}
	for i := range 100 {
		in.Variables[fmt.Sprint(i)] = fmt.Sprintf("$%s[%d]", strings.Repeat(".a", 125), i)
		in.Template += fmt.Sprintf("<%d>", i)
	}
	items := "[" + strings.Repeat("7,", 127<<10) + "7]"
	d := &Delivery{Payload: strings.Repeat(`{"a":`, 125) + items + strings.Repeat("}", 125)}
	ctx, cancel := context.WithCancel(t.Context())
	got, err := in.apply(ctx, d)
	assert.NoError(t, err)
	assert.Equal(t, strings.Repeat("7", 100), got)

	cancel()
	_, err = in.apply(ctx, d)
	assert.ErrorIs(t, err, context.Canceled)
}

func TestSelectPath_KeepsText(t *testing.T) {
	event := selector{event: ` { "b" : 0, "\u0061" : [ 1e999 , { } , ", x" ] , "b" : null , "0" : true } `}
	for path, want := range map[string]string{
		"$.a":    `[ 1e999 , { } , ", x" ]`,
		"$.a[0]": `1e999`,
		"$.a.2":  `", x"`,
		"$[0]":   `true`,
		"$[1]":   ``,
		"$.b.*":  `[]`,
		"$.*":    `[true,[1e999,{},", x"],null]`,
	} {
		assert.Equal(t, want, string(event.selectPath(t.Context(), path)), path)
	}
}
