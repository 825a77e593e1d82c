package kvsync

import (
	"context"
	"errors"
	"fmt"
)

// Unlock ends the acquisition identified by tok and frees the key. It does nothing if the lease is not held at that
// generation. It does not wait for a stuck renewal, and returns within 5 s regardless of ctx and the store.
func (l *Lease) Unlock(ctx context.Context, tok Token) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), unlockTimeout)
	defer cancel()
	l.unlock(ctx, tok)
}

// unlock is Unlock with the deadline of ctx.
func (l *Lease) unlock(ctx context.Context, tok Token) {
	l.mu.Lock()
	a := l.acq
	if a == nil || a.ended || a.generation != tok.Generation {
		l.mu.Unlock()
		return
	}
	rev, pending := l.releaseLocked(a, "unlocked")
	l.mu.Unlock()
	l.notify(ctx, a)
	if !l.deleteRecord(ctx, rev, pending) {
		l.leaveRecord(a.session, rev, a.nonce.String(), pending)
	}
	l.finishOperation(ctx)
}

// releaseLocked ends an acquisition. The lease stays busy until the caller has dealt with the record and calls
// finishOperation.
func (l *Lease) releaseLocked(a *acquisition, reason string) (rev uint64, pending map[string]instant) {
	l.endLocked(a, EventReleased, reason)
	l.busy = true
	return a.rev, a.pendingRenewals()
}

// deleteRecord deletes the key at rev, and reports whether this acquisition's record is certainly gone.
//
// A renewal may still be in flight, so a rejected delete does not prove that another holder has the key. If one of the
// pending renewals was applied, deleteRecord deletes that. If the revision is unchanged, it waits and retries.
func (l *Lease) deleteRecord(ctx context.Context, rev uint64, pending map[string]instant) bool {
	wait := quickRetry
	for failures := 0; failures < acquireTries; {
		err := remove(ctx, l.store, l.key, rev)
		if err == nil || errors.Is(err, ErrNotFound) || errors.Is(err, ErrStoreRegressed) {
			return true
		}
		if !errors.Is(err, ErrRevisionMismatch) {
			failures++
			if !sleep(ctx, retryAfter(l.ttl)) {
				return false
			}
		}
		read := load(ctx, l.store, l.key)
		_, ours := pending[read.rec.Nonce]
		switch {
		case read.err != nil:
			failures++
		case read.absent: // a read proves nothing; it may be stale
			return false
		case read.undecodable:
			return true
		case read.rev <= rev: // rejected because another write is in flight
			if !sleep(ctx, l.jitter(wait)) {
				return false
			}
			wait = min(2*wait, retryAfter(l.ttl))
		case !ours:
			return true
		default:
			rev = read.rev
		}
	}
	return false
}

// leaveRecord remembers that the record of an ended acquisition may still be in the store. This lease can adopt it
// immediately. Other contenders wait until it expires or the group deletes it.
func (l *Lease) leaveRecord(s *session, rev uint64, nonce string, pending map[string]instant) {
	l.mu.Lock()
	l.addUnresolvedLocked(nonce)
	for nonce := range pending {
		l.addUnresolvedLocked(nonce)
	}
	l.mu.Unlock()
	l.addOrphan(s, orphan{nonce: nonce, rev: rev, due: true})
}

// addOrphan asks the lease's group, if it has one, to delete a record that the lease does not hold.
func (l *Lease) addOrphan(s *session, o orphan) {
	if l.group != nil {
		o.key, o.session = l.key, s.lease.key
		l.group.addOrphan(o)
	}
}

// Transfer hands the lease to the holder named to. Stop the protected work before calling it. That holder can take the
// key immediately, and any other after one TTL. The acquisition has ended when Transfer returns, even with an error.
func (l *Lease) Transfer(ctx context.Context, tok Token, to string) error {
	if to == "" {
		return fmt.Errorf("transfer lease %s: the new holder is empty", l.key)
	}
	l.mu.Lock()
	a := l.acq
	if a == nil || a.ended || a.generation != tok.Generation {
		l.mu.Unlock()
		return fmt.Errorf("transfer lease %s: %w", l.key, ErrLost)
	}
	rev, pending := l.releaseLocked(a, transferredReason)
	l.mu.Unlock()
	defer l.finishOperation(ctx)
	err := l.writeTransfer(ctx, to, rev, pending)
	if err != nil {
		l.leaveRecord(a.session, rev, a.nonce.String(), pending)
		return fmt.Errorf("transfer lease %s: %w", l.key, err)
	}
	return nil
}

// writeTransfer writes the record that reserves the key for another holder.
func (l *Lease) writeTransfer(ctx context.Context, to string, rev uint64, pending map[string]instant) error {
	rec := record{Holder: to, Nonce: newNonce(), TTLMillis: millisUp(l.ttl), Reason: transferredReason}
	for range acquireTries {
		o := swap(ctx, l.store, l.key, rec, rev)
		if o.applied {
			return nil
		}
		if o.err != nil {
			return o.err
		}
		if o.read.err != nil {
			return o.read.err
		}
		if _, ours := pending[o.read.rec.Nonce]; !ours && o.read.rev != rev {
			return ErrLost
		}
		rev = max(rev, o.read.rev)
	}
	return ErrUnavailable
}

// Close unlocks the lease if it is held and disables it permanently, so that [NewLease] or [NewClaim] can be called for
// its key again. Stop the protected work first. For a member of a group, it is the same as [LeaseGroup.Forget].
func (l *Lease) Close() {
	if l.group != nil {
		defer l.group.removeMember(l)()
	}
	l.mu.Lock()
	once := &l.extrasLocked().closeOnce
	l.mu.Unlock()
	once.Do(func() {
		l.forget()
		if l.group == nil || l.group.isSession() {
			registered.removeKey(l.store, l.key)
		}
	})
}

// forget disables the lease, wakes its waiters and unlocks it.
func (l *Lease) forget() {
	l.mu.Lock()
	if l.forgotten {
		l.mu.Unlock()
		return
	}
	l.forgotten = true
	if l.extras != nil && l.extras.forgottenCh != nil {
		close(l.extras.forgottenCh)
	}
	var tok Token
	if l.acq != nil {
		tok = l.token(l.acq)
	}
	l.mu.Unlock()
	l.Unlock(context.Background(), tok)
}
