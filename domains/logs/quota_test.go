package logs

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi/domaintest"
	"github.com/mulgadc/spinifex/domains/logs/extract"
	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/logs"
	"github.com/mulgadc/spinifex/foundation/metrics"
)

func TestWrite_AtTheQuota(t *testing.T) {
	host := domaintest.Host(t)
	host.Accounting = domaintest.Accounting{Max: 1000}
	s := Wire(host, nil, func() bool { return false })
	batch := logsapi.Batch{
		Target: logsapi.Target{Account: "000000000001", Group: "g", Stream: "s", CreateGroup: true},
		Events: []logsapi.Event{{Time: 1, Message: strings.Repeat("x", 1000-logsapi.EventOverhead)}},
	}
	require.NoError(t, s.Write(t.Context(), batch))
	err := s.Write(t.Context(), batch)
	assert.ErrorContains(t, err, bytesDimension)
	assert.True(t, logsapi.Refused(err), "a retry would hold up the logs of other accounts")
}

// metricSums adds up reported values by the metric's name.
type metricSums map[string]float64

func (m metricSums) Put(_, _ string, points ...metrics.Point) {
	for _, p := range points {
		m[p.Name] += p.Value * max(p.Count, 1)
	}
}

func TestWrite_MetricFiltersCountDroppedEvents(t *testing.T) {
	host := domaintest.Host(t)
	host.Accounting = domaintest.Accounting{Max: 0}
	s := Wire(host, nil, func() bool { return false })
	sums := metricSums{}
	s.metrics = extract.NewAggregator(sums)
	batch := logsapi.Batch{Target: logsapi.Target{Account: testAccount, Group: "g", Stream: "s", CreateGroup: true}}
	require.NoError(t, s.Write(t.Context(), batch), "a task creates its stream before it starts")
	_, err := s.PutMetricFilter(t.Context(), &aws.Call{Account: testAccount}, &api.PutMetricFilterRequest{
		LogGroupName: new("g"), FilterName: new("errors"), FilterPattern: new("ERROR"),
		MetricTransformations: []api.MetricTransformation{
			{MetricNamespace: new("App"), MetricName: new("Errors"), MetricValue: new("1")},
		},
	})
	require.NoError(t, err)
	for range logsapi.MaxBatchEvents + 1 { // two parts
		batch.Events = append(batch.Events, logsapi.Event{Time: time.Now().UnixMilli(), Message: "ERROR"})
	}
	for _, id := range []string{"repeated", "repeated", "kept"} {
		batch.ID = id
		batch.KeptAtQuota = id == "kept"
		assert.True(t, logsapi.AtQuota(s.Write(t.Context(), batch)))
		s.metrics.Flush()
		assert.EqualValues(t, len(batch.Events), sums["Errors"], id)
	}
}
