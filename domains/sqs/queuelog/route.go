package queuelog

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/state/logowner"
)

const (
	// callTimeout bounds a call, including the wait for an owner. A long poll adds its wait.
	callTimeout = 8 * time.Second
	// abandonGrace is how long a response is still awaited after a cancellation or a change of owner.
	abandonGrace = 500 * time.Millisecond
	// cancelTimeout is how long an owner has to say whether it is executing a call.
	cancelTimeout = time.Second
	// maxForwardedPolls and maxForwarded bound the calls from other daemons that one log serves at once. Long polls
	// cannot take all the slots.
	maxForwardedPolls = 16_384
	maxForwarded      = maxForwardedPolls + 4096
)

// ownerMethod is served only by the owner of a log, so callers need no directory. The route is AllDaemons because a
// paused former owner is still subscribed, and would take its share of a queue group's calls.
func ownerMethod(l *logSlot) rpc.Method[*request, response] {
	return rpc.Method[*request, response]{
		Subject:  l.Subject(),
		Route:    rpc.AllDaemons,
		Request:  rpc.JSON[*request]{},
		Response: rpc.ValueOnly[response]{Codec: rpc.JSON[response]{}},
		Parallel: maxForwarded,
		Drain:    true,
	}
}

// callIfUsed is call for a request that has nothing to do in a log that does not exist.
func (e *Engine) callIfUsed(ctx context.Context, r *request) (response, error) {
	if unused, err := e.Unused(ctx, r.Queue.Account); unused || err != nil {
		return response{}, err
	}
	return e.call(ctx, r)
}

// Unused implements Messages.
func (e *Engine) Unused(ctx context.Context, account string) (bool, error) {
	l := e.logs[logOf(account)]
	if e.streams == nil || l.Exists() {
		return false, nil
	}
	if err := e.set.Find(ctx); err != nil {
		return false, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return !l.Exists(), nil
}

// call has the owner of the account's log execute a request. It waits for an owner, and follows a change of owner.
func (e *Engine) call(caller context.Context, r *request) (response, error) {
	return e.callLog(caller, e.logs[logOf(r.Queue.Account)], r)
}

func (e *Engine) callLog(caller context.Context, l *logSlot, r *request) (response, error) {
	pollEnd := time.Now().Add(r.Receive.Wait)
	ctx, cancel := context.WithDeadline(caller, pollEnd.Add(callTimeout))
	defer cancel()
	var out response
	var err, inDoubt error
	done := l.Retry(ctx, func(changed <-chan struct{}) bool {
		if err != nil && r.Receive.Wait > 0 {
			r.Receive.Wait = max(time.Until(pollEnd), time.Millisecond)
		}
		out, err = response{}, errNotOwner
		switch o, failure := l.owner.Load(), l.Failure(); {
		case o != nil:
			out, err = e.execute(ctx, o, r)
		case errors.Is(failure, ErrFull):
			err = failure
			return true
		case e.streams != nil && !l.HoldsCalls():
			out, err = e.forward(ctx, l, changed, r)
		}
		if errors.Is(err, ErrUnavailable) {
			inDoubt = err
		}
		return !r.shouldRepeat(err)
	})
	if inDoubt != nil && errors.Is(err, ErrFull) { // an earlier attempt may be stored
		return response{}, inDoubt
	}
	if !done {
		return response{}, unavailable(caller, l, err)
	}
	return out, err
}

// logOf returns the index of the log that has an account's messages.
func logOf(account string) int { return logowner.Index(account) }

func unavailable(caller context.Context, l *logSlot, last error) error {
	switch {
	case caller.Err() != nil:
		return fmt.Errorf("%w: %w", ErrUnavailable, context.Cause(caller))
	case errors.Is(last, errNotOwner):
		return fmt.Errorf("%w: queue log %s has no owner", ErrUnavailable, l.ID)
	}
	return last
}

func (e *Engine) execute(ctx context.Context, o *owner, r *request) (response, error) {
	out, err := o.execute(ctx, r)
	if r.Call == callSend {
		e.announce(r.Queue.key()) // also after an error, since the send may still be committed
	}
	return out, err
}

// forward sends a request to the owner on another daemon. A former owner may never respond, so it gives up shortly
// after ctx ends or changed is closed, unless an owner confirms that it has a call which cannot be repeated.
func (e *Engine) forward(ctx context.Context, l *logSlot, changed <-chan struct{}, r *request) (response, error) {
	if err := l.Create(ctx); err != nil {
		return response{}, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	sent := *r
	if r.Call == callReceive || !r.repeatable() {
		sent.ID = rand.Text()
	}
	attempt, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	go func() {
		defer cancel()
		select {
		case <-changed: // the new owner may have this very request
		case <-ctx.Done():
		case <-attempt.Done():
			return
		}
		switch {
		case sent.Call == callReceive:
			e.awaitPending(attempt, l, sent.ID)
		case sent.ID != "" && ctx.Err() == nil:
			waiting, stop := context.WithCancel(ctx)
			defer stop()
			context.AfterFunc(attempt, stop)
			e.awaitPending(waiting, l, sent.ID)
		default:
			_ = retry.Sleep(attempt, abandonGrace)
		}
	}()
	out, err := ownerMethod(l).Call(attempt, e.rpc, &sent)
	switch {
	case errors.Is(err, messaging.ErrNoResponders):
		l.RequestOwner()
		return response{}, errNotOwner
	case err != nil:
		return response{}, fmt.Errorf("%w: %w", ErrUnavailable, err)
	case out.Code == "" && len(out.Messages) == 0 && r.Receive.Wait > time.Millisecond && isClosed(changed):
		return response{}, errNotOwner // awaitPending may have cut the wait short
	}
	return out, out.err()
}

// serve executes the calls of other daemons until ctx ends.
func (e *Engine) serve(ctx context.Context, l *logSlot, o *owner) error {
	pending := pendingCalls{endWaits: map[string]context.CancelFunc{}}
	l.AnnounceOwner()
	return ownerMethod(l).Serve(ctx, e.rpc, func(ctx context.Context, _ string, r *request) (response, error) {
		if r == nil {
			return response{}, rpc.ErrNoResponse
		}
		if r.Call == callCancel {
			return response{Pending: pending.endWait(r.ID)}, nil
		}
		// The owner fails all waiting calls when it stops, with a more exact error than a cancellation.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.Receive.Wait+callTimeout)
		defer cancel()
		if r.ID != "" {
			if !pending.add(r, cancel) {
				return failed(ErrOverloaded), nil
			}
			defer pending.remove(r.ID)
		}
		out, err := e.execute(ctx, o, r)
		switch {
		case err == nil:
			return out, nil
		case errors.Is(err, errNotOwner) && !o.exclusive() && (r.Call == callReceive || !r.repeatable()):
			// A new owner may be executing the same request, so the caller must not take it for unexecuted.
			return response{}, rpc.ErrNoResponse
		}
		return failed(err), nil
	})
}

func failed(err error) response { return response{Code: codeOf(err), Detail: err.Error()} }
