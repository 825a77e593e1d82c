package wire_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws/wire"
)

func TestQuery_PutMetricDataWithAllDimensions(t *testing.T) {
	body := []byte("Action=PutMetricData&Version=2010-08-01&Namespace=app")
	for i := 1; i <= 1000; i++ {
		datum := fmt.Sprint("&MetricData.member.", i)
		body = fmt.Appendf(body, "%s.MetricName=m%[1]s.Value=1", datum)
		for j := 1; j <= 30; j++ {
			body = fmt.Appendf(body, "%s.Dimensions.member.%d.Name=d%[2]d%[1]s.Dimensions.member.%d.Value=v", datum, j)
		}
	}
	r := cloudWatchRequest("query", "")
	r.Header.Set("Content-Encoding", "gzip")
	in, err := decodeMetricData(t, r, gzipped(t, body))
	require.NoError(t, err)
	require.Len(t, in.MetricData, 1000)
	assert.Len(t, in.MetricData[999].Dimensions, 30)
}

func TestQuery_ParametersAreBounded(t *testing.T) {
	r := cloudWatchRequest("query", "")
	_, err := decodeMetricData(t, r, []byte(strings.Repeat("a&", 200_000)))
	assert.ErrorContains(t, err, "more than 200000 parameters")
	r.URL.RawQuery = strings.Repeat("a&", 10_000)
	_, err = decodeMetricData(t, r, nil)
	assert.ErrorContains(t, err, "more than 10000 parameters")
}

func TestValidate_ListsWithoutMaximum(t *testing.T) {
	decode := func(model, target, format, element string, count int) error {
		s, err := wire.Load(model, wire.Limits{})
		require.NoError(t, err)
		r := httptest.NewRequest(http.MethodPost, "/", nil)
		if strings.HasPrefix(target, "/") {
			r.URL.Path = target
		} else {
			r.Header.Set("X-Amz-Target", s.Model().Metadata.TargetPrefix+"."+target)
		}
		matched, err := s.Match(r, fmt.Appendf(nil, format, strings.Repeat(","+element, count)[1:]))
		require.NoError(t, err)
		return s.Decode(matched, &map[string]any{})
	}
	const tasks = `{"tasks":[%s]}`
	assert.NoError(t, decode("ecs", "DescribeTasks", tasks, `"a"`, 10_000))
	assert.ErrorContains(t, decode("ecs", "DescribeTasks", tasks, `"a"`, 10_001), "less than or equal to 10000")
	for _, c := range [][4]string{
		{"ecs", "RegisterTaskDefinition", `{"family":"f","containerDefinitions":[{"command":[%s]}]}`, `"a"`},
		{"events", "PutEvents", `{"Entries":[{"Resources":[%s]}]}`, `"a"`},
		{"bedrock-runtime", "/model/m/converse", `{"messages":[{"role":"user","content":[%s]}]}`, `{"text":"a"}`},
	} {
		assert.NoError(t, decode(c[0], c[1], c[2], c[3], 10_001), c[1])
	}
}
