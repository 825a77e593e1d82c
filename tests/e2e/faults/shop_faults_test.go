package faults

import (
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/clockstep"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

const (
	// A fault that lasts this long must be reported by doctor.
	lasting = 30 * time.Second
	// withoutMajority is longer than every lease and deadline of a node.
	withoutMajority = 100 * time.Second
	// slowWrites is the number of writes that a slow disk completes in a second.
	slowWrites = 50
	// stalledWrites is the same for a disk with which the NATS server stops responding in time.
	stalledWrites = 12
	// stallDetection covers three probes of several seconds each, and the polls that confirm them.
	stallDetection = 20 * time.Second
	// slowDiskDetection covers three probes, the poll of the other nodes' disks, and the check before the handover.
	slowDiskDetection = 6 * time.Second
)

// event is a fault or an operator's job.
type event struct {
	name string
	run  func(*shop, *testing.T)
	// outage returns how long a path may be unavailable, if there is a limit.
	outage func(*path) (time.Duration, bool)
}

func events() []event {
	likeLoss := func(p *path) (time.Duration, bool) { return p.afterLoss, true }
	afterDetection := func(p *path) (time.Duration, bool) {
		return max(p.afterLoss, slowDiskDetection+writesWithin), true
	}
	afterStall := func(p *path) (time.Duration, bool) { return stallDetection + max(p.afterLoss, queuesWithin), true }
	likeDrain := func(p *path) (time.Duration, bool) { return max(p.inDrain, writesWithin), true }
	none := func(*path) (time.Duration, bool) { return 0, true }
	dataPlaneOnly := func(p *path) (time.Duration, bool) { return 0, p.dataPlane }
	// A rejected password fails a batch of orders.
	oneBatch := func(p *path) (time.Duration, bool) { return min(p.inDrain, redelivery), true }
	return []event{
		{"power-loss", (*shop).losePower, likeLoss},
		{"pause", (*shop).pause, likeLoss},
		{"partition", (*shop).partition, likeLoss},
		{"slow-disk", (*shop).slowDisk, afterDetection},
		{"stalled-disk", (*shop).stallDisk, afterStall},
		{"full-disk", (*shop).fillDisk, likeLoss},
		{"wrong-clock", (*shop).stepClock, likeLoss},
		{"no-majority", (*shop).stopMajority, dataPlaneOnly},
		{"drain", (*shop).drain, likeDrain},
		{"sealing-key", (*shop).rotateSealingKey, none},
		{"authorities", (*shop).rotateAuthorities, none},
		{"password", (*shop).rotatePassword, oneBatch},
		{"scaling", (*shop).scale, none},
		{"stack-update", (*shop).updateStack, none},
		{"backup", func(s *shop, t *testing.T) { s.backUp(t) }, none},
	}
}

// doubleFaults run only when -events names them, because the manual states no limits for them.
func doubleFaults() []event {
	unlimited := func(*path) (time.Duration, bool) { return 0, false }
	return []event{{"loss-during-stall", (*shop).loseNodeDuringStall, unlimited}}
}

// victim chooses any node, and directs the test's commands to another.
func (s *shop) victim(t *testing.T) int {
	node := s.random.IntN(len(s.Nodes))
	s.use(t, (node+1)%len(s.Nodes))
	t.Log("the node is", s.Nodes[node].Name())
	return node
}

// stoppable chooses a node other than the survivor.
func (s *shop) stoppable(t *testing.T) int {
	node := (s.survivor + 1 + s.random.IntN(2)) % len(s.Nodes)
	t.Log("the node is", s.Nodes[node].Name())
	return node
}

// endure leaves a fault in effect. A short one ends in the middle of the takeovers. During a lasting one, every path
// must recover, and doctor must report it.
func (s *shop) endure(t *testing.T) {
	defer s.describeFailure(t)
	length := time.Duration(5+s.random.IntN(55)) * time.Second
	t.Log("the fault lasts at least", length)
	<-time.After(length)
	if length >= lasting {
		s.awaitPaths(t)
		s.requireReported(t)
	}
}

// finding is a line of doctor's report.
type finding struct {
	Fault       bool
	What, Check string
}

func doctor(t *testing.T, n *cloud.Node) (findings []finding) {
	r := n.Spinifex("doctor", "--output", "json")
	if r.Stdout == "" {
		require.NotZero(t, r.Status)
		return []finding{{Fault: true, What: r.Stderr}}
	}
	require.NoError(t, json.Unmarshal([]byte(r.Stdout), &findings), r.Stdout)
	return findings
}

func (s *shop) requireReported(t *testing.T) {
	findings := doctor(t, s.via)
	at := slices.IndexFunc(findings, func(f finding) bool { return f.Fault })
	if at < 0 {
		t.Errorf("doctor reports no fault: %v", findings)
		return
	}
	t.Logf("doctor: %.200s", findings[at].What)
}

func (s *shop) losePower(t *testing.T) {
	node := s.stoppable(t)
	s.PowerOff(node)
	s.endure(t)
	s.PowerOn(node)
}

func (s *shop) pause(t *testing.T) {
	node := s.victim(t)
	s.Freeze(node)
	defer s.Thaw(node)
	s.endure(t)
}

func (s *shop) partition(t *testing.T) {
	node := s.victim(t)
	s.Hosts[node].Partition(slices.Delete(slices.Clone(s.Hosts), node, node+1)...)
	defer s.Hosts[node].Heal()
	s.endure(t)
}

// slowDisk affects the node that leads the most streams, because a slow follower delays no write.
func (s *shop) slowDisk(t *testing.T) {
	led := s.streamsLed(t)
	node := slices.Index(led, slices.Max(led))
	s.use(t, (node+1)%len(s.Nodes))
	t.Log("the node is", s.Nodes[node].Name(), "and the nodes lead", led, "streams")
	defer s.ThrottleDisk(node, slowWrites)()
	<-time.After(lasting)
	s.awaitPaths(t)
	require.Less(t, s.streamsLed(t)[node], led[node]/2, "streams that the slow node still leads")
}

// stallDisk slows a disk so much that the node must stop using its copy of the store. Its own gateway then works again.
func (s *shop) stallDisk(t *testing.T) {
	node := s.victim(t)
	defer s.ThrottleDisk(node, stalledWrites)()
	defer s.describeFailure(t)
	s.awaitStorePaused(t, node)
	s.awaitPaths(t)
	s.requireReported(t)
	for _, p := range s.paths {
		if !p.delivery && !p.dataPlane {
			p.awaitServed(t)
		}
	}
}

// loseNodeDuringStall checks that a paused store returns when the cluster needs it, although its disk is still slow.
func (s *shop) loseNodeDuringStall(t *testing.T) {
	stalled, lost := (s.survivor+1)%len(s.Nodes), (s.survivor+2)%len(s.Nodes)
	release := sync.OnceFunc(s.ThrottleDisk(stalled, stalledWrites))
	defer release()
	s.awaitStorePaused(t, stalled)
	s.PowerOff(lost)
	machinelab.Await(t, func() (bool, string) {
		return strings.Contains(s.Nodes[stalled].Log(), `copy of the store" needed=true`), "the store is still paused"
	})
	release()
	s.awaitPaths(t)
	s.PowerOn(lost)
}

func (s *shop) awaitStorePaused(t *testing.T, node int) {
	type member struct {
		Node string
		Disk struct {
			StorePaused bool `json:"store_paused"`
		}
	}
	awaitSlowly(t, func() (bool, string) {
		var status struct {
			Summary string
			Nodes   []member
		}
		r := s.via.Spinifex("cluster", "status", "--output", "json")
		if err := json.Unmarshal([]byte(r.Stdout), &status); err != nil {
			return false, r.Stderr
		}
		isPaused := func(n member) bool { return n.Node == s.Nodes[node].Name() && n.Disk.StorePaused }
		return slices.ContainsFunc(status.Nodes, isPaused), status.Summary
	})
}

// streamsLed returns how many streams each node leads.
func (s *shop) streamsLed(t *testing.T) []int {
	var status struct{ Buckets []struct{ Leader string } }
	r := s.via.Spinifex("cluster", "status", "--output", "json")
	require.NoError(t, json.Unmarshal([]byte(r.Stdout), &status), r.Stderr)
	led := make([]int, len(s.Nodes))
	for _, b := range status.Buckets {
		for i, n := range s.Nodes {
			if name, _, _ := strings.Cut(b.Leader, "/"); name == n.Name() {
				led[i]++
			}
		}
	}
	return led
}

func (s *shop) fillDisk(t *testing.T) {
	defer s.FillDisk(s.victim(t))()
	s.endure(t)
}

// stepClock moves one daemon's clock by more than the retention of the queues and the logs.
func (s *shop) stepClock(t *testing.T) {
	pid := s.Nodes[s.victim(t)].Process().PID()
	offset := time.Duration(2*s.random.IntN(2)-1) * 5 * 24 * time.Hour
	t.Log("its clock is off by", offset)
	require.NoError(t, clockstep.Step(pid, offset))
	s.endure(t)
	require.NoError(t, clockstep.Step(pid, 0))
}

// stopMajority stops two daemons, as a bad upgrade or setting would. Their hosts stay up.
func (s *shop) stopMajority(t *testing.T) {
	others := slices.Delete(slices.Clone(s.Nodes), s.survivor, s.survivor+1)
	for _, n := range others {
		n.Stop()
	}
	<-time.After(withoutMajority)
	s.requireReported(t)
	for _, n := range others {
		n.Start()
	}
	for _, n := range others {
		n.WaitReady()
	}
}
