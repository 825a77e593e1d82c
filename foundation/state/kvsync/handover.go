package kvsync

import (
	"context"
	"errors"
	"fmt"
)

// ErrNotLeading is returned by [Lease.HandOver] when this process does not lead an election on the lease.
var ErrNotLeading = errors.New("kvsync: not the leader")

// handOver is a request to a leader to transfer its key.
type handOver struct {
	to   string
	done chan error // buffered
}

// HandOver asks the leader that [RunElection] runs on this lease to stop its work, and then transfers the key to
// another holder, who can take it immediately. Leadership ends in the order described at RunElection, which continues
// to campaign.
//
// HandOver returns nil once the other holder can take the key, and [ErrNotLeading] if this process does not lead. It
// returns [ErrLost] if leadership ended in another way, or if the work did not stop in time, in which case the key is
// left to expire. If ctx ends first, the handover may still happen.
func (l *Lease) HandOver(ctx context.Context, to string) error {
	if to == "" || to == l.holder {
		return fmt.Errorf("hand over lease %s: to %q: another holder is needed", l.key, to)
	}
	l.mu.Lock()
	var handOvers chan handOver
	if l.extras != nil {
		handOvers = l.extras.handOvers
	}
	lost := l.lostLocked(l.acq)
	l.mu.Unlock()
	if handOvers == nil {
		return fmt.Errorf("hand over lease %s: %w", l.key, ErrNotLeading)
	}
	h := handOver{to: to, done: make(chan error, 1)}
	select {
	case handOvers <- h:
	case <-lost:
		return fmt.Errorf("hand over lease %s: %w", l.key, ErrLost)
	case <-ctx.Done():
		return fmt.Errorf("hand over lease %s: %w", l.key, context.Cause(ctx))
	}
	select {
	case err := <-h.done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("hand over lease %s: %w", l.key, context.Cause(ctx))
	}
}

// acceptHandOvers returns the channel on which HandOver sends its requests during one term.
func (l *Lease) acceptHandOvers() <-chan handOver {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.extrasLocked()
	r.handOvers = make(chan handOver)
	return r.handOvers
}

func (l *Lease) rejectHandOvers() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.extrasLocked().handOvers = nil
}

// stopThenTransfer ends a term by transferring the key to another holder.
func stopThenTransfer(ctx context.Context, lease *Lease, tok Token, work <-chan error, onLost func(), to string) error {
	err := fmt.Errorf("hand over lease %s: its task did not stop in time: %w", lease.key, ErrLost)
	stopThen(ctx, lease, tok, work, onLost, func() {
		tctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), unlockTimeout)
		defer cancel()
		err = lease.Transfer(tctx, tok, to)
	})
	return err
}
