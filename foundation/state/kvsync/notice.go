package kvsync

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"time"
)

const (
	// minNoticeContenders is how many other holders a lease must have seen before it uses notices.
	minNoticeContenders = 2
	// maxNoticeWait bounds how long a release waits for a successor before it deletes the key.
	maxNoticeWait = 100 * time.Millisecond
)

// Notifier is an optional interface for stores that can also pass messages without storing them. It lets a heavily
// contended lease change hands in one write instead of two: the holder sends a release notice, and the next holder
// overwrites its record. Notices may be lost, delayed, duplicated or forged.
type Notifier interface {
	// Notify sends a notice to all listeners for key. It returns when one of them has replied, when there are none, or
	// when ctx ends.
	Notify(ctx context.Context, key, secret string)
	// Notices delivers the notices for key until ctx ends. The channel is never closed, and may be nil.
	Notices(ctx context.Context, key string) <-chan Notice
}

// Notice announces that an acquisition has ended.
type Notice struct {
	// Secret authenticates the notice. Only the holder knew it, and its hash is the nonce of the acquiring write.
	Secret string
	// Answer tells the sender that the key was taken. It does not block.
	Answer func()
}

func nonceOfSecret(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return base32.StdEncoding.EncodeToString(sum[:])[:len(nonce{})]
}

// notifierLocked returns nil unless this lease uses notices.
func (l *Lease) notifierLocked() Notifier {
	if l.group != nil || l.extras == nil || len(l.extras.turns.others) < minNoticeContenders {
		return nil
	}
	n, _ := l.store.(Notifier)
	return n
}

// acquiringNonce returns the nonce for an acquiring write. If the lease uses notices, it is the hash of a new secret.
func (l *Lease) acquiringNonce() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.notifierLocked() == nil {
		return newNonce()
	}
	l.extras.secret = rand.Text()
	return nonceOfSecret(l.extras.secret)
}

// notify offers the key of an ended acquisition to the waiters. It does nothing after a renewal, which changes the
// nonce: for such a long term, the cost of the delete does not matter.
func (l *Lease) notify(ctx context.Context, a *acquisition) {
	l.mu.Lock()
	n := l.notifierLocked()
	if n == nil || nonceOfSecret(l.extras.secret) != a.nonce.String() {
		l.mu.Unlock()
		return
	}
	secret, wait := l.extras.secret, min(l.extras.turns.length(), maxNoticeWait)
	l.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	n.Notify(ctx, l.key, secret)
}

// listen returns the notices for the key, or nil if this lease does not use them.
func (l *Lease) listen(ctx context.Context) <-chan Notice {
	l.mu.Lock()
	n := l.notifierLocked()
	l.mu.Unlock()
	if n == nil {
		return nil
	}
	return n.Notices(ctx, l.key)
}

// recordNotice stores a notice, because it may arrive before the record that it releases.
func (l *Lease) recordNotice(n Notice) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.extrasLocked().released = nonceOfSecret(n.Secret)
}

// useNotice is releasedAt, but consumes the notice. If the write is rejected, the next attempt must read the key.
func (l *Lease) useNotice() uint64 {
	rev := l.releasedAt()
	if rev != 0 {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.extras.released = ""
	}
	return rev
}

// releasedAt returns the revision of the observed record if a notice has released it, else 0.
func (l *Lease) releasedAt() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.obs == nil || l.extras == nil || l.extras.released == "" || l.obs.nonce != l.extras.released {
		return 0
	}
	return l.obs.rev
}
