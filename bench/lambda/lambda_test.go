package lambda

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/lambda"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/lambdalab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/providers/runtimes"
)

var (
	binary        string
	out           = flag.String("out", "", "directory to keep the result in; empty keeps nothing")
	coldStarts    = flag.Int("cold-starts", 15, "cold starts to measure for each runtime")
	idleFunctions = flag.Int("idle-functions", 1000, "functions to create and leave idle")
	skipRuntime   = flag.String("skip-runtime", "", "a runtime that BenchmarkLatency leaves out")
)

func TestMain(m *testing.M) {
	cloud.Main(m, &binary, lambdalab.Runtimes(python().runtime, nodejs().runtime))
}

const (
	handler = "index.handler"
	// event makes the Go function do what the others do.
	event  = `{"behavior":{"Quiet":true,"Response":"ok"}}`
	answer = `"ok"`

	warmCalls         = 2000
	throughputClients = 8
	throughputRounds  = 3
	roundTime         = 2 * time.Second
)

// function is one file that responds with answer.
type function struct{ runtime, file, source string }

func python() function {
	return function{"python3.13", "index.py", "def handler(event, context):\n    return 'ok'\n"}
}

func nodejs() function {
	return function{"nodejs24.x", "index.js", "exports.handler = async () => 'ok';\n"}
}

func (f function) change(lab *lambdalab.Lab) func(*lambda.CreateFunctionInput) {
	return lab.Source(f.runtime, handler, map[string]string{f.file: f.source})
}

func milliseconds(d time.Duration) string { return fmt.Sprintf("%.2f ms", d.Seconds()*1000) }

func BenchmarkLatency(b *testing.B) {
	page := report.Report{
		Name: "Lambda latency",
		Setup: []string{
			fmt.Sprintf("medians of %d cold starts and %d warm calls, alternating with the peer's", *coldStarts, warmCalls),
			"a cold start is the whole first Invoke of a new function, whose runtime and code the node has",
			"runc run counts until the runtime requests its first event; it gets a mounted root, and no user or " +
				"network namespace, seccomp filter or limits",
			"a direct call hands an event to the waiting runtime, with no client, signature or log",
		},
		Columns: []string{"runtime", "cold start", "runc run", "warm call", "direct call"},
	}
	lab := lambdalab.Start(b, machinelab.Options{Binary: binary})
	program, err := os.ReadFile(lab.Program)
	require.NoError(b, err)
	for _, f := range []function{{runtimes.Provided, "bootstrap", string(program)}, python(), nodejs()} {
		if f.runtime == *skipRuntime {
			continue
		}
		peer := newPlain(b, f)
		var cold, started, warm, direct []time.Duration
		var c *client
		for i := range *coldStarts + 1 {
			name := fmt.Sprint(strings.ReplaceAll(f.runtime, ".", ""), "-", i)
			lab.Deploy(name, lambdalab.Behavior{}, f.change(lab))
			took, stop := peer.start()
			stop()
			c = dial(b, lab.Lambda, name)
			started = append(started, took)
			cold = append(cold, c.timed(b))
		}
		_, stop := peer.start()
		b.Cleanup(stop)
		for range warmCalls {
			warm = append(warm, c.timed(b))
			direct = append(direct, peer.call())
		}
		// The first start fills the caches and plugs the account's network interface.
		ours, theirs := report.Median(cold[1:]), report.Median(started[1:])
		call, directCall := report.Median(warm), report.Median(direct)
		page.Rows = append(page.Rows, []string{
			f.runtime, milliseconds(ours), milliseconds(theirs), milliseconds(call), milliseconds(directCall),
		})
		page.Time(f.runtime+", cold start", ours)
		page.Time(f.runtime+", warm call", call)
		added := (call - directCall).Seconds() * 1000
		page.Goals = append(page.Goals,
			report.Goal{What: f.runtime + ": cold start to runc run", Value: report.Ratio(ours, theirs), Limit: 1.3},
			report.Goal{What: f.runtime + ": ms that a warm call adds", Value: added, Limit: 1})
	}
	require.NoError(b, page.Publish(*out))
}

