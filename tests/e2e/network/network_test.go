package network

import (
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/network"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testkit/netlab"
	"github.com/mulgadc/spinifex/internal/testnet"
)

func tcp(to string, port int) netlab.Probe { return netlab.Probe{Protocol: "tcp", To: to, Port: port} }

// Three hosts, six guests, two VPCs with the same addresses. vpcd is killed in the middle of 200 changes; the store is
// lost for a while. What is declared is what flows, and a connection that nobody forbade notices nothing.
func TestThreeHosts(t *testing.T) {
	h := start(t, 3)
	h.change(append(vpc("a", 1, 80, 443, 5201), vpc("b", 2, 80)...)...)
	for _, name := range []string{"a", "b"} {
		for i := range 3 {
			h.plug(name, i)
		}
	}
	seen, err := h.guests["eni-a0"].Asks(tcp("10.1.1.12", 443))
	require.NoError(t, err)
	require.Equal(t, "10.1.1.10", seen)
	_, err = h.guests["eni-b0"].Asks(tcp("10.1.1.12", 80))
	require.NoError(t, err)
	require.False(t, h.guests["eni-b0"].Hears(tcp("10.1.1.12", 443)), "that port is open in the other VPC alone")
	require.Contains(t, h.run(0, "network", "trace", "eni-a0", "10.1.1.12", "443"), "request and reply are allowed")

	h.sends("eni-a0", "eni-a2", "10.1.1.12", 5201)

	lasting, err := h.guests["eni-b0"].Dial(tcp("10.1.1.11", 80))
	require.NoError(t, err)
	defer lasting.Close()
	h.change(group("a", 443))
	declared, killed := h.settled(), 0
	for n := range 200 {
		if n == 100 {
			killed = h.leader()
			require.NoError(t, h.vpcds[killed].Kill())
		}
		h.change(group("a", 80, int32(1000+n)))
	}
	h.startVPCD(killed)
	h.change(group("a", 443))
	testkit.Eventually(t, patience, func() (bool, string) {
		have := h.network()
		return have == declared, difference(have, declared)
	})
	_, err = lasting.Ask(patience)
	require.NoError(t, err, "the other VPC's connection through the killed vpcd's host")

	h.store.Shutdown()
	h.store.WaitForShutdown()
	from, asked := time.Now(), 0
	testkit.EventuallyPrecise(t, *outage+patience, func() (bool, string) {
		_, err := lasting.Ask(patience)
		require.NoError(t, err, "without the store packets flow")
		_, err = h.guests["eni-a0"].Asks(tcp("10.1.1.11", 443))
		require.NoError(t, err, "and new connections are made")
		asked++
		return time.Since(from) >= *outage, "waiting"
	})
	have := h.network()
	require.Equal(t, declared, have, "nothing is pruned")
	t.Logf("%d new connections in %v without the store", asked, time.Since(from).Round(time.Second))
	h.startStore()
	testkit.Eventually(t, patience, func() (bool, string) {
		_, err := h.records.ReadAll(t.Context())
		return err == nil, fmt.Sprint(err)
	})
	h.change(group("a", 80, 443))
	_, err = h.guests["eni-a0"].Asks(tcp("10.1.1.11", 80))
	require.NoError(t, err, "the next change is in force")
}

// leader is the number of the host whose vpcd writes what is one for all hosts.
func (h *hosts) leader() int {
	h.t.Helper()
	at := -1
	testkit.Eventually(h.t, patience, func() (bool, string) {
		out := h.run(0, "locks", "show", network.ReconcileLeaseKey)
		holder := regexp.MustCompile(`holder +(h[0-9])/vpcd`).FindStringSubmatch(out)
		at = slices.IndexFunc(h.nodes, func(n *testnet.Host) bool { return holder != nil && n.Name == holder[1] })
		return at >= 0, out
	})
	return at
}

// sends has one guest send many bytes to another one by TCP, which fills packets up to their full size.
func (h *hosts) sends(from, to, addr string, port int) {
	h.t.Helper()
	var listener net.Listener
	h.guests[to].Do(func() (err error) { listener, err = net.Listen("tcp4", fmt.Sprint(":", port)); return err })
	defer listener.Close()
	received := make(chan int64, 1)
	go func() {
		var n int64
		if conn, err := listener.Accept(); err == nil {
			_ = conn.SetDeadline(time.Now().Add(patience))
			n, _ = io.Copy(io.Discard, conn)
			_ = conn.Close()
		}
		received <- n
	}()
	conn, err := h.guests[from].Dial(tcp(addr, port))
	require.NoError(h.t, err)
	require.NoError(h.t, conn.SetDeadline(time.Now().Add(patience)))
	n, err := conn.Write(make([]byte, 16<<20))
	require.NoError(h.t, err)
	require.NoError(h.t, conn.Close())
	require.EqualValues(h.t, n, <-received)
}

// A rule that is added lets packets through, and one that is removed stops them, soon after the change.
func TestChangesAreInForceSoon(t *testing.T) {
	h := start(t, 3)
	h.change(vpc("a", 1)...)
	h.plug("a", 0)
	h.plug("a", 2)
	var slowest time.Duration
	for range 10 {
		begin := time.Now()
		h.change(group("a", 80))
		_, err := h.guests["eni-a0"].Asks(tcp("10.1.1.12", 80))
		require.NoError(t, err)
		slowest = max(slowest, time.Since(begin))
		h.change(group("a"))
		testkit.EventuallyPrecise(t, patience, func() (bool, string) {
			return !h.guests["eni-a0"].Hears(tcp("10.1.1.12", 80)), "the port still answers"
		})
	}
	t.Logf("slowest of 10 changes: %v to the first answer", slowest)
}
