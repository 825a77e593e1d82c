package kvquorum

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
)

// server is a NATS server that is a process of its own, and goes where its host goes.
type server struct {
	t    *testing.T
	line []string
	url  string
	dir  string
	proc *process.Process
}

func (n *server) start() {
	n.t.Helper()
	proc, err := process.Start(process.Options{Path: n.line[0], Args: n.line[1:]})
	require.NoError(n.t, err)
	n.proc = proc
}

// useExternal starts a NATS server on each host and then a node beside it, which prefers none of them.
func (s *site) useExternal(all []cloud.Options) {
	s.t.Helper()
	var routes, urls []string
	for _, host := range s.hosts {
		routes, urls = append(routes, host.Addr+":6222"), append(urls, "nats://"+host.Addr+":4222")
	}
	for i, host := range s.hosts {
		dir := filepath.Join(s.t.TempDir(), "streams")
		if all[i].Dir != "" {
			dir = all[i].Dir + "-streams" // on the same disk
		}
		n := &server{t: s.t, url: urls[i], dir: dir, line: append(host.Command(), natsd, "-dir", dir, "-name", host.Name,
			"-host", host.Addr, "-port", "4222", "-route", "6222", "-peers", strings.Join(routes, ","))}
		n.start()
		s.t.Cleanup(func() { _ = n.proc.Kill() })
		s.nats = append(s.nats, n)
	}
	for i, o := range all {
		o.Name, o.NATS = fmt.Sprintf("n%d", i+1), strings.Join(urls, ",")
		if i > 0 {
			o.SealingKey = filepath.Join(s.nodes[0].Dir, "keys", "sealing.key")
		}
		n := cloud.New(s.t, o)
		n.WriteConfig(strings.Replace(n.Config(), "[nats]\n", "[nats]\nservers = 3\n", 1))
		s.nodes = append(s.nodes, n)
		n.Start()
		n.WaitReady()
	}
}

// kill ends all processes of a host at once.
func (s *site) kill(i int) {
	s.t.Helper()
	if s.nats != nil {
		require.NoError(s.t, s.nats[i].proc.Kill())
	}
	s.nodes[i].Kill()
}

// stop shuts down what runs on a host.
func (s *site) stop(i int) {
	s.t.Helper()
	s.nodes[i].Stop()
	if s.nats != nil {
		require.NoError(s.t, s.nats[i].proc.Stop(s.t.Context()))
	}
}

// data is the directory of what remembers the streams on a host, and the one below it with just the streams.
func (s *site) data(i int) (dir, streams string) {
	if s.nats != nil {
		return s.nats[i].dir, filepath.Join(s.nats[i].dir, "jetstream")
	}
	return s.nodes[i].Dir, filepath.Join(s.nodes[i].Dir, "nats", "cluster")
}

// start starts what runs on a host and does not run.
func (s *site) start(i int) {
	s.t.Helper()
	if s.nats != nil {
		if !s.nats[i].proc.Running() {
			s.nats[i].start()
		}
	}
	s.nodes[i].Start()
}

// moveClientsTo leaves every client connected to one host's external server, by restarting the other two. A client
// tries its servers in a fixed cycle, so one of them has to restart twice.
func (s *site) moveClientsTo(host int) {
	s.t.Helper()
	if s.nats == nil {
		return
	}
	for _, offset := range []int{1, 2, 1} {
		server := s.nats[(host+offset)%len(s.nats)]
		require.NoError(s.t, server.proc.Stop(s.t.Context()))
		server.start()
		s.settled()
	}
}

// signal sends a signal to all processes of a host.
func (s *site) signal(i int, sig syscall.Signal) {
	s.t.Helper()
	if s.nats != nil {
		require.NoError(s.t, s.nats[i].proc.Signal(sig))
	}
	require.NoError(s.t, s.nodes[i].Process().Signal(sig))
}
