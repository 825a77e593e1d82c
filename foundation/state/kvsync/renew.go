package kvsync

import (
	"context"
	"errors"
	"time"
)

const (
	// maxInFlight is renewal interval / retry interval, so that a stuck renewal never delays the next one.
	maxInFlight = 4
	// quickRetries follow a rejection that proves nothing, such as one caused by another write in flight.
	quickRetries = 5
	quickRetry   = 8 * time.Millisecond
	// absentReadsForLoss reads in a row must miss the key before it counts as deleted. One could be stale.
	absentReadsForLoss = 2
)

// renewal is the result of one renewing write.
type renewal struct {
	writeResult
	nonce string
	at    uint64        // the revision that it expected
	took  time.Duration // until its result was known
}

// keepAlive renews an acquisition until it ends. Each write runs in its own goroutine, so that a stuck store cannot
// delay the loss of the lease.
func (l *Lease) keepAlive(a *acquisition) {
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(ErrLost)
	k := &renewer{Lease: l, acq: a, results: make(chan renewal, 2*maxInFlight)}
	k.due = time.Now()
	l.mu.Lock()
	lost := l.lostLocked(a)
	l.mu.Unlock()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		valid, ended := k.validFor()
		if ended {
			return
		}
		if valid <= 0 {
			l.lose(a, "expired")
			return
		}
		timer.Reset(min(valid, max(0, time.Until(k.due))))
		select {
		case <-lost:
			return
		case r := <-k.results:
			k.inFlight--
			k.handleResult(r)
		case <-timer.C:
			if time.Until(k.due) <= 0 {
				k.send(ctx)
			}
		}
	}
}

// renewer is the state of keepAlive. Only its goroutine changes these fields.
type renewer struct {
	*Lease
	acq         *acquisition
	results     chan renewal
	due         time.Time // when to send the next renewal
	inFlight    int
	quick       int // quick retries since the last successful renewal
	absentReads int // consecutive reads that did not find the key
}

func (k *renewer) validFor() (valid time.Duration, ended bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.acq.ended {
		return 0, true
	}
	return validity(k.ttl) - k.acq.sent.heldSince(readClock()), false
}

// send starts a renewal unless too many are in flight, and schedules the retry in case it gets no response.
func (k *renewer) send(ctx context.Context) {
	// Retry faster as the deadline approaches, so that an outage that ends in time does not cost the lease.
	valid, _ := k.validFor()
	k.due = time.Now().Add(max(minRetry, min(retryAfter(k.ttl), valid/2)))
	if k.inFlight >= maxInFlight {
		return
	}
	k.mu.Lock()
	rev := k.acq.rev
	k.mu.Unlock()
	k.inFlight++
	rec := record{
		Holder: k.holder, Generation: k.acq.generation, Incarnation: incarnationOf(k.store),
		Nonce: newNonce(), TTLMillis: millisUp(k.ttl),
	}
	go func() {
		// Give up just before the slot is needed for another retry.
		ctx, cancel := context.WithTimeout(ctx, max(k.ttl/renewDivisor-minRetry, minRetry))
		defer cancel()
		k.results <- k.renew(ctx, rec, rev)
	}()
}

// renew sends one renewal. It runs concurrently with keepAlive, and uses only state that the lease's mutex guards.
func (k *renewer) renew(ctx context.Context, rec record, rev uint64) renewal {
	r := renewal{nonce: rec.Nonce, at: rev}
	k.mu.Lock()
	if k.acq.ended {
		k.mu.Unlock()
		r.err = ErrLost
		return r
	}
	if k.acq.pending == nil {
		k.acq.pending = map[string]instant{}
	}
	sent := readClock() // recorded before the write, because another renewal may read its nonce
	k.acq.pending[rec.Nonce] = sent
	k.mu.Unlock()
	r.writeResult = swap(ctx, k.store, k.key, rec, rev)
	r.took = time.Since(sent.at)
	return r
}

// handleResult extends the lease, ends it or schedules a retry.
func (k *renewer) handleResult(r renewal) {
	if r.applied {
		k.extend(r.nonce, r.rev, r.took)
		return
	}
	if errors.Is(r.err, ErrStoreRegressed) {
		k.lose(k.acq, "regressed")
		return
	}
	if r.unknown {
		k.emit(Event{Kind: EventUnknown, Key: k.key, Token: k.token(k.acq), Reason: "renew"})
	} else if r.err != nil {
		k.dropPending(r.nonce) // certainly not applied
	}
	if r.read == nil || r.read.err != nil {
		if r.read != nil && errors.Is(r.read.err, ErrStoreRegressed) {
			k.lose(k.acq, "regressed")
		}
		return // send has already scheduled the retry
	}
	k.mu.Lock()
	rev := k.acq.rev
	_, ours := k.acq.pending[r.read.rec.Nonce]
	k.mu.Unlock()
	switch read := r.read; {
	case read.absent:
		if r.at == rev {
			k.absentReads++
		}
		if k.absentReads >= absentReadsForLoss {
			k.lose(k.acq, "deleted")
			return
		}
		k.retrySoon()
	case read.rev <= rev: // unchanged or stale: the rejection does not mean that the key was taken
		k.absentReads = 0
		if r.at == rev {
			k.retrySoon()
		}
	case ours && !read.undecodable:
		k.extend(read.rec.Nonce, read.rev, 0) // an earlier renewal was applied, but its response was lost
	case read.rec.broken():
		k.lose(k.acq, "broken")
	default:
		k.lose(k.acq, "replaced")
	}
}

// retrySoon brings the next renewal forward, at most quickRetries times in a row.
func (k *renewer) retrySoon() {
	if k.quick >= quickRetries {
		return
	}
	k.quick++
	k.due = time.Now().Add(min(quickRetry/2+k.jitter(quickRetry), retryAfter(k.ttl)))
}

// extend makes the lease valid from the time when a successful renewal was sent. It never revives a lease that has
// expired or ended, and ignores a renewal that a later one has replaced. took is the latency of the write, or 0 if it
// is unknown.
func (k *renewer) extend(nonce string, rev uint64, took time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	a := k.acq
	sent, known := a.pending[nonce]
	now := readClock()
	if !known || a.ended || rev <= a.rev || validity(k.ttl) <= a.sent.heldSince(now) {
		return
	}
	a.rev, a.nonce, a.sent = rev, nonceOf(nonce), sent
	clear(a.pending)
	k.quick, k.absentReads = 0, 0
	age := sent.heldSince(now)
	if took == 0 {
		took = age
	}
	k.due = now.at.Add(k.ttl/renewDivisor - age)
	margin := validity(k.ttl) - age
	k.emit(Event{Kind: EventRenewed, Key: k.key, Token: k.token(a), Latency: took, Margin: margin})
}

func (k *renewer) dropPending(nonce string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.acq.pending, nonce)
}
