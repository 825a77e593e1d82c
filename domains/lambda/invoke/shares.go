package invoke

import (
	"context"
	"maps"
	"slices"
	"time"
)

// shutdownWait bounds the time in which a stopping node returns its shares.
const shutdownWait = 5 * time.Second

// beginSync waits for the turn to change a function's entry in the ledger, and returns the function that ends it. Both
// are called with n.mu. The wait is short, because each turn is bounded by ledgerTimeout.
func (n *Node) beginSync(key functionKey, f *function) (end func()) {
	if f.syncing == nil {
		f.syncing = make(chan struct{}, 1)
	}
	f.users++
	n.mu.Unlock()
	f.syncing <- struct{}{}
	n.mu.Lock()
	return func() {
		<-f.syncing
		f.users--
		n.forgetIfIdle(key, f)
	}
}

// sync sends a request to the ledger and adopts its answer. It is called with n.mu, which it unlocks meanwhile, and
// between beginSync and its end.
func (n *Node) sync(ctx context.Context, key functionKey, f *function, request shareRequest) error {
	// The ledger may give everything above Keep to other nodes as soon as it has the request.
	f.share = min(f.share, request.Keep)
	request.Force = f.unsure
	f.unsure = f.listed // until the ledger has answered
	if time.Since(n.session.failedAt) < retryPause {
		return n.session.failure // otherwise each of many waiting calls would wait for a timeout in turn
	}
	ctx, cancel := context.WithTimeout(ctx, ledgerTimeout)
	defer cancel()
	if !n.sessionValid() {
		n.mu.Unlock()
		err := n.renew(ctx)
		n.mu.Lock()
		if err != nil {
			return n.noteFailure(err)
		}
	}
	n.sequence++
	request.Function = key
	request.Session = n.sessionID()
	request.Sequence = n.sequence
	request.Timeout = max(request.Timeout, f.timeout)
	f.listed = true
	n.wakeSession.send()
	n.wakeShares.send()

	n.mu.Unlock()
	answer, err := n.ledger.update(ctx, n.host.RPC.Node, request)
	n.mu.Lock()

	f.unsure = err != nil
	if err != nil {
		return n.noteFailure(err)
	}
	f.share = answer.Count
	f.epoch = request.Session.Epoch
	f.timeout = request.Timeout
	f.listed = answer.Count > 0
	f.limit = 0
	if answer.Fits {
		f.limit = request.Limit
	}
	f.asked = request.Sequence
	f.granted = answer.Count >= request.Want
	f.holders = answer.Holders
	if f.peakSince.IsZero() {
		f.peakSince = time.Now()
	}
	return nil
}

func (n *Node) noteFailure(err error) error {
	n.session.failure = err
	n.session.failedAt = time.Now()
	return err
}

// returnUnused gives up the free slots of a function that this node cannot start, so that another node can get them.
func (n *Node) returnUnused(ctx context.Context, j *job) {
	if j.Reserved != nil {
		n.trim(ctx, j.key(), true)
	}
}

// trim reduces a share to what the node has recently needed, or with all to what it uses now.
func (n *Node) trim(ctx context.Context, key functionKey, all bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f := n.functions[key]
	if f == nil || !f.listed {
		return
	}
	defer n.beginSync(key, f)()

	current := n.sessionValid() && f.epoch == n.session.epoch && !f.unsure
	keep := f.share
	switch {
	case all || !current:
		keep = f.Running
	case time.Since(f.peakSince) >= n.host.Config.Lambda.IdleTimeout:
		// A share lasts as long as the sandboxes that used it, so that a warm call finds a slot.
		keep = min(f.share, max(f.peak, f.Running))
		f.peak = f.Running
		f.peakSince = time.Now()
	}
	if !f.listed || current && keep >= f.share {
		return
	}
	if err := n.sync(ctx, key, f, shareRequest{Limit: f.limit, Keep: keep, Want: keep}); err != nil {
		n.host.Log.Debug("cannot return reserved concurrency", "function", key.Function, "error", err)
	}
}

// trimAll trims every share, and reports whether the node still holds one.
func (n *Node) trimAll(ctx context.Context, all bool) bool {
	n.mu.Lock()
	keys := slices.Collect(maps.Keys(n.functions))
	n.mu.Unlock()
	for _, key := range keys {
		n.trim(ctx, key, all)
	}
	return n.holdsShares()
}

func (n *Node) holdsShares() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, f := range n.functions {
		if f.listed {
			return true
		}
	}
	return false
}

// nextTick waits until the node holds a share, and then for a tick. It returns false if ctx ends first.
func (n *Node) nextTick(ctx context.Context, ticker *time.Ticker, interval time.Duration, wake signal) bool {
	for !n.holdsShares() {
		select {
		case <-ctx.Done():
			return false
		case <-wake:
			ticker.Reset(interval)
		}
	}
	select {
	case <-ctx.Done():
		return false
	case <-ticker.C:
		return true
	}
}

// runShares returns the shares that the node no longer needs, and all of them when it stops.
func (n *Node) runShares(ctx context.Context) error {
	ticker := time.NewTicker(reportInterval)
	defer ticker.Stop()
	for n.nextTick(ctx, ticker, reportInterval, n.wakeShares) {
		n.trimAll(ctx, n.drained())
	}
	n.stopping.Store(true)
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownWait)
	defer cancel()
	ticker.Reset(shutdownWait / 50) // the Runner is killing the running invocations
	for n.trimAll(last, true) && last.Err() == nil {
		<-ticker.C
	}
	return context.Cause(ctx)
}
