package gateway

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/cloud"
)

const (
	// fullLoad is a number of clients that keeps a node busy, and of which it refuses none.
	fullLoad = 150
	// A round measures for loadTime, after rampTime in which the clients connect.
	loadRounds = 2
	rampTime   = time.Second
	loadTime   = 3 * time.Second
	// maxBackoff is the longest pause after a refusal. The SDKs pause about as long before their first retry.
	maxBackoff = time.Second
	// quietPause is the time between two calls of the quiet account.
	quietPause = 20 * time.Millisecond
)

func putParameter(name string) call {
	return call{
		service: "ssm", action: "AmazonSSM.PutParameter",
		input: `{"Name":"` + name + `","Type":"String","Value":"value","Overwrite":true}`,
	}
}

// outcomes are the durations of one account's calls.
type outcomes struct {
	mu              sync.Mutex
	served, refused []time.Duration
}

// callUntil writes a parameter until end, and records the calls that finish between start and end.
func (o *outcomes) callUntil(
	ctx context.Context, c *client, name string, pause time.Duration, start, end time.Time,
) error {
	defer c.close()
	for time.Now().Before(end) {
		begun := time.Now()
		err := c.do(ctx, putParameter(name))
		if err != nil && !errors.Is(err, errRefused) {
			return err
		}
		list, wait := &o.served, pause
		if err != nil {
			list, wait = &o.refused, max(pause, rand.N(maxBackoff))
		}
		if now := time.Now(); now.After(start) && now.Before(end) {
			o.mu.Lock()
			*list = append(*list, now.Sub(begun))
			o.mu.Unlock()
		}
		if wait > 0 {
			<-time.After(wait)
		}
	}
	return nil
}

// loadedNode is a node with two accounts.
type loadedNode struct {
	node        *cloud.Node
	busy, quiet cloud.Key
}

func newLoadedNode(node *cloud.Node) loadedNode {
	return loadedNode{node: node, busy: node.CreateAccount("busy"), quiet: node.CreateAccount("quiet")}
}

// loadResult is what the rounds of one node at one load have measured.
type loadResult struct {
	busy, quiet outcomes
	elapsed     time.Duration
}

func (n loadedNode) round(b *testing.B, busyClients int, result *loadResult) {
	b.Helper()
	start := time.Now().Add(rampTime)
	end := start.Add(loadTime)
	var all sync.WaitGroup
	run := func(key cloud.Key, seen *outcomes, name string, pause time.Duration) {
		c := &client{addr: strings.TrimPrefix(n.node.Endpoint(), "http://"), accessKey: key.ID, secret: key.Secret}
		all.Go(func() {
			if err := seen.callUntil(b.Context(), c, name, pause, start, end); err != nil {
				b.Error(err)
			}
		})
	}
	run(n.quiet, &result.quiet, "quiet", quietPause)
	for i := range busyClients {
		run(n.busy, &result.busy, "busy-"+strconv.Itoa(i), 0)
	}
	all.Wait()
	result.elapsed += loadTime // not the last clients' pauses, in which the node is idle
}

func quantile(times []time.Duration, q float64) string {
	if len(times) == 0 {
		return "-"
	}
	return report.Quantile(times, q).Round(100 * time.Microsecond).String()
}

// BenchmarkOverload shows a node's memory and a quiet account's latency while another account overloads it.
func BenchmarkOverload(b *testing.B) {
	page := report.Report{
		Name: "gateway overload",
		Setup: []string{
			fmt.Sprintf("each client of a busy account overwrites a parameter in a loop, "+
				"and pauses up to %s when refused",
				maxBackoff),
			fmt.Sprintf("one client of a quiet account does so with pauses of %s; %d rounds of %s",
				quietPause, loadRounds, loadTime),
		},
		Columns: []string{
			"busy clients", "busy: served/s", "refused/s", "p99 of a refusal",
			"quiet: p50", "p99", "refused", "peak memory",
		},
	}
	n := newLoadedNode(cloud.StartCurrent(b, cloud.Options{}))
	var latency, memory []float64 // for each load
	var quietRefused int
	for _, busyClients := range []int{fullLoad, 10 * fullLoad} {
		r := &loadResult{}
		for range loadRounds {
			n.round(b, busyClients, r)
		}
		page.Rows = append(page.Rows, []string{
			strconv.Itoa(busyClients),
			fmt.Sprintf("%.0f", float64(len(r.busy.served))/r.elapsed.Seconds()),
			fmt.Sprintf("%.0f", float64(len(r.busy.refused))/r.elapsed.Seconds()), quantile(r.busy.refused, 0.99),
			quantile(r.quiet.served, 0.5), quantile(r.quiet.served, 0.99),
			fmt.Sprintf("%d of %d", len(r.quiet.refused), len(r.quiet.refused)+len(r.quiet.served)),
			fmt.Sprintf("%d MiB", n.node.Usage().PeakMemory>>20),
		})
		load := fmt.Sprintf(" with %d busy clients", busyClients)
		page.Rate("served/s"+load, float64(len(r.busy.served))/r.elapsed.Seconds())
		page.Time("a quiet account's call"+load, report.Median(r.quiet.served))
		page.Cost("peak MiB"+load, float64(n.node.Usage().PeakMemory>>20))
		require.NotEmpty(b, r.quiet.served)
		quietRefused += len(r.quiet.refused)
		latency = append(latency, report.Median(r.quiet.served).Seconds())
		memory = append(memory, float64(n.node.Usage().PeakMemory))
	}
	page.Goals = []report.Goal{
		{What: "refused calls of the quiet account", Value: float64(quietRefused)},
		{What: "its median latency at ten times the load, beside full load", Value: latency[1] / latency[0], Limit: 2},
		{What: "peak memory at ten times the load, of that at full load", Value: memory[1] / memory[0], Limit: 2},
	}
	require.NoError(b, page.Publish(*out))
}
