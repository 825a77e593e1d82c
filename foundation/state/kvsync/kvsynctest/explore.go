package kvsynctest

import (
	"fmt"
	"slices"
)

// Rule is a protocol rule that [Explore] can disable, to show why it is needed.
type Rule string

// The rules that kvsync implements. With any one of them disabled, Explore finds a violation. T is the time to live,
// and V is the holder's validity period, 2T/3.
const (
	// WaitT: a contender takes over only a record that it has itself seen unchanged for T.
	WaitT Rule = "a contender waits for T"
	// RestartOnChange: a contender restarts its wait when the record changes.
	RestartOnChange Rule = "a change restarts the observation"
	// StampAfter: the wait starts when the response arrives, not when the request was sent.
	StampAfter Rule = "an observation counts from its answer"
	// ShorterV: a lease is valid for only 2T/3, so that clocks may run at different rates.
	ShorterV Rule = "a holder believes for less than T"
	// FromSend: a holder measures validity from when it sent its last successful write.
	FromSend Rule = "validity counts from the send"
	// LateGrant: a grant is void if its response took V or longer.
	LateGrant Rule = "a late grant is refused"
	// AtUse: whether a lease is held is computed at the time of the call.
	AtUse Rule = "validity is computed at the call"
	// SuspendCounts: time during which the host is suspended counts against a holder's validity.
	SuspendCounts Rule = "suspended time counts"
	// OwnClock: a contender measures time with its monotonic clock, which cannot be set.
	OwnClock Rule = "a contender's clock cannot be set"
	// NoRevival: a successful response that arrives after the lease ended does not restore it.
	NoRevival Rule = "a late success restores nothing"
	// SwapToAcquire: only a successful compare-and-swap grants a lease.
	SwapToAcquire Rule = "acquiring is a compare-and-swap"
	// SwapToRenew: a renewal replaces only the revision that it renews.
	SwapToRenew Rule = "renewing is a compare-and-swap"
	// SwapToRelease: an unlock deletes only the holder's own record.
	SwapToRelease Rule = "releasing is a compare-and-delete"
	// LookBeforeLoss: after a rejected write, the holder looks for its own write before it reports a loss.
	LookBeforeLoss Rule = "a refusal is looked into"
	// IgnoreOlder: a read of a lower revision than one already seen is ignored.
	IgnoreOlder Rule = "older reads are ignored"
	// OwnGhostOnly: a process adopts a record without waiting only if it is its own unconfirmed write.
	OwnGhostOnly Rule = "only an own ghost is adopted"
	// NewGeneration: an adoption is a new acquisition with its own generation.
	NewGeneration Rule = "an adoption has a new generation"
	// LongerTTL: a contender waits for the longer of its own T and the record's.
	LongerTTL Rule = "the longer time to live counts"
	// Fenced: a leader's write is conditional on no later leader having written.
	Fenced Rule = "writes are fenced"
	// MarkDead: a write marks a session as dead before its members are taken over.
	MarkDead Rule = "a session is marked dead first"
	// ProveAbsent: a write, not a read, proves that a session is absent.
	ProveAbsent Rule = "absence is proven by a write"
)

// Rules returns all rules.
func Rules() []Rule {
	return []Rule{
		WaitT, RestartOnChange, StampAfter, ShorterV, FromSend, LateGrant, AtUse, SuspendCounts, OwnClock, NoRevival,
		SwapToAcquire, SwapToRenew, SwapToRelease, LookBeforeLoss, IgnoreOlder, OwnGhostOnly, NewGeneration, LongerTTL,
		Fenced, MarkDead, ProveAbsent,
	}
}

// Exploration is the result of searching every schedule of a small, bounded model.
type Exploration struct {
	Model     string
	States    int
	Violation string   // empty when there is none
	Trace     []string // the shortest path to the violation
}

// step is one thing that can happen next.
type step[S comparable] struct {
	label label
	to    S
	bad   string // what this step violates
}

// label is a sentence that is only put together when somebody reads it.
type label struct {
	format string
	args   [3]any
	n      int
}

func say(format string, args ...any) label {
	l := label{format: format, n: len(args)}
	copy(l.args[:], args)
	return l
}

func (l label) String() string { return fmt.Sprintf(l.format, l.args[:l.n]...) }

// search looks at every state that can be reached, nearest first, until one violates something.
func search[S comparable](model string, from S, next func(S) []step[S]) Exploration {
	type origin struct {
		parent int
		label  label
	}
	states := []S{from}
	origins := []origin{{parent: -1}}
	seen := map[S]struct{}{from: {}}
	trace := func(i int, last label) (t []string) {
		t = []string{last.String()}
		for ; origins[i].parent >= 0; i = origins[i].parent {
			t = append(t, origins[i].label.String())
		}
		for a, b := 0, len(t)-1; a < b; a, b = a+1, b-1 {
			t[a], t[b] = t[b], t[a]
		}
		return t
	}
	for i := 0; i < len(states); i++ {
		for _, s := range next(states[i]) {
			if s.bad != "" {
				return Exploration{Model: model, States: len(states), Violation: s.bad, Trace: trace(i, s.label)}
			}
			if _, known := seen[s.to]; !known {
				seen[s.to] = struct{}{}
				states = append(states, s.to)
				origins = append(origins, origin{i, s.label})
			}
		}
	}
	return Exploration{Model: model, States: len(states)}
}

// shownBy is the model that shows a rule soonest, where it is not one of the first.
var shownBy = map[Rule]string{
	StampAfter: "slow reads", LookBeforeLoss: "slow reads", ShorterV: "clock rates", FromSend: "clock rates", SuspendCounts: "a suspended host",
}

// Explore searches all the models with the given rules disabled. It stops at the first violation. If there is none, it
// reports the total number of states.
func Explore(without ...Rule) Exploration {
	off, soonest := map[Rule]bool{}, map[string]bool{}
	for _, r := range without {
		off[r] = true
		soonest[shownBy[r]] = true
	}
	models := leaseModels()
	slices.SortStableFunc(models, func(a, b leaseModel) int {
		switch {
		case soonest[a.name] == soonest[b.name]:
			return 0
		case soonest[a.name]:
			return -1
		}
		return 1
	})
	searches := []func(map[Rule]bool) Exploration{exploreStarvation, exploreSession}
	for _, m := range models {
		searches = append(searches, m.explore)
	}
	all := Exploration{Model: "all"}
	for _, search := range searches {
		e := search(off)
		if e.Violation != "" {
			return e
		}
		all.States += e.States
	}
	return all
}

// String describes the result, including the steps that lead to a violation.
func (e Exploration) String() string {
	if e.Violation == "" {
		return fmt.Sprintf("%d states, no violation", e.States)
	}
	s := fmt.Sprintf("%s (model %q, after %d states):", e.Violation, e.Model, e.States)
	for i, label := range e.Trace {
		s += fmt.Sprintf("\n%3d. %s", i+1, label)
	}
	return s
}
