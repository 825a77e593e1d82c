package scale

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/bench/report"
)

var (
	out       = flag.String("out", "", "directory to keep the result in; empty keeps nothing")
	selected  = flag.String("kinds", "", "regular expression for the kinds to measure; empty measures all")
	resources = flag.Int("resources", 10_000, "number of resources of each kind in the larger cloud")
)

const (
	few = 10
	// fillers is the number of clients that fill a cloud.
	fillers = 32

	rounds            = 10
	createsPerRound   = 8
	describesPerRound = 30
	creates           = rounds * createsPerRound

	wantedGrowth = 1.3
)

// population is the resources of one kind in one cloud, and the cost of calls among them.
type population struct {
	*client
	kind             kind
	ids              []string
	creates, lookups cost
}

// cost is the durations of calls, and the CPU time of the whole node while they ran.
type cost struct {
	calls []time.Duration
	cpu   time.Duration
}

func BenchmarkGrowth(b *testing.B) {
	pattern, err := regexp.Compile(*selected)
	require.NoError(b, err)
	require.GreaterOrEqual(b, *resources, few+creates+few)
	page := report.Report{
		Name: "scale",
		Setup: []string{
			fmt.Sprintf("two one-node clouds in turn, one client, %d rounds of %d creates and of %d describes by ID",
				rounds, createsPerRound, describesPerRound),
			fmt.Sprintf("describes run among %d resources, and creates among %d to %d", few, few, few+creates),
			"the median duration of a call; the CPU time of the whole node, including its loops and garbage collector",
		},
		Columns: []string{"kind", "many", "call", "among few", "among many", "CPU among few", "CPU among many"},
	}
	smallCloud, largeCloud := newClient(b), newClient(b)
	for _, k := range kinds() {
		if !pattern.MatchString(k.name) {
			continue
		}
		many := min(*resources, cmp.Or(k.limit, *resources))
		small := fill(b, smallCloud, k, few)
		// The measured creates, and the groups that VPCs come with, must fit below the account's limit.
		large := fill(b, largeCloud, k, many-creates-few)
		for _, round := range []func(*population, *testing.B){(*population).describeRound, (*population).createRound} {
			for range rounds {
				round(small, b)
				round(large, b)
			}
		}
		addRow(&page, []string{k.name, strconv.Itoa(many), "describe"}, small.lookups, large.lookups)
		addRow(&page, []string{k.name, strconv.Itoa(many), "create"}, small.creates, large.creates)
	}
	require.NotEmpty(b, page.Rows, "no kind matches -kinds")
	require.NoError(b, page.Publish(*out))
}

func fill(b *testing.B, c *client, k kind, count int) *population {
	p := &population{client: c, kind: k, ids: make([]string, count)}
	start := time.Now()
	work, ctx := errgroup.WithContext(b.Context())
	work.SetLimit(fillers)
	for n := range count {
		work.Go(func() (err error) {
			p.ids[n], _, err = c.create(ctx, k, n)
			return err
		})
	}
	require.NoError(b, work.Wait(), k.name)
	if count > few {
		fmt.Printf("%s: created %d in %s\n", k.name, count, time.Since(start).Round(time.Second/10))
	}
	return p
}

func (p *population) describeRound(b *testing.B) {
	before := p.node.Usage().CPU
	for range describesPerRound {
		id := p.ids[rand.IntN(len(p.ids))]
		response, took, err := p.send(b.Context(), p.kind.describe, id)
		require.NoError(b, err, p.kind.name)
		if p.kind.describe.service != "s3" { // which does not repeat the name
			require.Contains(b, response, id)
		}
		p.lookups.calls = append(p.lookups.calls, took)
	}
	p.lookups.cpu += p.node.Usage().CPU - before
}

func (p *population) createRound(b *testing.B) {
	before := p.node.Usage().CPU
	for range createsPerRound {
		id, took, err := p.create(b.Context(), p.kind, len(p.ids))
		require.NoError(b, err, p.kind.name)
		p.ids = append(p.ids, id)
		p.creates.calls = append(p.creates.calls, took)
	}
	p.creates.cpu += p.node.Usage().CPU - before
}

// addRow adds the figures of one call. label is the kind, the larger number and the call.
func addRow(page *report.Report, label []string, small, large cost) {
	text := func(d time.Duration) string { return d.Round(10 * time.Microsecond).String() }
	perCall := func(c cost) string { return text(c.cpu / time.Duration(len(c.calls))) }
	amongFew, amongMany := report.Median(small.calls), report.Median(large.calls)
	page.Rows = append(page.Rows, append(label, text(amongFew), text(amongMany), perCall(small), perCall(large)))
	page.Time(fmt.Sprintf("%s %s among %s", label[2], label[0], label[1]), amongMany)
	page.Goals = append(page.Goals, report.Goal{
		What:  fmt.Sprintf("%s %s, among %s to among %d", label[2], label[0], label[1], few),
		Value: report.Ratio(amongMany, amongFew),
		Limit: wantedGrowth,
	})
}
