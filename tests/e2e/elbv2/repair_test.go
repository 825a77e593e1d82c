package elbv2

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/node"
)

// event is a repair as the leader records it.
type event struct {
	At, Failed                  time.Time
	Action, Zone, Machine, Node string
	Attempt                     int
	Generation                  uint64
}

// oracle follows the writes that the store has accepted of a balancer's status. A deposed leader's write would show as
// a repair of an earlier generation, or as a list of repairs that lacks the latest.
type oracle struct {
	mu       sync.Mutex
	events   []event
	revision uint64
}

func (s *site) watchRepairs() *oracle {
	o := &oracle{}
	key := s.Node.Account + ".status." + filepath.Base(*s.web.LoadBalancerArn)
	var running sync.WaitGroup
	s.T.Cleanup(running.Wait)
	for i, n := range s.Nodes { // any of them may be down
		credentials := elblab.Try(node.ReadClient(n.Dir, node.RoleOperator)).Must(s.T)
		conn := elblab.Try(nats.Connect(credentials.URL, nats.UserInfo(credentials.User, credentials.Password),
			nats.MaxReconnects(-1), nats.SetCustomDialer(s.Hosts[i]))).Must(s.T)
		bucket := elblab.Try(testkit.NewJetStream(s.T, conn).KeyValue(s.T.Context(), "spinifex-elbv2")).Must(s.T)
		running.Go(func() {
			defer conn.Close()
			for tick := time.Tick(100 * time.Millisecond); s.T.Context().Err() == nil; <-tick {
				if entry, err := bucket.Get(s.T.Context(), key); err == nil {
					o.record(s.T, entry)
				}
			}
		})
	}
	return o
}

func (o *oracle) record(t testing.TB, entry jetstream.KeyValueEntry) {
	o.mu.Lock()
	defer o.mu.Unlock()
	var status struct{ Repairs []event }
	if entry.Revision() <= o.revision || !assert.NoError(t, json.Unmarshal(entry.Value(), &status)) {
		return
	}
	if o.revision = entry.Revision(); len(o.events) > 0 {
		assert.Contains(t, status.Repairs, o.events[len(o.events)-1], "a late write has undone a repair")
	}
	for _, e := range status.Repairs {
		if !slices.Contains(o.events, e) {
			o.events = append(o.events, e)
		}
	}
}

func (o *oracle) await(t testing.TB, n int) (events []event) {
	t.Helper()
	machinelab.Await(t, func() (bool, string) {
		o.mu.Lock()
		defer o.mu.Unlock()
		events = slices.Clone(o.events)
		return len(events) >= n, fmt.Sprintf("want %d repairs: %+v", n, events)
	})
	return events
}

func (s *site) leader() (name string) {
	machinelab.Await(s.T, func() (bool, string) {
		leases, fault := s.Node.TryLeases()
		for _, l := range leases {
			if l.Key == "elbv2.datapath" && l.Answered {
				name = regexp.MustCompile(`^[\w-]+`).FindString(l.Holder)
			}
		}
		return name != "", fmt.Sprint(fault, leases)
	})
	return name
}

// signal signals the first process of an appliance, which it finds by the machine's random name. After SIGKILL the agent
// starts the appliance again; after SIGTERM or SIGSTOP only a repair does.
func (s *site) signal(m machinesapi.Machine, signal syscall.Signal) {
	for _, dir := range elblab.Try(filepath.Glob("/proc/[0-9]*")).Must(s.T) {
		line, _ := os.ReadFile(dir + "/cmdline")
		if string(line) != machinesapi.HelperPath+"\x00"+dataplane.Command+"\x00" {
			continue
		}
		if group, _ := os.ReadFile(dir + "/cgroup"); strings.Contains(string(group), m.Spec.Name) {
			require.NoError(s.T, syscall.Kill(elblab.Try(strconv.Atoi(filepath.Base(dir))).Must(s.T), signal))
			return
		}
	}
	s.T.Fatal("no process of", m.Spec.Name)
}

