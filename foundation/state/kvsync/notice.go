package kvsync

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"time"
)

const (
	// crowdSize is how many others a lease must have seen holding its key before it uses notices.
	crowdSize = 2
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

// notifierLocked is nil unless this lease uses notices.
func (l *Lease) notifierLocked() Notifier {
	if l.group != nil || l.rare == nil || len(l.rare.turns.others) < crowdSize {
		return nil
	}
	n, _ := l.store.(Notifier)
	return n
}

// acquiringNonce makes the nonce of an acquiring write, in a crowd one that a notice can release.
func (l *Lease) acquiringNonce() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.notifierLocked() == nil {
		return newNonce()
	}
	l.rare.secret = rand.Text()
	return nonceOfSecret(l.rare.secret)
}

// notify offers the key of an acquisition that has ended to those who wait. One that was renewed has another nonce
// and is just deleted: beside so long a term the second write costs nothing.
func (l *Lease) notify(ctx context.Context, a *acquisition) {
	l.mu.Lock()
	n := l.notifierLocked()
	if n == nil || nonceOfSecret(l.rare.secret) != a.nonce.String() {
		l.mu.Unlock()
		return
	}
	secret, wait := l.rare.secret, min(l.rare.turns.length(), maxNoticeWait)
	l.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	n.Notify(ctx, l.key, secret)
}

// listen returns the notices of the key, nil while this lease uses none.
func (l *Lease) listen(ctx context.Context) <-chan Notice {
	l.mu.Lock()
	n := l.notifierLocked()
	l.mu.Unlock()
	if n == nil {
		return nil
	}
	return n.Notices(ctx, l.key)
}

// hear keeps a notice, which may overtake the record that it is about.
func (l *Lease) hear(n Notice) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rareLocked().released = nonceOfSecret(n.Secret)
}

// useNotice is releasedAt, once: after a write that was refused only the store says what to try next.
func (l *Lease) useNotice() uint64 {
	rev := l.releasedAt()
	if rev != 0 {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.rare.released = ""
	}
	return rev
}

// releasedAt returns the revision of the observed record if a notice has released it, else 0.
func (l *Lease) releasedAt() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.obs == nil || l.rare == nil || l.rare.released == "" || l.obs.nonce != l.rare.released {
		return 0
	}
	return l.obs.rev
}
