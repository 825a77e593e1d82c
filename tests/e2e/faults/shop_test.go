package faults

import (
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
)

var (
	seed     = flag.Uint64("seed", 0, "run TestShop with this seed")
	duration = flag.Duration("duration", 25*time.Minute, "how long TestShop runs at least")
	only     = flag.String("events", "", "run these events of TestShop once, in place of random ones: pause,backup")
)

// restoreTakes is the least time that the closing backup and restore need.
const restoreTakes = time.Minute

// TestShop deploys one stack of many services on three nodes, and applies random faults and operator's jobs to it
// under load. It ends with a backup, the loss of all nodes, and a restore.
func TestShop(t *testing.T) {
	testkit.RequireFlag(t, *seed != 0, "-seed")
	end := time.Now().Add(*duration - restoreTakes)
	s := deployShopWith(t, shopOptions{seed: *seed})
	stopLoad := s.load(t)
	s.settle(t)
	baseline := s.inventory(t)
	usage := watchUsage(t, s.Nodes[s.survivor])
	artifacts := t.ArtifactDir()
	gaps := gapTable{}
	defer func() { t.Logf("the longest gaps, in seconds:\n%s", gaps.format(s.paths)) }()

	for e := range s.schedule(t, end) {
		settled := false
		t.Run(e.name, func(t *testing.T) {
			t.Logf("at %s:\n%s", time.Now().Format(time.TimeOnly), s.layout(t))
			s.use(t, s.survivor)
			start := time.Now()
			defer s.checkGaps(t, e, start, gaps)
			e.run(s, t)
			s.settle(t)
			s.requireServersReachable(t)
			settled = true
			s.assertKept(t, time.Now())
			s.assertNoLeak(t, baseline)
			saveHeapProfile(t, s.Nodes[s.survivor], filepath.Join(artifacts, time.Now().Format("heap-150405.pprof")))
		})
		require.True(t, settled, "the system has not recovered")
	}
	if *only == "" {
		usage.assertLevel(t)
	}
	s.inbox.assertNoTickMissed(t)
	t.Run("restore", func(t *testing.T) { s.restore(t, stopLoad) })
}

// schedule yields events until a time. It shuffles the whole list again and again, so that a run has each kind.
func (s *shop) schedule(t *testing.T, end time.Time) func(yield func(event) bool) {
	if *only != "" {
		var chosen []event
		known := slices.Concat(events(), doubleFaults())
		for name := range strings.SplitSeq(*only, ",") {
			at := slices.IndexFunc(known, func(e event) bool { return e.name == name })
			require.NotEqual(t, -1, at, "there is no event %q", name)
			chosen = append(chosen, known[at])
		}
		return slices.Values(chosen)
	}
	return func(yield func(event) bool) {
		for all := events(); ; {
			for _, at := range s.random.Perm(len(all)) {
				if time.Now().After(end) || !yield(all[at]) {
					return
				}
			}
		}
	}
}

// checkGaps compares the time for which each path did not work with what the manual allows.
func (s *shop) checkGaps(t *testing.T, e event, start time.Time, gaps gapTable) {
	for _, p := range s.paths {
		gap := p.longestGap(start)
		gaps.add(e.name, p.name, gap)
		text := fmt.Sprintf("%s: longest gap %.1f s", p.name, gap.Seconds())
		if failures := p.failures(start); len(failures) > 0 {
			last := failures[len(failures)-1]
			text += fmt.Sprintf("; %d failures, the last at %.0f s: %.300v", len(failures),
				last.began.Sub(start).Seconds(), last.err)
		}
		t.Log(text)
		if outage, limited := e.outage(p); limited {
			assert.LessOrEqual(t, gap, outage+p.pace, "the gap of the path %q", p.name)
		}
	}
}

// gapTable has the longest gap by event and path.
type gapTable map[string]map[string]time.Duration

func (g gapTable) add(event, path string, gap time.Duration) {
	if g[event] == nil {
		g[event] = map[string]time.Duration{}
	}
	g[event][path] = max(g[event][path], gap)
}

// format returns the table in Markdown, as docs/ops/outages.md has it.
func (g gapTable) format(paths []*path) string {
	var names []string
	for _, p := range paths {
		names = append(names, p.name)
	}
	names = slices.Compact(names)
	var table strings.Builder
	fmt.Fprintf(&table, "| event | %s |\n|%s\n", strings.Join(names, " | "), strings.Repeat("---|", len(names)+1))
	for _, e := range events() {
		if g[e.name] == nil {
			continue
		}
		fmt.Fprintf(&table, "| %s |", e.name)
		for _, name := range names {
			fmt.Fprintf(&table, " %.0f |", g[e.name][name].Seconds())
		}
		table.WriteString("\n")
	}
	return table.String()
}
