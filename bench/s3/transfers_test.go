package s3

import (
	"crypto/rand"
	"flag"
	"fmt"
	mathrand "math/rand/v2"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var (
	rounds    = flag.Int("rounds", 5, "how often each server has its turn with each workload")
	roundTime = flag.Duration("round", time.Second, "how long a turn lasts")
)

// workload is requests of one kind. Each put has a new key; gets choose among the keys that were written.
type workload struct {
	method        string
	size, clients int
}

// result is how a server did with a workload.
type result struct {
	// rate is in requests a second, and cpu is the server's for one request.
	rate float64
	cpu  time.Duration
}

func (w workload) path(n int64) string { return fmt.Sprintf("/%d-%08d", w.size, n) }

func (w workload) request(b *testing.B, s *server, body []byte) error {
	if w.method == http.MethodPut {
		_, err := s.do(b.Context(), w.method, w.path(s.written.Add(1)), body)
		return err
	}
	n, err := s.do(b.Context(), w.method, w.path(mathrand.N(s.written.Load()+1)), nil)
	if err == nil && n != int64(w.size) {
		err = fmt.Errorf("got %d bytes, want %d", n, w.size)
	}
	return err
}

func (w workload) round(b *testing.B, s *server, body []byte) (result, error) {
	var requests atomic.Int64
	var clients errgroup.Group
	cpu := s.cpu(b)
	began := time.Now()
	for range w.clients {
		clients.Go(func() (err error) {
			for ; err == nil && time.Since(began) < *roundTime; requests.Add(1) {
				err = w.request(b, s, body)
			}
			return err
		})
	}
	err := clients.Wait()
	elapsed := time.Since(began)
	s.settle(b)
	return result{
		rate: float64(requests.Load()) / elapsed.Seconds(),
		cpu:  (s.cpu(b) - cpu) / time.Duration(max(requests.Load(), 1)),
	}, err
}

// warmUp repeats a round of puts until one has no error. A new SeaweedFS fails concurrent puts while it adds volumes.
func (w workload) warmUp(b *testing.B, s *server, body []byte) {
	testkit.Eventually(b, 2*time.Minute, func() (bool, string) {
		s.written.Store(-1)
		_, err := w.round(b, s, body)
		return err == nil, fmt.Sprint(err)
	})
}

// run lets the servers take turns, and returns the medians by server name.
func (w workload) run(b *testing.B, servers []*server) map[string]result {
	body := make([]byte, w.size)
	rand.Read(body)
	if w.method == http.MethodPut {
		for _, s := range servers {
			w.warmUp(b, s, body)
		}
	}
	rates := map[string][]float64{}
	times := map[string][]time.Duration{}
	for range *rounds {
		for _, s := range servers {
			r, err := w.round(b, s, body)
			require.NoError(b, err)
			rates[s.name] = append(rates[s.name], r.rate)
			times[s.name] = append(times[s.name], r.cpu)
		}
	}
	medians := map[string]result{}
	for name, all := range rates {
		slices.Sort(all)
		medians[name] = result{rate: all[len(all)/2], cpu: report.Median(times[name])}
	}
	return medians
}

// newReport returns a report with a column for each server.
func newReport(name string, w workload, servers []*server) report.Report {
	r := report.Report{Name: name, Columns: []string{""}, Setup: []string{
		fmt.Sprintf("One node each, over loopback; %d clients; the median of %d alternating rounds of %v.",
			w.clients, *rounds, *roundTime),
		"Spinifex encrypts each object and syncs it before it responds. SeaweedFS and versitygw do neither.",
	}}
	for _, s := range servers {
		r.Columns = append(r.Columns, s.name)
	}
	return r
}

// addRow adds a row of figures, each a result's value.
func addRow(r *report.Report, title string, results map[string]result, value func(result) float64) {
	row := []string{title}
	for _, name := range r.Columns[1:] {
		row = append(row, fmt.Sprintf("%.0f", value(results[name])))
	}
	r.Rows = append(r.Rows, row)
}

func BenchmarkSmallObjects(b *testing.B) {
	secret := rand.Text()
	env, profiler := profilerSettings(b)
	servers := []*server{startSpinifex(b, onFiles, env...), startSeaweedFS(b, secret), startVersity(b, secret)}
	put := workload{method: http.MethodPut, size: 4 << 10, clients: 16}
	get := workload{method: http.MethodGet, size: put.size, clients: put.clients}
	puts := put.run(b, servers)
	gets := get.run(b, servers)

	r := newReport("s3-small", put, servers)
	r.Setup = append(r.Setup, fmt.Sprintf("Each put has a new key. Gets choose at random among the objects that "+
		"were put, %d for Spinifex, while nothing is written.", servers[0].written.Load()))
	rate := func(r result) float64 { return r.rate }
	cpu := func(r result) float64 { return float64(r.cpu.Microseconds()) }
	addRow(&r, "4 KiB puts/s", puts, rate)
	addRow(&r, "4 KiB gets/s", gets, rate)
	addRow(&r, "server CPU for a put, µs", puts, cpu)
	addRow(&r, "server CPU for a get, µs", gets, cpu)
	r.Rate("puts/s", puts[onFiles].rate)
	r.Rate("gets/s", gets[onFiles].rate)
	r.Time("CPU for a put", puts[onFiles].cpu)
	r.Time("CPU for a get", gets[onFiles].cpu)
	goal := func(what string, results map[string]result, peer string, limit float64) report.Goal {
		return report.Goal{What: what + " over " + peer, Value: results[onFiles].rate / results[peer].rate,
			Limit: limit, AtLeast: true}
	}
	r.Goals = []report.Goal{
		goal("4 KiB gets/s", gets, seaweed, 1.5),
		goal("4 KiB gets/s", gets, versity, 0.9),
		goal("4 KiB puts/s", puts, seaweed, 1.5),
	}
	require.NoError(b, r.Publish(*out))
	if profiler != "" {
		put.profile(b, servers[0], profiler)
		get.profile(b, servers[0], profiler)
	}
}

func BenchmarkLargeObjects(b *testing.B) {
	secret := rand.Text()
	engine := startSeaweedFS(b, secret)
	servers := []*server{
		startSpinifex(b, onFiles),
		startSpinifex(b, onSeaweed, "SPINIFEX_OBJECTS_URL="+engine.url, "SPINIFEX_OBJECTS_ACCESS_KEY_ID="+accessKey,
			"SPINIFEX_OBJECTS_SECRET_ACCESS_KEY="+secret),
		engine,
		startVersity(b, secret),
	}
	put := workload{method: http.MethodPut, size: 32 << 20, clients: 4}
	get := workload{method: http.MethodGet, size: put.size, clients: put.clients}

	r := newReport("s3-large", put, servers)
	r.Setup = append(r.Setup, fmt.Sprintf("%q stores its blobs in the S3 endpoint of %q.", onSeaweed, seaweed))
	megabytes := func(r result) float64 { return r.rate * float64(put.size) / 1e6 }
	puts := put.run(b, servers)
	gets := get.run(b, servers)
	addRow(&r, "32 MiB puts, MB/s", puts, megabytes)
	addRow(&r, "32 MiB gets, MB/s", gets, megabytes)
	for _, name := range []string{onFiles, onSeaweed} {
		r.Rate(name+", puts, MB/s", megabytes(puts[name]))
		r.Rate(name+", gets, MB/s", megabytes(gets[name]))
	}
	require.NoError(b, r.Publish(*out))
}
