package testnet

import (
	"fmt"
	"net"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// Host is a network namespace with one address, on one link with the other hosts and the test itself.
type Host struct {
	t    testing.TB
	Name string
	// Addr is the host's IPv4 address.
	Addr string

	port string // of the link, on the side of the test
}

// New makes n hosts, h1 to hn, until the end of the test. There is one network at a time.
func New(t testing.TB, n int) []*Host {
	t.Helper()
	do := func(line string) {
		t.Helper()
		args := strings.Fields(line)
		require.NoError(t, command(args[0], args[1:]...))
	}
	do("ip link add lan type bridge")
	t.Cleanup(func() { do("ip link delete lan") })
	do("ip address add 10.77.0.1/24 dev lan")
	do("ip link set lan up")
	var hosts []*Host
	for i := 1; i <= n; i++ {
		h := &Host{t: t, Name: fmt.Sprintf("h%d", i), Addr: fmt.Sprintf("10.77.0.%d", 10+i), port: fmt.Sprintf("port%d", i)}
		do("ip netns add " + h.Name)
		t.Cleanup(func() { do("ip netns delete " + h.Name) })
		do("ip link add " + h.port + " type veth peer name eth0 netns " + h.Name)
		t.Cleanup(func() { do("ip link delete " + h.port) }) // the namespace may take a while to go
		do("ip link set " + h.port + " master lan up")
		do("ip -n " + h.Name + " address add " + h.Addr + "/24 dev eth0")
		do("ip -n " + h.Name + " link set eth0 up")
		do("ip -n " + h.Name + " link set lo up")
		hosts = append(hosts, h)
	}
	return hosts
}

// Command is what a command line begins with to run on the host.
func (h *Host) Command() []string { return []string{"ip", "netns", "exec", h.Name} }

// Unplug takes the host off the network: for all others it is as if it had lost its power.
func (h *Host) Unplug() {
	h.t.Helper()
	require.NoError(h.t, command("ip", "link", "set", h.port, "down"))
}

// Partition drops everything between the host and the others, in both directions. The test still reaches it.
func (h *Host) Partition(others ...*Host) {
	h.t.Helper()
	var addrs []string
	for _, o := range others {
		addrs = append(addrs, o.Addr)
	}
	set := "{ " + strings.Join(addrs, ", ") + " }"
	h.filter("chain in { type filter hook input priority 0; ip saddr " + set + " drop; }\n" +
		"chain out { type filter hook output priority 0; ip daddr " + set + " drop; }\n")
}

// DropPort drops what comes to, or from, a TCP port of any host: one service is cut off, and the others
// are not.
func (h *Host) DropPort(port int) {
	h.t.Helper()
	match := fmt.Sprintf("tcp dport %d drop; tcp sport %d drop;", port, port)
	h.filter("chain in { type filter hook input priority 0; iif lo accept; " + match + " }\n" +
		"chain out { type filter hook output priority 0; oif lo accept; " + match + " }\n")
}

func (h *Host) filter(chains string) {
	h.t.Helper()
	h.Heal()
	args := append(h.Command()[1:], "nft", "table inet cut {\n"+chains+"}")
	require.NoError(h.t, command("ip", args...))
}

// Heal undoes Unplug, Partition and DropPort.
func (h *Host) Heal() {
	h.t.Helper()
	require.NoError(h.t, command("ip", "link", "set", h.port, "up"))
	args := append(h.Command()[1:], "nft", "table inet cut; delete table inet cut")
	require.NoError(h.t, command("ip", args...))
	// A new connection would fail with an ARP resolution whose last request was sent before the link returned.
	require.NoError(h.t, command("ip", "-n", h.Name, "neigh", "flush", "dev", "eth0", "nud", "incomplete"))
	require.NoError(h.t, command("ip", "neigh", "flush", "dev", "lan", "nud", "incomplete"))
}

// Dial connects from the host, as a program that runs on it does.
func (h *Host) Dial(network, addr string) (net.Conn, error) {
	type result struct {
		conn net.Conn
		err  error
	}
	done := make(chan result, 1)
	go func() {
		// The thread is in the host's namespace for good, and ends with this goroutine.
		runtime.LockOSThread()
		ns, err := os.Open("/run/netns/" + h.Name)
		if err != nil {
			done <- result{nil, err}
			return
		}
		defer ns.Close()
		if err := unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET); err != nil {
			done <- result{nil, fmt.Errorf("enter the namespace of %s: %w", h.Name, err)}
			return
		}
		conn, err := (&net.Dialer{Timeout: 5 * time.Second}).Dial(network, addr)
		done <- result{conn, err}
	}()
	r := <-done
	return r.conn, r.err
}
