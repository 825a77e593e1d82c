package telemetry_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	attr "go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
)

// TestInstruments has one of each kind, and what the exporter of OpenTelemetry wrote of them.
func TestInstruments(t *testing.T) {
	tel := newTelemetry(t)
	m := tel.Meter("x")
	ctx := t.Context()
	c, err := m.Int64Counter("spinifex.a.count", metric.WithDescription("Things \"counted\" \\ and\nmore"))
	require.NoError(t, err)
	c.Add(ctx, 2, metric.WithAttributes(attr.String("b.x", "1\"\\\n"), attr.Int("a", 5), attr.Bool("ok", true)))
	c.Add(ctx, 1)
	u, _ := m.Int64UpDownCounter("spinifex.a.updown")
	u.Add(ctx, 5)
	u.Add(ctx, -2)
	g, _ := m.Int64Gauge("spinifex.a.gauge", metric.WithUnit("By"))
	g.Record(ctx, 1<<40)
	h, _ := m.Float64Histogram("spinifex.a.hist", metric.WithUnit("s"), metric.WithExplicitBucketBoundaries(0.0005, 0.1, 1, 10))
	h.Record(ctx, 0.1)
	h.Record(ctx, 0.25)
	h.Record(ctx, 25)
	h2, _ := m.Float64Histogram("spinifex.a.default")
	h2.Record(ctx, 3)
	o, _ := m.Int64ObservableCounter("spinifex.a.obs")
	o2, _ := m.Int64ObservableGauge("spinifex.a.obsg")
	_, _ = m.Float64ObservableGauge("spinifex.a.fg", metric.WithUnit("s"), metric.WithFloat64Callback(func(_ context.Context, o metric.Float64Observer) error {
		o.Observe(1.5, metric.WithAttributes(attr.String("key", "k")))
		o.Observe(1e-7, metric.WithAttributes(attr.String("key", "l")))
		o.Observe(1234567890123, metric.WithAttributes(attr.String("key", "m")))
		return nil
	}))
	_, err = m.RegisterCallback(func(_ context.Context, ob metric.Observer) error {
		ob.ObserveInt64(o, 7)
		ob.ObserveInt64(o2, 8)
		return nil
	}, o, o2)
	require.NoError(t, err)
	_, _ = m.Int64Counter("spinifex.a.never")
	w := httptest.NewRecorder()
	tel.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	assert.Equal(t, "text/plain; version=0.0.4; charset=utf-8", w.Header().Get("Content-Type"))
	var ours, names []string
	for line := range strings.Lines(w.Body.String()) {
		words := strings.Fields(line)
		about := append(words, "", "")[2]
		switch {
		case words[0] == "#" && !strings.HasPrefix(about, "spinifex"):
			if words[1] == "TYPE" && about != "target_info" {
				names = append(names, about)
			}
		case strings.HasPrefix(line, "go_"), strings.HasPrefix(line, "process_"):
		default:
			ours = append(ours, line)
		}
	}
	want, err := os.ReadFile("testdata/instruments.txt")
	require.NoError(t, err)
	assert.Equal(t, string(want), strings.Join(ours, ""))
	slices.Sort(names)
	want, err = os.ReadFile("testdata/process.txt")
	require.NoError(t, err)
	assert.Equal(t, string(want), strings.Join(names, "\n")+"\n")
}

func TestScrape_LimitsSeries(t *testing.T) {
	tel := newTelemetry(t)
	counter, err := tel.Meter("x").Int64Counter("spinifex.many")
	require.NoError(t, err)
	for i := range 20000 {
		counter.Add(t.Context(), 1, metric.WithAttributes(attr.Int("id", i)))
	}
	w := httptest.NewRecorder()
	tel.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	assert.Equal(t, 2000, strings.Count(w.Body.String(), "spinifex_many_total{"))
	assert.Contains(t, w.Body.String(), `spinifex_many_total{otel_metric_overflow="true"} 18001`)
}

func TestScrape_FailsWithCallback(t *testing.T) {
	tel := newTelemetry(t)
	failing := func(context.Context, metric.Int64Observer) error { return os.ErrPermission }
	_, err := tel.Meter("x").Int64ObservableGauge("spinifex.failing", metric.WithInt64Callback(failing))
	require.NoError(t, err)
	w := httptest.NewRecorder()
	tel.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	assert.Equal(t, http.StatusInternalServerError, w.Code)
	assert.Contains(t, w.Body.String(), "permission denied")
}
