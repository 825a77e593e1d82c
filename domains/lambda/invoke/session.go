package invoke

import (
	"context"
	"errors"
	"time"
)

const (
	// sessionLife is how long a node may use its shares after it has sent a heartbeat that was stored.
	sessionLife = 10 * time.Second
	// renewInterval is how often a node with shares stores a heartbeat.
	renewInterval = 2 * time.Second
	// ledgerTimeout bounds one request to the ledger.
	ledgerTimeout = 5 * time.Second
	// retryPause is how long the failure of a request to the ledger is repeated without another request.
	retryPause = 250 * time.Millisecond
)

var errSessionExpired = errors.New("the node could not renew its share of the reserved concurrency")

// session is a time without a gap in a node's heartbeats. Shares belong to the session that they were granted in.
type session struct {
	epoch uint64
	// validUntil is zero between sessions.
	validUntil time.Time
	// expired is closed when the session ends.
	expired chan struct{}
	timer   *time.Timer

	// failure is that of the last failed request to the ledger.
	failure  error
	failedAt time.Time
}

// sessionID names a session in the ledger.
type sessionID struct {
	Process string `json:"process"`
	Epoch   uint64 `json:"epoch"`
}

func (n *Node) sessionID() sessionID { return sessionID{Process: n.process, Epoch: n.session.epoch} }

// sessionValid reads the clock, so it is false after a pause even if no timer has fired yet. It is called with n.mu.
func (n *Node) sessionValid() bool {
	s := &n.session
	if s.validUntil.IsZero() {
		return false
	}
	now := time.Now()
	// The monotonic clock stands still while the host is suspended.
	if now.Before(s.validUntil) && now.Round(0).Before(s.validUntil.Round(0)) {
		return true
	}
	s.validUntil = time.Time{}
	s.epoch++
	s.timer.Stop()
	close(s.expired)
	return false
}

// renew stores a heartbeat, which extends the session or begins one.
func (n *Node) renew(ctx context.Context) error {
	n.renewing.Lock()
	defer n.renewing.Unlock()
	n.mu.Lock()
	n.sessionValid() // a session that has expired must not be extended
	id := n.sessionID()
	n.mu.Unlock()

	sent := time.Now()
	if err := n.ledger.beat(ctx, n.host.RPC.Node, id); err != nil {
		return err
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	s := &n.session
	continues := n.sessionValid()
	if s.epoch != id.Epoch {
		return errSessionExpired
	}
	s.validUntil = sent.Add(sessionLife)
	if continues {
		s.timer.Reset(time.Until(s.validUntil))
		return nil
	}
	s.expired = make(chan struct{})
	s.timer = time.AfterFunc(time.Until(s.validUntil), func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.sessionValid()
	})
	return nil
}

// runSession stores heartbeats while the node holds shares. A node without shares writes nothing.
func (n *Node) runSession(ctx context.Context) error {
	ticker := time.NewTicker(renewInterval)
	defer ticker.Stop()
	for n.nextTick(ctx, ticker, renewInterval, n.wakeSession) {
		attempt, cancel := context.WithTimeout(ctx, renewInterval)
		err := n.renew(attempt)
		cancel()
		if err != nil && ctx.Err() == nil {
			n.host.Log.Warn("cannot renew the shares of reserved concurrency", "error", err)
		}
	}
	return context.Cause(ctx)
}
