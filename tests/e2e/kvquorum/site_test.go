package kvquorum

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testnet"
	"github.com/mulgadc/spinifex/runtime/node"
)

// patience is the default timeout, which allows for a busy machine.
const patience = 2 * time.Minute

// site is a cloud of three nodes on three hosts.
type site struct {
	t     *testing.T
	hosts []*testnet.Host
	nodes []*cloud.Node
	// events are what the test did, for the timeline.
	events []event
	stalls *stalls
	// nats are the servers of an external NATS cluster, one on each host; nil where the nodes have their own.
	nats []*server
	// newLeases are those that only some nodes know, so that they may have no holder.
	newLeases []string
}

// leaseKeys returns the leases that every node contends for.
func (s *site) leaseKeys() map[string]string {
	keys := cloud.LeaseKeys()
	for _, key := range s.newLeases {
		delete(keys, key)
	}
	return keys
}

// event is something that happened to a node, or to all of them.
type event struct {
	at      time.Time
	what    string
	stalled time.Duration // see stalls
}

func (s *site) note(format string, args ...any) event {
	e := event{time.Now(), fmt.Sprintf(format, args...), s.stalls.total()}
	s.events = append(s.events, e)
	s.t.Logf("%s %s", e.at.Format("15:04:05.000"), e.what)
	return e
}

func options(host *testnet.Host) cloud.Options {
	return cloud.Options{
		Binary: binary, TTL: ttl().String(), Addr: host.Addr, Command: host.Command(),
		Env: []string{"SPINIFEX_FAULT=daemon.witness=on"},
	}
}

// form creates a cluster of three new nodes.
func form(t *testing.T) *site {
	t.Helper()
	return formOn(t, func(int) string { return "" })
}

// formOn is form with a data directory for each node, "" for any.
func formOn(t *testing.T, dir func(i int) string) *site {
	t.Helper()
	s := &site{t: t, hosts: testnet.New(t, 3), stalls: watchStalls(t)}
	var all []cloud.Options
	for i, host := range s.hosts {
		o := options(host)
		o.Dir = dir(i)
		all = append(all, o)
	}
	begin := s.note("three nodes are to form a cluster")
	if *external {
		s.useExternal(all)
	} else {
		s.nodes = cloud.FormOf(t, all)
	}
	t.Logf("formed from cold in %.1f s", s.note("formed").at.Sub(begin.at).Seconds())
	return s
}

// js connects to the NATS server of a node, on its host: the operator's credentials are good there only.
func (s *site) js(i int) jetstream.JetStream {
	s.t.Helper()
	if s.nats != nil {
		conn, err := nats.Connect(s.nats[i].url, nats.MaxReconnects(-1))
		require.NoError(s.t, err)
		s.t.Cleanup(conn.Close)
		return testkit.NewJetStream(s.t, conn)
	}
	client, err := node.ReadClient(s.nodes[i].Dir, node.RoleOperator)
	require.NoError(s.t, err)
	conn, err := nats.Connect(client.URL, nats.UserInfo(client.User, client.Password), nats.MaxReconnects(-1), nats.SetCustomDialer(s.hosts[i]))
	require.NoError(s.t, err)
	s.t.Cleanup(conn.Close)
	return testkit.NewJetStream(s.t, conn)
}

// settled waits until all buckets have all their replicas, and every election its leader.
func (s *site) settled() {
	s.t.Helper()
	testkit.Eventually(s.t, patience, func() (bool, string) {
		var r cloud.Result
		var audit sync.WaitGroup // each command waits half a second for responses
		audit.Go(func() { r = s.nodes[0].Spinifex("bucket", "audit") })
		leases, fault := s.nodes[0].TryLeases()
		audit.Wait()
		if r.Status != 0 {
			return false, r.Stdout + r.Stderr
		}
		if fault != "" {
			return false, fault
		}
		held := map[string]bool{}
		for _, lease := range leases {
			held[lease.Key] = lease.Answered
		}
		for key := range s.leaseKeys() {
			if !held[key] {
				return false, fmt.Sprintf("%s has no leader: %v", key, held)
			}
		}
		return true, ""
	})
}

// gather gives one node every lease, by draining the others for a moment. They start to spread a minute later.
func (s *site) gather(leader int) {
	s.t.Helper()
	s.settled()
	s.onOthers(leader, "drain")
	// A lease may have moved from one of the drained nodes to the other, which releases it too.
	testkit.Eventually(s.t, patience, func() (bool, string) {
		leases, fault := s.nodes[leader].TryLeases()
		missing := s.leaseKeys()
		for _, lease := range leases {
			if !strings.HasPrefix(lease.Holder, s.nodes[leader].Name()+"/") {
				return false, fmt.Sprintf("%+v", lease)
			}
			delete(missing, lease.Key)
		}
		return fault == "" && len(missing) == 0, fmt.Sprintf("%s; no leader: %v", fault, missing)
	})
	s.onOthers(leader, "uncordon")
}

// onOthers runs "spinifex node VERB" on one node for both other nodes at the same time, until it succeeds.
func (s *site) onOthers(leader int, verb string) {
	s.t.Helper()
	testkit.Eventually(s.t, patience, func() (bool, string) {
		results := make([]cloud.Result, len(s.nodes))
		var running sync.WaitGroup
		for i, n := range s.nodes {
			if i != leader {
				args := []string{"node", verb, n.Name()}
				if verb == "drain" && len(s.newLeases) > 0 {
					args = append(args, "--force") // an older leader cannot take the new leases
				}
				running.Go(func() { results[i] = s.nodes[leader].Spinifex(args...) })
			}
		}
		running.Wait()
		failed := slices.ContainsFunc(results, func(r cloud.Result) bool { return r.Status != 0 })
		return !failed, fmt.Sprintf("%+v", results)
	})
}

var heldGauge = regexp.MustCompile(`(?m)^spinifex_lease_held\{.*key="([^"]+)".*\} 1$`)

// believes returns the leases that a node holds according to its own metrics.
func (s *site) believes(i int) []string {
	s.t.Helper()
	client := http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Get("http://" + s.nodes[i].Telemetry + "/metrics")
	require.NoError(s.t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(s.t, err)
	var keys []string
	for _, m := range heldGauge.FindAllStringSubmatch(string(text), -1) {
		keys = append(keys, m[1])
	}
	return keys
}

// stalls measures how long the test was runnable but not scheduled. Time limits are extended by that much.
type stalls struct{ late atomic.Int64 }

const stallTick = 10 * time.Millisecond

func watchStalls(t *testing.T) *stalls {
	s := &stalls{}
	ctx, cancel := context.WithCancel(context.Background())
	var watching sync.WaitGroup
	watching.Go(func() {
		tick := time.NewTicker(stallTick)
		defer tick.Stop()
		for last := time.Now(); ctx.Err() == nil; {
			<-tick.C
			if gap := time.Since(last) - 2*stallTick; gap > 0 {
				s.late.Add(int64(gap))
			}
			last = time.Now()
		}
	})
	t.Cleanup(func() { cancel(); watching.Wait() })
	return s
}

// total returns the sum of the stalls so far.
func (s *stalls) total() time.Duration { return time.Duration(s.late.Load()) }
