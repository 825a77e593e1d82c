package kvquorum

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// fencedWrite is a write under a lease that the store has accepted.
type fencedWrite struct {
	Lease      string `json:"lease"`
	Node       string `json:"node"`
	Generation uint64 `json:"generation"`
	// At some moment between Before and After, in nanoseconds, the node held the lease by its own account. All
	// nodes use this machine's clock.
	Before int64 `json:"before"`
	After  int64 `json:"after"`

	rev uint64
}

// refusal is a late write that the store refused.
type refusal struct {
	at    time.Time
	node  string
	lease string
}

// term summarizes the writes of one acquisition.
type term struct {
	lease, node string
	generation  uint64
	first, last time.Time
	writes      int
}

// writes returns all fenced writes so far, in the store's order.
func (s *site) writes(i int) []fencedWrite {
	s.t.Helper()
	witness := kvstore.Open(s.js(i), "spinifex-witness")
	var all []fencedWrite
	testkit.Eventually(s.t, patience, func() (bool, string) {
		all = nil
		for entry, err := range witness.List(s.t.Context(), "") {
			if err != nil {
				return false, err.Error()
			}
			d := fencedWrite{rev: entry.Rev}
			require.NoError(s.t, json.Unmarshal(entry.Value, &d))
			all = append(all, d)
		}
		return len(all) > 0, "no witness has written"
	})
	slices.SortFunc(all, func(a, b fencedWrite) int { return cmp.Compare(a.rev, b.rev) })
	return all
}

// terms groups writes by acquisition, and fails the test if two terms of a lease overlap.
func terms(t *testing.T, all []fencedWrite) []term {
	t.Helper()
	var out []term
	current := map[string]int{} // the index in out of each lease's latest term
	for _, d := range all {
		before, after := time.Unix(0, d.Before), time.Unix(0, d.After)
		i, ok := current[d.Lease]
		if ok && out[i].generation == d.Generation {
			assert.Equalf(t, out[i].node, d.Node, "%s: two nodes wrote with generation %d", d.Lease, d.Generation)
			out[i].writes++
			if before.After(out[i].last) {
				out[i].last = before
			}
			continue
		}
		if ok {
			assert.Greaterf(t, d.Generation, out[i].generation, "%s: %s wrote after %s had begun", d.Lease, d.Node, out[i].node)
			assert.Truef(t, after.After(out[i].last), "%s: %s led at %s, %s until %s", d.Lease, d.Node, after, out[i].node, out[i].last)
		}
		current[d.Lease] = len(out)
		out = append(out, term{
			lease: d.Lease, node: d.Node, generation: d.Generation, first: after, last: before, writes: 1,
		})
	}
	slices.SortStableFunc(out, func(a, b term) int { return cmp.Compare(a.lease, b.lease) })
	return out
}

// followed returns, for each lease, how long after an event another node than the one named began to lead it.
func followed(t *testing.T, all []term, after event, not string) map[string]time.Duration {
	t.Helper()
	out := map[string]time.Duration{}
	for _, x := range all {
		if _, ok := out[x.lease]; !ok && x.node != not && x.first.After(after.at) {
			out[x.lease] = x.first.Sub(after.at)
		}
	}
	return out
}

var refused = regexp.MustCompile(`(?m)^time=(\S+) .*msg="guarded write refused: a later leader has fenced the bucket".* lease=(\S+)`)

func (s *site) refusals() []refusal {
	s.t.Helper()
	var out []refusal
	for _, n := range s.nodes {
		for _, m := range refused.FindAllStringSubmatch(n.Log(), -1) {
			at, err := time.Parse(time.RFC3339Nano, m[1])
			require.NoError(s.t, err)
			out = append(out, refusal{at: at, node: n.Name(), lease: m[2]})
		}
	}
	return out
}

// report checks the whole history and draws its timeline.
func (s *site) report(i int) []term {
	s.t.Helper()
	all := s.writes(i)
	led := terms(s.t, all)
	late := s.refusals()
	file := filepath.Join(s.t.ArtifactDir(), "timeline.svg")
	require.NoError(s.t, os.WriteFile(file, []byte(timeline(led, late, s.events)), 0o644))
	s.t.Logf("%d guarded writes in %d terms, %d late ones refused; the timeline is in %s", len(all), len(led), len(late), file)
	return led
}

// timeline draws who led what, as SVG: a row for each lease, a bar for each term, a cross for each refused write,
// a line for each event.
func timeline(led []term, late []refusal, events []event) string {
	const width, left, row, head = 1600, 150, 34, 20
	colours := map[string]string{"n1": "#4477aa", "n2": "#cc6677", "n3": "#228833"}
	var leases []string
	begin, end := events[0].at, events[len(events)-1].at
	for _, x := range led {
		leases = append(leases, x.lease)
		if x.last.After(end) {
			end = x.last
		}
	}
	leases = slices.Compact(leases)
	x := func(at time.Time) float64 {
		return left + (width-left-20)*float64(at.Sub(begin))/float64(end.Sub(begin)+1)
	}
	y := func(lease string) int { return head + row*slices.Index(leases, lease) }
	bottom := head + row*len(leases)
	var b strings.Builder
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="sans-serif" font-size="11">`+"\n", width, bottom+20+14*len(events))
	for _, lease := range leases {
		fmt.Fprintf(&b, `<text x="4" y="%d">%s</text>`+"\n", y(lease)+18, lease)
	}
	for _, l := range led {
		fmt.Fprintf(&b, `<rect x="%.1f" y="%d" width="%.1f" height="%d" fill="%s"><title>%s %s generation %d: %d writes, %s to %s</title></rect>`+"\n",
			x(l.first), y(l.lease)+4, max(1, x(l.last)-x(l.first)), row-8, colours[l.node],
			l.node, l.lease, l.generation, l.writes, l.first.Format("15:04:05.000"), l.last.Format("15:04:05.000"))
		fmt.Fprintf(&b, `<text x="%.1f" y="%d" fill="white">%s</text>`+"\n", x(l.first)+3, y(l.lease)+21, l.node)
	}
	for _, r := range late {
		if slices.Contains(leases, r.lease) {
			fmt.Fprintf(&b, `<text x="%.1f" y="%d" fill="red" font-size="18">×<title>late write of %s refused, %s</title></text>`+"\n",
				x(r.at)-5, y(r.lease)+24, r.node, r.at.Format("15:04:05.000"))
		}
	}
	for i, e := range events {
		fmt.Fprintf(&b, `<line x1="%.1f" y1="%d" x2="%.1f" y2="%d" stroke="#888" stroke-dasharray="3"/>`+"\n", x(e.at), head, x(e.at), bottom+14*(i+1))
		fmt.Fprintf(&b, `<text x="%.1f" y="%d">%s %s</text>`+"\n", min(x(e.at)+3, width-420), bottom+14*(i+1), e.at.Format("15:04:05.0"), e.what)
	}
	b.WriteString("</svg>\n")
	return b.String()
}
