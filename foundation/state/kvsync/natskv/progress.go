package natskv

import (
	"fmt"
	"sync"
	"time"
)

// progress is what a Store has seen of its stream. A stream that later reports less has lost writes.
type progress struct {
	mu         sync.Mutex // guards the fields below
	created    time.Time
	high       uint64 // the highest sequence seen
	base       uint64 // the stream's last sequence at the last check
	regressed  string // why the stream that was created at that time is rejected
	reconnects uint64 // the connection's reconnects at the last check
}

// Seen is the state of the stream as a [Store] has observed it.
type Seen struct {
	// Created is the creation time of the stream that the Store currently accepts.
	Created time.Time
	// High is the highest sequence seen in any response, from this stream or a predecessor.
	High uint64
	// Regressed explains why the stream is permanently rejected. It is empty if the stream is accepted.
	Regressed string
}

func (p *progress) seen() Seen {
	p.mu.Lock()
	defer p.mu.Unlock()
	return Seen{Created: p.created, High: p.high, Regressed: p.regressed}
}

// mark returns the highest sequence seen so far, for comparison with the response to the next request.
func (p *progress) mark() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.high
}

// saw records a sequence of the stream.
func (p *progress) saw(seq uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.high = max(p.high, seq)
}

// acked checks the sequence of a write that was sent when mark was the highest one seen. Unless the stream has lost
// writes, it is higher. acked returns why the stream must be rejected, or "".
func (p *progress) acked(mark, seq uint64) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if seq <= mark && p.regressed == "" {
		p.regressed = fmt.Sprintf("a write got sequence %d, but %d was already seen", seq, mark)
	}
	p.high = max(p.high, seq)
	return p.regressed
}

// streamState is the result of a query of the stream.
type streamState struct {
	mark       uint64 // the highest sequence seen when the query was sent
	created    time.Time
	firstSeq   uint64 // from the stream's configuration
	lastSeq    uint64
	replicas   int
	reconnects uint64 // the connection's reconnects when the query was sent
}

// check compares the stream's state with what was seen before. It returns why the stream must be rejected, or "", and
// whether another stream has replaced it. A replacement is accepted if it was created later and starts above the mark.
//
// A stream with one replica that was ever behind stays rejected, because those writes are lost even if its sequence
// catches up. A replicated one is rejected only while it is behind: the response may be from an isolated former leader.
func (p *progress) check(l streamState) (why string, replaced bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case l.created.Before(p.created):
		why = fmt.Sprintf("the stream was created %s, the previous one %s",
			l.created.Format(time.RFC3339Nano), p.created.Format(time.RFC3339Nano))
	case l.lastSeq < l.mark:
		why = fmt.Sprintf("the last sequence is %d, but %d was already seen", l.lastSeq, l.mark)
	case l.created.After(p.created) && l.firstSeq <= p.base:
		why = fmt.Sprintf("the stream was re-created at sequence %d, but %d was already seen", l.firstSeq, p.base)
	case l.created.After(p.created):
		replaced = true
		p.created, p.regressed = l.created, ""
	}
	if why != "" {
		if l.replicas <= 1 {
			p.regressed = why
		}
		return why, false
	}
	p.high = max(p.high, l.lastSeq)
	if p.regressed == "" {
		p.base = l.lastSeq
		p.reconnects = l.reconnects
	}
	return p.regressed, replaced
}

// stale reports whether the stream must be checked before it is used: it was found to be behind, or the client has
// reconnected, perhaps to a server with an older copy.
func (p *progress) stale(reconnects uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.regressed != "" || p.reconnects != reconnects
}
