package gateway

import (
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var out = flag.String("out", "", "directory to keep the result in; empty keeps nothing")

const (
	clients   = 8
	rounds    = 5
	roundTime = time.Second
	// roles is how many there are to list, besides those that the cloud makes itself.
	roles = 10
	// wanted is how many times as many calls per second as moto's server.
	wanted = 20
)

func TestMain(m *testing.M) { cloud.Main(m, new(string)) }

func identity() call {
	return call{service: "sts", action: "GetCallerIdentity", version: "2011-06-15"}
}

func listRoles() call { return call{service: "iam", action: "ListRoles", version: "2010-05-08"} }

// peer is a server with the clients that call it.
type peer struct {
	name    string
	pid     int
	clients []*client
}

func newPeer(b *testing.B, name string, pid int, addr, accessKey, secret string) *peer {
	b.Helper()
	p := &peer{name: name, pid: pid}
	for range clients {
		c := &client{addr: addr, accessKey: accessKey, secret: secret}
		b.Cleanup(func() { _ = c.close() })
		p.clients = append(p.clients, c)
	}
	return p
}

// nodePeer returns a node with clients that sign as its administrator.
func nodePeer(b *testing.B, node *cloud.Node) *peer {
	b.Helper()
	keys, err := node.Session().Config.Credentials.Get()
	require.NoError(b, err)
	addr := strings.TrimPrefix(node.Endpoint(), "http://")
	return newPeer(b, "spinifex", node.Process().PID(), addr, keys.AccessKeyID, keys.SecretAccessKey)
}

func (p *peer) do(ctx context.Context, c call) error { return p.clients[0].do(ctx, c) }

// makeRoles makes what ListRoles lists.
func (p *peer) makeRoles(b *testing.B) {
	b.Helper()
	for n := range roles {
		require.NoError(b, p.do(b.Context(), call{
			service: "iam", action: "CreateRole", version: "2010-05-08", input: "&RoleName=bench-" + strconv.Itoa(n) +
				"&AssumeRolePolicyDocument=%7B%22Version%22%3A%222012-10-17%22%2C%22Statement%22%3A%5B%7B%22Effect%22%3A%22Allow%22%2C" +
				"%22Principal%22%3A%7B%22Service%22%3A%22ec2.amazonaws.com%22%7D%2C%22Action%22%3A%22sts%3AAssumeRole%22%7D%5D%7D",
		}))
	}
}

// measured is what the clients of one server saw of one operation.
type measured struct {
	times   []time.Duration
	elapsed time.Duration
	// server and clients are the CPU time that they took.
	server, clients time.Duration
}

// perCall divides a time by the number of calls.
func (m measured) perCall(total time.Duration) time.Duration {
	return total / time.Duration(max(len(m.times), 1))
}

func columns() []string {
	return []string{"server", "operation", "calls/s", "p50", "p99", "CPU time per call", "of the client"}
}

func (m measured) row(server string, c call) []string {
	return []string{
		server, c.action, fmt.Sprintf("%.0f", m.rate()),
		micros(report.Median(m.times)), micros(report.Quantile(m.times, 0.99)),
		micros(m.perCall(m.server)), micros(m.perCall(m.clients)),
	}
}

func (m measured) track(page *report.Report, c call) {
	page.Rate(c.action+"/s", m.rate())
	page.Time("CPU for "+c.action, m.perCall(m.server))
}

func micros(d time.Duration) string { return d.Round(time.Microsecond).String() }

func (m measured) rate() float64 { return float64(len(m.times)) / m.elapsed.Seconds() }

// round has the clients call for a while.
func (p *peer) round(b *testing.B, c call, m *measured) {
	b.Helper()
	times := make([][]time.Duration, clients)
	server, own, end := cpuTime(b, p.pid), cpuTime(b, os.Getpid()), time.Now().Add(roundTime)
	var all sync.WaitGroup
	for i, client := range p.clients {
		all.Go(func() {
			for begun := time.Now(); begun.Before(end); begun = time.Now() {
				if err := client.do(b.Context(), c); err != nil {
					b.Error(err)
					return
				}
				times[i] = append(times[i], time.Since(begun))
			}
		})
	}
	all.Wait()
	m.elapsed += roundTime
	m.server += cpuTime(b, p.pid) - server
	m.clients += cpuTime(b, os.Getpid()) - own
	m.times = append(m.times, slices.Concat(times...)...)
}

func cpuTime(b *testing.B, pid int) time.Duration {
	b.Helper()
	usage, err := process.UsageOf(pid)
	require.NoError(b, err)
	return usage.CPU
}

// moto starts moto's server.
func moto(b *testing.B) *peer {
	b.Helper()
	path := testkit.Must(process.Root())(b) + "/.tools/pkg/emulators/bin/moto_server"
	addr := cloud.FreeAddr(b)
	host, port, err := net.SplitHostPort(addr)
	require.NoError(b, err)
	p, err := process.Start(process.Options{Path: path, Args: []string{"-H", host, "-p", port}})
	require.NoError(b, err)
	b.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(b.Context()), 5*time.Second)
		defer cancel()
		_ = p.Stop(ctx)
	})
	m := newPeer(b, "moto", p.PID(), addr, "AKIAEXAMPLE", "secret")
	testkit.Eventually(b, time.Minute, func() (bool, string) {
		err := m.do(b.Context(), identity())
		return err == nil, fmt.Sprint(err, p.Output())
	})
	return m
}

func BenchmarkSignedCalls(b *testing.B) {
	peers := []*peer{nodePeer(b, cloud.StartCurrent(b, cloud.Options{})), moto(b)}
	page := report.Report{
		Name: "gateway",
		Setup: []string{
			fmt.Sprintf("%d clients with separate connections sign every request; %d alternating rounds of %s",
				clients, rounds, roundTime),
			fmt.Sprintf("spinifex up with everything that a one-node cloud runs; %d roles; "+
				"the clients are one process on the same machine", roles),
		},
		Columns: columns(),
	}
	for _, p := range peers {
		p.makeRoles(b)
	}
	for _, c := range []call{identity(), listRoles()} {
		seen := make([]measured, len(peers))
		for range rounds {
			for i, p := range peers {
				p.round(b, c, &seen[i])
			}
		}
		for i, m := range seen {
			page.Rows = append(page.Rows, m.row(peers[i].name, c))
		}
		b.ReportMetric(seen[0].rate(), c.action+"/s")
		seen[0].track(&page, c)
		page.Goals = append(page.Goals, report.Goal{
			What:  c.action + " per second of moto's",
			Value: seen[0].rate() / max(seen[1].rate(), 1e-9), Limit: wanted, AtLeast: true,
		})
	}
	require.NoError(b, page.Publish(*out))
}
