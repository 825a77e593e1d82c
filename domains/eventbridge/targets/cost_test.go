package targets

import (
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

func TestSelectPath_PathsShareOneLimit(t *testing.T) {
	event := selector{event: `{"a":{"b":1}}`, cost: maxPathCost - 3*valueCost}
	assert.Equal(t, "1", string(event.selectPath("$.a.b")))
	assert.Nil(t, event.selectPath("$.a.b"))
	assert.ErrorIs(t, event.err, errPathCost)
}
