package main

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/quiet"
	"github.com/mulgadc/spinifex/bench/report"
)

func TestRunAll(t *testing.T) {
	const crash, busy = -1, -2
	for name, c := range map[string]struct {
		baseline                baseline
		unbuildable             version
		current, release, saved []float64
		output                  string
		ok                      bool
	}{
		"at the tolerance": {
			current: []float64{110}, release: []float64{100}, saved: []float64{110},
			output: "figures compared: 1", ok: true,
		},
		"worse twice": {
			current: []float64{120, 111}, release: []float64{100, 105}, saved: []float64{120},
			output: "  cost: 111, was 100 (11.0% worse)",
		},
		"worse once": {
			current: []float64{120, 99}, release: []float64{100, 100}, saved: []float64{120},
			output: "1.0% better", ok: true,
		},
		"new feature": {
			baseline: notInRelease, current: []float64{1}, saved: []float64{1},
			output: "the last release lacks", ok: true,
		},
		"disturbed release": {
			current: []float64{1}, release: []float64{busy}, saved: []float64{1},
			output: "of the last release: the machine is busy",
		},
		"broken release": {unbuildable: lastRelease, current: []float64{1}, saved: []float64{1}, output: "no build"},
		"broken tree":    {unbuildable: thisTree, output: "no build"},
		"disturbed":      {current: []float64{busy}, output: "the machine is busy"},
		"crash":          {current: []float64{crash}, output: "crashed"},
	} {
		t.Run(name, func(t *testing.T) {
			var out strings.Builder
			var saved []float64
			const next = 7 // the figure of the second benchmark
			costs := map[version][]float64{thisTree: append(c.current, next), lastRelease: c.release}
			r := runner{options: options{compare: true, outDir: resultsDir, repeat: 1}, out: &out}
			r.build = func(_ context.Context, b benchmark, v version) error {
				if b.id == "first" && v == c.unbuildable {
					return errors.New("no build")
				}
				return nil
			}
			r.measure = func(_ context.Context, _ benchmark, v version) (m measurement, err error) {
				cost := costs[v][0]
				costs[v] = costs[v][1:]
				m.report.Cost("cost", cost)
				switch cost {
				case busy:
					m.load = quiet.Load{Peak: 1}
				case crash:
					err = errors.New("crashed")
				}
				return m, err
			}
			r.save = func(_ benchmark, m measurement) error {
				saved = append(saved, m.report.Tracked[0].Value)
				return nil
			}
			selected := []benchmark{{id: "first", baseline: c.baseline}, {id: "next", baseline: notSpeed}}
			err := r.runAll(t.Context(), selected)
			assert.Equal(t, c.ok, err == nil, err)
			assert.Equal(t, append(c.saved, next), saved)
			assert.Contains(t, out.String(), c.output)
		})
	}
}

func TestComparison_RatesZerosAndNewFigures(t *testing.T) {
	var current, release report.Report
	for name, values := range map[string][2]float64{"fell": {80, 100}, "rose": {1, 0}, "zero": {0, 0}} {
		current.Rate("rate "+name, values[0])
		release.Rate("rate "+name, values[1])
		current.Cost("cost "+name, values[0])
		release.Cost("cost "+name, values[1])
	}
	current.Cost("new", 1)
	c := comparison{}
	c.add(thisTree, current.Tracked)
	require.ErrorContains(t, c.check(), "no tracked figure")
	c.add(lastRelease, release.Tracked)
	assert.EqualError(t, c.check(), "cost rose: 1, was 0 (+Inf% worse)\nrate fell: 80, was 100 (20.0% worse)")
	assert.Contains(t, c.notes(), "not measured for the last release: new")
}

func TestSelectBenchmarks(t *testing.T) {
	selected, err := selectBenchmarks([]string{"dns/Changes", "etcd", "dns"})
	require.NoError(t, err)
	var ids []string
	for _, b := range selected {
		ids = append(ids, b.id)
	}
	assert.Equal(t, []string{"dns/Changes", "etcd", "dns/AnswersAgainstNSD"}, ids)
	_, err = selectBenchmarks([]string{"dns", "-compare"})
	assert.ErrorContains(t, err, `unknown benchmark "-compare"`)
}
