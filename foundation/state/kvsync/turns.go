package kvsync

import (
	"slices"
	"time"
)

const (
	// turnTime is the least delay between the attempts of two waiters. A handover on a fast store takes less.
	turnTime = 20 * time.Millisecond
	// maxTurns bounds the other holders that a lease remembers.
	maxTurns = 64
	// maxMissedTurns is how often a holder may be passed over before it is assumed to have stopped waiting.
	maxMissedTurns = 3
)

// turns orders the waiters for a key without a stored queue. All of them see the same handovers, so each can work out
// who has waited longest. The order decides only when a waiter tries, never who gets the key.
type turns struct {
	mine   uint64        // generation of this lease's last acquisition, or 0
	others []turn        // in the order of their last acquisitions
	free   bool          // the key was deleted, and no holder has been seen since
	took   time.Duration // latency of this lease's last acquiring write
}

// length returns the delay between two waiters, which lets the second see whether the first has succeeded.
func (t *turns) length() time.Duration { return max(turnTime, 2*t.took) }

type turn struct {
	holder     string
	generation uint64 // of its last acquisition
	missed     int    // how often the key went to a holder behind it
}

// observe records an acquisition by another holder.
func (t *turns) observe(tok Token) {
	t.free = false
	i := slices.IndexFunc(t.others, func(o turn) bool { return o.holder == tok.Holder })
	if i < 0 {
		if len(t.others) == maxTurns {
			t.others = slices.Delete(t.others, 0, 1)
		}
		t.others = append(t.others, turn{holder: tok.Holder, generation: tok.Generation})
		return
	}
	before := t.others[i]
	if tok.Generation <= before.generation {
		return // a renewal
	}
	t.others = slices.Delete(t.others, i, i+1)
	for j := range t.others[:i] {
		t.others[j].missed++
	}
	t.others = slices.DeleteFunc(t.others, func(o turn) bool { return o.missed >= maxMissedTurns })
	t.others = append(t.others, turn{holder: tok.Holder, generation: tok.Generation})
}

// before returns how many others have waited longer. It is unknown until this lease has held the key and has seen
// another holder.
func (t *turns) before() (n int, known bool) {
	for _, o := range t.others {
		if o.generation < t.mine {
			n++
		}
	}
	return n, t.mine > 0 && len(t.others) > 0
}
