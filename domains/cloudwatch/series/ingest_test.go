package series

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/cloudwatch/cloudwatchapi"
	"github.com/mulgadc/spinifex/foundation/metrics"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/streamlog"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func (r *rig) report(samples ...any) {
	data, err := json.Marshal(samples)
	require.NoError(r, err)
	log := streamlog.New(r.js, clustersize.Size{}, metrics.StreamConfig())
	require.NoError(r, log.Append(r.Context(), alice, rand.Text(), data))
}

func sample(m cloudwatchapi.Metric, at time.Time) metrics.Sample {
	return metrics.Sample{
		Namespace: m.Namespace,
		Point:     metrics.Point{Name: m.Name, Dimensions: m.Dimensions, Value: 2, Count: 3, Time: at},
	}
}

func cpu() cloudwatchapi.Metric {
	return cloudwatchapi.Metric{Namespace: "AWS/EC2", Name: "CPUUtilization"}
}

func TestCopyReported_OnceAmongDaemons(t *testing.T) {
	r := newRig(t)
	stores := []*Store{r.store(Options{}), r.store(Options{}), r.store(Options{})}
	for round := 1; round <= 6; round++ {
		switch round {
		case 3:
			r.compact(stores[0])
			stores[1] = r.store(Options{})
		case 4:
			r.report("not a sample")
			r.report(sample(cpu(), r.now().Add(-15*24*time.Hour)), sample(cpu(), r.now().Add(4*time.Hour)))
		case 5:
			require.NoError(t, kvstore.DropStream(t.Context(), r.js, metrics.Stream))
		}
		r.report(sample(cpu(), r.now()))
		var copies sync.WaitGroup
		for _, s := range stores {
			copies.Go(func() { assert.NoError(t, s.copyReported(t.Context())) })
		}
		copies.Wait()
		assert.EqualValues(t, 6*round, r.total(stores[round%3], alice, cpu()).Sum)
	}
}

func TestIngest_FullAccountKeepsServiceMetrics(t *testing.T) {
	r := newRig(t)
	s := r.store(Options{MaxSeries: 1, HighResolutionServices: true})
	known := point("known", r.now(), 1)
	known.Unit = "None"
	r.put(s, alice, known)
	r.run(s)
	at := r.now().Add(7 * time.Second)
	r.report(sample(metric("new"), at), sample(metric("known"), at), sample(cpu(), at))
	testkit.Eventually(t, 20*time.Second, func() (bool, string) {
		total := r.total(s, alice, cpu())
		return total.Count == 3, fmt.Sprint(total)
	})
	query := Query{Metric: cpu(), Start: r.now(), End: at.Add(time.Minute), Period: time.Second}
	got, err := s.Read(t.Context(), alice, query)
	require.NoError(t, err)
	assert.Equal(t, []Aggregate{{Time: at, Unit: "None", Summary: Summary{3, 6, 2, 2}}}, got)
	assert.EqualValues(t, 7, r.total(s, alice, metric("known")).Sum)
	assert.Zero(t, r.total(s, alice, metric("new")))
}

func TestCopyReported_StreamOverflowed(t *testing.T) {
	r := newRig(t)
	r.clock.Store(time.Now().Unix())
	s := r.store(Options{})
	r.report(sample(metric("flood"), r.now()))
	require.NoError(t, s.copyReported(t.Context()))
	assert.Empty(t, r.problems(s))

	require.NoError(t, kvstore.BoundEventStream(t.Context(), r.js, metrics.Stream, 1024))
	r.report(sample(cpu(), r.now()))
	for range 10 {
		r.report(sample(metric("flood"), r.now()))
	}
	require.NoError(t, s.copyReported(t.Context()))
	assert.Equal(t, []string{" metric stream"}, r.problems(s))
	start := r.now().Truncate(time.Minute)
	query := Query{Metric: cpu(), Start: start, End: start.Add(time.Minute), Period: time.Minute, Complete: true}
	_, err := s.Read(t.Context(), alice, query)
	assert.ErrorIs(t, err, ErrIncomplete, "an alarm must not take the loss for missing data")
}
