package kvquorum

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// TestEachElectionHasOneLeaderAgain takes the node away that leads everything, in four ways, one after the other.
func TestEachElectionHasOneLeaderAgain(t *testing.T) {
	s := form(t)
	var losses []loss
	lose := func(what string, leader int, within time.Duration, take, giveBack func()) {
		s.gather(leader)
		from := s.note("%s %s", s.nodes[leader].Name(), what)
		take()
		s.othersLead(leader)
		until := s.note("the others lead")
		losses = append(losses, loss{what, from, until, s.nodes[leader].Name(), within})
		giveBack()
	}
	restart := func(i int) func() {
		return func() { s.start(i); s.nodes[i].WaitReady() }
	}
	lose("is killed", 0, ttl()+5*time.Second, func() { s.kill(0) }, restart(0))
	s.moveClientsTo(1) // the slowest case: the others must first notice that their server is frozen
	lose("is stopped", 1, ttl()+5*time.Second, func() { s.signal(1, syscall.SIGSTOP) }, func() {
		s.waitFor(2*ttl(), losses[len(losses)-1].from.at) // long past its validity
		s.note("n2 goes on")
		s.signal(1, syscall.SIGCONT)
	})
	lose("is cut off", 2, ttl()+5*time.Second, func() { s.hosts[2].Partition(s.hosts[0], s.hosts[1]) }, func() {
		s.waitFor(ttl()*2/3+time.Second, losses[len(losses)-1].from.at)
		assert.Empty(t, s.believes(2), "a minority leads nothing after its validity")
		s.note("n3 is connected again")
		s.hosts[2].Heal()
	})
	lose("ends cleanly", 0, time.Second, s.nodes[0].Stop, restart(0))
	s.settled()
	s.note("all is well")

	led := s.report(1)
	for _, l := range losses {
		l.check(t, led)
	}
}

// loss is a node that led everything and was taken away.
type loss struct {
	what        string
	from, until event
	node        string
	within      time.Duration
}

// check wants each lease to have had another leader in time.
func (l loss) check(t *testing.T, led []term) {
	t.Helper()
	took := followed(t, led, l.from, l.node)
	stalled := 3 * (l.until.stalled - l.from.stalled)
	var longest time.Duration
	for key := range cloud.LeaseKeys() {
		after, ok := took[key]
		if assert.Truef(t, ok, "%s: nobody followed in %s", l.what, key) && l.within < ttl() {
			// A clean stop ends other things first: what counts is how long nobody led.
			after = l.gap(led, key)
		}
		longest = max(longest, after)
	}
	t.Logf("%s %s: others led everything after %.2f s (the machine was late by %.2f s)", l.node, l.what, longest.Seconds(), stalled.Seconds()/3)
	if testkit.Full() { // beside other tests nothing can be said of times
		assert.LessOrEqualf(t, longest, l.within+stalled, "%s %s", l.node, l.what)
	}
}

// gap is how long nobody led a lease.
func (l loss) gap(led []term, key string) time.Duration {
	i := slices.IndexFunc(led, func(x term) bool { return x.lease == key && x.first.After(l.from.at) && x.node != l.node })
	if i < 1 || led[i-1].lease != key {
		return 0
	}
	return led[i].first.Sub(led[i-1].last)
}

// othersLead waits until the others have all leases of a node.
func (s *site) othersLead(lost int) {
	s.t.Helper()
	asked := s.nodes[(lost+1)%len(s.nodes)]
	testkit.EventuallyPrecise(s.t, patience, func() (bool, string) {
		leases, fault := asked.TryLeases()
		if fault != "" {
			return false, fault
		}
		for key := range s.leaseKeys() {
			if !slices.ContainsFunc(leases, func(l cloud.Lease) bool {
				return l.Key == key && l.Answered && l.Holder[:2] != s.nodes[lost].Name()
			}) {
				return false, fmt.Sprintf("%s is not another's: %+v", key, leases)
			}
		}
		return true, ""
	})
}

// waitFor waits until some time has gone by.
func (s *site) waitFor(d time.Duration, since time.Time) {
	s.t.Helper()
	testkit.EventuallyPrecise(s.t, d+patience, func() (bool, string) { return time.Since(since) >= d, "waiting" })
}
