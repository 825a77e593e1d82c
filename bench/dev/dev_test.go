package dev

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
)

var (
	binary string
	out    = flag.String("out", "", "directory to keep the result in; empty keeps nothing")
	rounds = flag.Int("rounds", 5, "starts of each server")
	calls  = flag.Bool("calls", false, "print the time of every call")
)

func TestMain(m *testing.M) { cloud.Main(m, &binary, cloud.Setup(downloadRuntime)) }

func downloadRuntime(ctx context.Context, dir string) error {
	cmd := exec.CommandContext(ctx, filepath.Join(dir, "spinifex"), "dev", "prepare", "python3.13")
	cmd.Stderr = os.Stderr
	return cmd.Run()
}

// pass has the times of one run of the example, for each round.
type pass struct{ direct, stacks, functions, total []time.Duration }

// addFunctions completes the totals of a product that cannot run functions with another product's times.
func (p *pass) addFunctions(other pass) {
	for i, took := range other.functions {
		p.total[i] += took
	}
}

// measurements are the figures of one product.
type measurements struct {
	product             product
	skipFunctions       bool
	firstAnswer, resets []time.Duration
	first, repeated     pass
	diskMB              float64
}

func (m *measurements) round(b *testing.B, template string) {
	s := m.product.start(b)
	defer s.stop(b)
	m.firstAnswer = append(m.firstAnswer, s.firstAnswer)
	m.diskMB = max(m.diskMB, diskMB(b, s.tempDir))
	for _, p := range []*pass{&m.first, &m.repeated} {
		m.resets = append(m.resets, s.reset(b))
		direct := s.directCalls(b)
		var stacks, functions time.Duration
		for _, test := range []func(*testing.B) time.Duration{s.orderCalls, s.deniedCalls} {
			m.resets = append(m.resets, s.reset(b))
			stacks += s.stackCalls(b, template)
			if !m.skipFunctions {
				functions += test(b)
			}
		}
		p.direct = append(p.direct, direct)
		p.stacks = append(p.stacks, stacks)
		p.functions = append(p.functions, functions)
		p.total = append(p.total, direct+stacks+functions)
	}
}

func (m *measurements) row() []string {
	row := []string{m.product.name}
	for _, times := range [][]time.Duration{
		m.firstAnswer, m.first.direct, m.first.stacks, m.first.functions,
		m.repeated.direct, m.repeated.stacks, m.repeated.functions, m.resets,
	} {
		cell := "-"
		if median := report.Median(times); median > 0 {
			cell = median.Round(time.Millisecond).String()
		}
		row = append(row, cell)
	}
	return row
}

// resetsAfterInit measures the slower kind of reset: the next node cannot start its loops in advance.
func resetsAfterInit(b *testing.B, template string) (times []time.Duration) {
	dir := b.TempDir()
	require.NoError(b, os.WriteFile(filepath.Join(dir, "orders.yaml"), []byte(template), 0o600))
	s := spinifex("--init", dir).start(b)
	defer s.stop(b)
	args := []string{"dev", "ready", "--wait", timeout.String(), "--endpoint", *s.session.Config.Endpoint}
	output, err := exec.CommandContext(b.Context(), binary, args...).CombinedOutput()
	require.NoError(b, err, "%s%s", output, s.process.Output())
	for range 2 * *rounds {
		times = append(times, s.reset(b))
	}
	return times
}

func BenchmarkThrowawayCloud(b *testing.B) {
	page := report.Report{
		Name: "throwaway cloud",
		Setup: []string{
			fmt.Sprintf("medians of %d rounds, each with a new process of every server, after one start to warm up",
				*rounds),
			"first answer: from starting the process to the response to GetCallerIdentity",
			"the calls of the pytest example with the Go SDK, twice, with a reset before each test and no pauses",
			"moto does not run the function, for which it needs Docker",
		},
		Columns: []string{
			"server", "first answer", "8 calls", "2 stacks", "2 invocations",
			"8 calls, repeated", "2 stacks, repeated", "2 invocations, repeated", "reset",
		},
	}
	root, err := process.Root()
	require.NoError(b, err)
	template, err := os.ReadFile(filepath.Join(root, "examples/testing/pytest/orders.yaml"))
	require.NoError(b, err)
	all := []*measurements{
		{product: spinifex()},
		{product: ministack(root)},
		{product: moto(root), skipFunctions: true},
	}
	for _, m := range all {
		m.product.start(b).stop(b)
	}
	for number := range *rounds {
		for i := range all {
			all[(number+i)%len(all)].round(b, string(template))
		}
	}
	for _, m := range all {
		page.Rows = append(page.Rows, m.row())
	}
	page.Time("first answer", report.Median(all[0].firstAnswer))
	page.Time("the example's calls", report.Median(all[0].first.total))
	page.Time("reset", report.Median(all[0].resets))
	all[2].first.addFunctions(all[1].first)
	all[2].repeated.addFunctions(all[1].repeated)
	page.Goals = goals(all[0], all[1], all[2], resetsAfterInit(b, string(template)))
	require.NoError(b, page.Publish(*out))
}

func goals(ours, x, y *measurements, afterInit []time.Duration) []report.Goal {
	compare := func(what string, limit float64, ours, x, y []time.Duration) report.Goal {
		ratio := report.Ratio(report.Median(ours), min(report.Median(x), report.Median(y)))
		return report.Goal{What: what + ", of the faster peer's", Value: ratio, Limit: limit}
	}
	return []report.Goal{
		compare("time to the first answer", 0.5, ours.firstAnswer, x.firstAnswer, y.firstAnswer),
		compare("time for the example's calls", 1, ours.first.total, x.first.total, y.first.total),
		compare("time for the repeated calls", 1, ours.repeated.total, x.repeated.total, y.repeated.total),
		{What: "seconds for the slowest reset", Value: slices.Max(ours.resets).Seconds(), Limit: 0.5},
		{What: "seconds for the slowest reset with --init", Value: slices.Max(afterInit).Seconds(), Limit: 0.5},
		{What: "MB of files for a fresh cloud", Value: ours.diskMB, Limit: 10},
	}
}
