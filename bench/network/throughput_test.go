//go:build linux

package network

import (
	"fmt"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/testkit/netlab"
)

const (
	rounds    = 15
	roundTime = 500 * time.Millisecond
)

// path is a connection between two network namespaces, and its rate in each round.
type path struct {
	name     string
	from, to *netlab.Space
	addr     string
	rates    []float64
}

func (p *path) median() float64 { return slices.Sorted(slices.Values(p.rates))[len(p.rates)/2] }

// BenchmarkThroughput measures TCP between the guests of two hosts, beside two hosts on a bridge.
func BenchmarkThroughput(b *testing.B) {
	page := report.Report{Name: "network-tcp", Columns: []string{"path", "MB/s", "of the bridge"}, Setup: []string{
		"a cluster of three nodes; they, the guests and the switch between them are network namespaces of this machine",
		fmt.Sprintf("one TCP connection, the median of %d alternating rounds of %s", rounds, roundTime),
	}}
	fabric := netlab.NewFabric(b)
	s := start(b)
	s.allow(true)
	s.guests[1].Serve(80)
	_, err := s.guests[0].Asks(netlab.Probe{Protocol: "udp", To: s.addr, Port: 80})
	require.NoError(b, err)

	bridge := &path{name: "two hosts on a bridge", addr: "172.31.9.22"}
	bridge.from = fabric.Connect("plain1", "172.31.9.21/24")
	bridge.to = fabric.Connect("plain2", bridge.addr+"/24")
	vpc := &path{name: "a VPC on two such hosts", from: s.guests[0], to: s.guests[1], addr: s.addr}
	paths := []*path{bridge, vpc}
	for range rounds {
		for _, p := range paths {
			p.rates = append(p.rates, throughput(b, p.from, p.to, p.addr))
		}
	}
	for _, p := range paths {
		share := p.median() / bridge.median()
		page.Rows = append(page.Rows, []string{p.name, fmt.Sprintf("%.0f", p.median()), fmt.Sprintf("%.2f", share)})
	}
	page.Rate("MB/s in a VPC", vpc.median())
	page.Goals = []report.Goal{
		{What: "TCP in a VPC beside a plain bridge", Value: vpc.median() / bridge.median(), Limit: 0.8, AtLeast: true},
	}
	require.NoError(b, page.Publish(*out))
}

// throughput sends for a while and returns MB/s.
func throughput(b *testing.B, from, to *netlab.Space, addr string) float64 {
	b.Helper()
	var listener net.Listener
	to.Do(func() (err error) { listener, err = net.Listen("tcp4", ":5201"); return err })
	defer listener.Close()
	received := make(chan int64, 1)
	go func() {
		conn, err := listener.Accept()
		if err != nil {
			received <- 0
			return
		}
		defer conn.Close()
		n, _ := io.Copy(io.Discard, conn)
		received <- n
	}()
	var conn net.Conn
	from.Do(func() (err error) { conn, err = net.Dial("tcp4", addr+":5201"); return err })
	buf, begin := make([]byte, 256<<10), time.Now()
	for time.Since(begin) < roundTime {
		_, err := conn.Write(buf)
		require.NoError(b, err)
	}
	require.NoError(b, conn.Close())
	return float64(<-received) / 1e6 / time.Since(begin).Seconds()
}