func callsASecond(b *testing.B, newClient func() *client) float64 {
	var calls atomic.Int64
	var running errgroup.Group
	began := time.Now()
	for range throughputClients {
		c := newClient()
		running.Go(func() error {
			for time.Since(began) < roundTime {
				if err := c.invoke(); err != nil {
					return err
				}
				calls.Add(1)
			}
			return nil
		})
	}
	require.NoError(b, running.Wait())
	return float64(calls.Load()) / time.Since(began).Seconds()
}

// warmMedian leaves out the first round, which starts the sandboxes.
func warmMedian(rates []float64) float64 {
	rounds := slices.Sorted(slices.Values(rates[1:]))
	return rounds[len(rounds)/2]
}

func BenchmarkThroughput(b *testing.B) {
	const name = "throughput"
	page := report.Report{
		Name: "Lambda throughput",
		Setup: []string{
			fmt.Sprintf("%d clients invoke one Python function; median of %d alternating rounds of %s",
				throughputClients, throughputRounds, roundTime),
			"both servers have their default settings; calls to Spinifex use HTTPS, and those to ministack use HTTP",
		},
		Columns: []string{"server", "warm calls/s"},
	}
	lab := lambdalab.Start(b, machinelab.Options{Binary: binary})
	lab.Deploy(name, lambdalab.Behavior{}, python().change(lab))
	servers := []*lambda.Lambda{lab.Lambda, startMinistack(b, lab, name, python())}
	rates := make([][]float64, len(servers))
	for range throughputRounds + 1 {
		for i, server := range servers {
			rates[i] = append(rates[i], callsASecond(b, func() *client { return dial(b, server, name) }))
		}
	}
	var medians []float64
	for i, server := range []string{"spinifex", "ministack"} {
		medians = append(medians, warmMedian(rates[i]))
		page.Rows = append(page.Rows, []string{server, fmt.Sprintf("%.0f", medians[i])})
	}
	page.Rate("warm calls/s", medians[0])
	page.Goals = []report.Goal{{What: "calls to ministack", Value: medians[0] / medians[1], Limit: 3, AtLeast: true}}
	require.NoError(b, page.Publish(*out))
}

// descendants counts the processes below one.
func descendants(pid string) (count int) {
	lists, _ := filepath.Glob("/proc/" + pid + "/task/*/children") // the pattern is valid
	for _, list := range lists {
		children, _ := os.ReadFile(list) // the thread may have ended
		for child := range strings.FieldsSeq(string(children)) {
			count += 1 + descendants(child)
		}
	}
	return count
}

func BenchmarkIdleFunctions(b *testing.B) {
	const idleTimeout = 2 * time.Second
	env := []string{"SPINIFEX_LAMBDA_IDLE_TIMEOUT=" + idleTimeout.String()}
	lab := lambdalab.Start(b, machinelab.Options{Binary: binary, Env: env})
	pid := strconv.Itoa(lab.Node.Process().PID())
	page := report.Report{
		Name: "Lambda idle functions",
		Setup: []string{
			fmt.Sprintf("%d Python functions are created and invoked once; lambda.idle_timeout is %s",
				*idleFunctions, idleTimeout),
		},
		Columns: []string{"when", "processes below the node", "memory of the node"},
	}
	record := func(when string) int {
		count := descendants(pid)
		memory := fmt.Sprintf("%d MiB", lab.Node.Usage().Memory>>20)
		page.Rows = append(page.Rows, []string{when, strconv.Itoa(count), memory})
		return count
	}
	before := record("without functions")
	for i := range *idleFunctions {
		lab.Deploy(fmt.Sprint("idle-", i), lambdalab.Behavior{}, python().change(lab))
	}
	record("after creating them")
	for i := range *idleFunctions {
		require.Equal(b, answer, string(lab.Invoke(fmt.Sprint("idle-", i), event).Payload))
	}
	require.Greater(b, record("after the last invocation"), before, "sandboxes must be among the processes counted")
	machinelab.Await(b, func() (bool, string) { return descendants(pid) <= before, "sandboxes are left" })
	left := record("after the idle timeout") - before
	page.Cost("MiB after the idle timeout", float64(lab.Node.Usage().Memory>>20))
	page.Goals = []report.Goal{{What: "processes of idle functions", Value: float64(left), Limit: 0}}
	require.NoError(b, page.Publish(*out))
}