func repairs(s *site) {
	t := s.T
	const url = "http://web.test:8007/"
	s.listen("HTTP", 8007, elblab.Forward(s.group(s.target("a", 0), s.target("a", 1))))
	addresses, o := s.web.Addresses, s.watchRepairs()
	var killed []string
	recovered := func() {
		events := o.await(t, len(killed))
		*s.web = *s.Active("web")
		require.Equal(t, addresses, s.web.Addresses, "%+v", events)
		s.await(addresses, url, "200 a")
	}
	kill := func(zone int, signal syscall.Signal) {
		killed = append(killed, s.web.Machines[zone].Spec.Name)
		s.signal(s.web.Machines[zone], signal)
	}
	recovered()
	kill(0, syscall.SIGTERM)
	kill(1, syscall.SIGTERM)
	recovered()
	kill(0, syscall.SIGTERM)
	recovered()
	for round := 0; testkit.Full() && len(killed) < 20; round++ {
		at := s.NodeNumber(s.leader())
		leader := s.Nodes[at]
		s.Use(s.Nodes[(at+1)%3])
		kill(0, syscall.SIGTERM)
		kill(1, syscall.SIGTERM)
		if round%4 >= 2 {
			o.await(t, len(killed)-1) // between the two repairs, and while the first is carried out
		}
		// A replacement that is placed on the frozen node cannot boot, and may itself be replaced.
		var stranded []string
		if round%2 == 0 {
			leader.Kill()
			leader.Start()
		} else {
			leader.Freeze()
			machinelab.Await(t, func() (bool, string) { return s.leader() != leader.Name(), "the frozen node still leads" })
			for _, m := range machinelab.Machines(t, s.Node) {
				if m.Node == leader.Name() {
					stranded = append(stranded, m.Spec.Name)
				}
			}
			leader.Thaw()
		}
		leader.WaitReady()
		recovered()
		for _, e := range o.await(t, len(killed)) {
			if e.Action == "replace" && slices.Contains(stranded, e.Machine) && !slices.Contains(killed, e.Machine) {
				killed = append(killed, e.Machine)
				recovered()
			}
		}
	}
	if testkit.IncludeFull(s.T, "FrozenAppliance") {
		kill(0, syscall.SIGSTOP)
		recovered()
	}
	checkRepairs(t, o.await(t, len(killed)), killed)
	if testkit.IncludeFull(s.T, "NodeLost") {
		nodeLost(s, o, len(killed), url)
	}
	crashed := s.web.Machines[1]
	s.signal(crashed, syscall.SIGKILL) // at this test's pace the agent's restart races with a repair, so neither is counted
	machinelab.Await(t, func() (bool, string) {
		now := s.Active("web")
		return len(now.Machines) == 2 && now.Machines[1].Booted.After(crashed.Booted) &&
			s.client(addresses[1]).do(url).text == "200 a", fmt.Sprint(now.Machines)
	})
}

func checkRepairs(t testing.TB, events []event, killed []string) {
	var repaired []string
	leaders, lastIn := map[uint64]string{}, map[string]event{}
	for i, e := range events {
		repaired = append(repaired, e.Machine)
		leaders[e.Generation] = cmp.Or(leaders[e.Generation], e.Node)
		assert.Equal(t, leaders[e.Generation], e.Node, "one node repairs in a term")
		assert.GreaterOrEqual(t, e.At.Sub(e.Failed), 2*repairInterval, "it may come back by itself")
		if i > 0 {
			assert.GreaterOrEqual(t, e.Generation, events[i-1].Generation, "a deposed leader has repaired")
			assert.GreaterOrEqual(t, e.At.Sub(events[i-1].At), repairInterval, "one repair at a time")
		}
		if e.Attempt > 1 {
			assert.Equal(t, "replace", e.Action)
			assert.GreaterOrEqual(t, e.At.Sub(lastIn[e.Zone].At), repairInterval<<min(e.Attempt-1, 4), "back-off")
		}
		lastIn[e.Zone] = e
	}
	assert.Equal(t, "restart", events[0].Action)
	assert.ElementsMatch(t, killed, repaired, "each failure is repaired once: %+v", events)
	t.Logf("%d failures, %d repairs in %d terms", len(killed), len(events), len(leaders))
}

// nodeLost has an appliance go on without its node's daemon, and then move to another node with its address.
func nodeLost(s *site, o *oracle, before int, url string) {
	at := s.NodeNumber(s.web.Machines[0].Node)
	s.Use(s.Nodes[(at+1)%3])
	s.Nodes[at].Kill()
	assert.Equal(s.T, "200 a", s.client(s.web.Addresses[0]).do(url).text)
	assert.Equal(s.T, "replace", o.await(s.T, before+1)[before].Action)
	*s.web = *s.Active("web")
	assert.NotEqual(s.T, s.Nodes[at].Name(), s.web.Machines[0].Node)
	s.await(s.web.Addresses, url, "200 a")
	s.Nodes[at].Start()
	s.Nodes[at].WaitReady()
}
