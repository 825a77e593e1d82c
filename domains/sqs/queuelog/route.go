package queuelog

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
)

const (
	// callTimeout bounds a call, including the wait for an owner. A long poll adds its wait.
	callTimeout = 8 * time.Second
	// abandonGrace is how long a response is still awaited after a cancellation or a change of owner.
	abandonGrace = 500 * time.Millisecond
	// maxForwardedPolls and maxForwarded bound the calls from other daemons that one log serves at once. Long polls
	// cannot take all the slots.
	maxForwardedPolls = 16_384
	maxForwarded      = maxForwardedPolls + 4096
)

// notice tells all daemons that a log exists, and optionally that it has a new owner.
type notice struct {
	Log string `json:"log"`
	// Owner is the node that has just taken the log over.
	Owner string `json:"owner,omitzero"`
}

func noticeMethod() rpc.Method[notice, rpc.None] {
	return rpc.Method[notice, rpc.None]{
		Subject:  "spinifex.sqs.notice",
		Route:    rpc.AllDaemons,
		Request:  rpc.JSON[notice]{},
		Response: rpc.ErrorText{},
	}
}

// ownerMethod is served only by the owner of a log, so callers need no directory. The route is AllDaemons because a
// paused former owner is still subscribed, and would take its share of a queue group's calls.
func ownerMethod(l *logSlot) rpc.Method[*request, response] {
	return rpc.Method[*request, response]{
		Subject:  "spinifex.sqs.log." + l.id,
		Route:    rpc.AllDaemons,
		Request:  rpc.JSON[*request]{},
		Response: rpc.ValueOnly[response]{Codec: rpc.JSON[response]{}},
		Parallel: maxForwarded,
	}
}

// notify sends a notice and does not wait. A caller that finds no owner repeats it, so it may be lost.
func (e *Engine) notify(l *logSlot, owner string) {
	method := noticeMethod()
	body, err := method.Request.Encode(notice{Log: l.id, Owner: owner})
	if err == nil {
		_ = e.rpc.Conn.Raw().Publish(method.Subject, body)
	}
}

func (e *Engine) handleNotice(_ context.Context, _ string, n notice) (rpc.None, error) {
	for _, l := range e.logs {
		if l.id != n.Log {
			continue
		}
		l.markUsed()
		if n.Owner != "" && n.Owner != e.rpc.Node {
			l.ownerChanged()
		}
	}
	return rpc.None{}, rpc.ErrNoResponse
}

// callIfUsed is call for a request that has nothing to do in a log that does not exist.
func (e *Engine) callIfUsed(ctx context.Context, r *request) (response, error) {
	l := e.logs[logOf(r.Queue.Account)]
	if e.streams != nil && !l.isUsed() {
		if err := e.findLogs(ctx); err != nil {
			return response{}, fmt.Errorf("%w: %w", ErrUnavailable, err)
		}
		if !l.isUsed() {
			return response{}, nil
		}
	}
	return e.call(ctx, r)
}

// call has the owner of the account's log execute a request. It waits for an owner, and follows a change of owner.
func (e *Engine) call(caller context.Context, r *request) (response, error) {
	l := e.logs[logOf(r.Queue.Account)]
	pollEnd := time.Now().Add(r.Receive.Wait)
	ctx, cancel := context.WithDeadline(caller, pollEnd.Add(callTimeout))
	defer cancel()
	for {
		o, changed, failure := l.current()
		var out response
		err := errNotOwner
		switch {
		case o != nil:
			out, err = e.execute(ctx, o, r)
		case errors.Is(failure, ErrFull):
			return response{}, failure
		case e.streams != nil:
			out, err = e.forward(ctx, l, changed, r)
		}
		if !r.shouldRepeat(err) {
			return out, err
		}
		select {
		case <-changed:
		case <-time.After(retryPause):
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return response{}, unavailable(caller, l, err)
		}
		if r.Receive.Wait > 0 {
			r.Receive.Wait = max(time.Until(pollEnd), time.Millisecond)
		}
	}
}

func unavailable(caller context.Context, l *logSlot, last error) error {
	switch {
	case caller.Err() != nil:
		return fmt.Errorf("%w: %w", ErrUnavailable, context.Cause(caller))
	case errors.Is(last, errNotOwner):
		return fmt.Errorf("%w: queue log %s has no owner", ErrUnavailable, l.id)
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

// create creates a log that this daemon does not know to exist.
func (e *Engine) create(ctx context.Context, l *logSlot) error {
	if l.isUsed() {
		return nil
	}
	select {
	case l.creating <- struct{}{}:
		defer func() { <-l.creating }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if l.isUsed() {
		return nil
	}
	if err := e.streams.Create(ctx, l.id); err != nil {
		return err
	}
	l.markUsed()
	return nil
}

// forward sends a request to the owner on another daemon. It gives up shortly after changed is closed, because the
// former owner may never respond.
func (e *Engine) forward(ctx context.Context, l *logSlot, changed <-chan struct{}, r *request) (response, error) {
	if err := e.create(ctx, l); err != nil {
		return response{}, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	attempt, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	pollID := r.PollID
	go func() {
		select {
		case <-changed: // the new owner may have this very request
		case <-ctx.Done(): // the owner may have hidden messages for it
			if pollID != "" {
				e.cancelPoll(ctx, l, pollID)
			}
		case <-attempt.Done():
			return
		}
		pause(attempt, abandonGrace)
		cancel()
	}()
	out, err := ownerMethod(l).Call(attempt, e.rpc, r)
	switch {
	case err == nil:
		return out, out.err()
	case errors.Is(err, messaging.ErrNoResponders):
		e.notify(l, "")
		return response{}, errNotOwner
	case r.PollID != "":
		e.cancelPoll(ctx, l, r.PollID)
	}
	return response{}, fmt.Errorf("%w: %w", ErrUnavailable, err)
}

// cancelPoll keeps the owner from hiding messages for a caller that has gone.
func (e *Engine) cancelPoll(ctx context.Context, l *logSlot, id string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*retryPause)
	defer cancel()
	_, _ = ownerMethod(l).Call(ctx, e.rpc, &request{Call: callCancel, PollID: id}) // else the poll ends after its wait
}

// forwardedPolls has the long polls of other daemons, by their IDs.
type forwardedPolls struct {
	mu      sync.Mutex
	cancels map[string]*context.CancelFunc
}

func (f *forwardedPolls) add(id string, cancel *context.CancelFunc) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.cancels) >= maxForwardedPolls {
		return false
	}
	f.cancels[id] = cancel
	return true
}

// end cancels a poll. If only is set, it leaves a later attempt with the same ID alone.
func (f *forwardedPolls) end(id string, only *context.CancelFunc) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if cancel := f.cancels[id]; cancel != nil && (only == nil || only == cancel) {
		delete(f.cancels, id)
		(*cancel)()
	}
}

// serve executes the calls of other daemons until ctx ends.
func (e *Engine) serve(ctx context.Context, l *logSlot, o *owner) error {
	polls := forwardedPolls{cancels: map[string]*context.CancelFunc{}}
	e.notify(l, e.rpc.Node)
	return ownerMethod(l).Serve(ctx, e.rpc, func(ctx context.Context, _ string, r *request) (response, error) {
		if r == nil {
			return response{}, rpc.ErrNoResponse
		}
		if r.Call == callCancel {
			polls.end(r.PollID, nil)
			return response{}, nil
		}
		// The owner fails all waiting calls when it stops, with a more exact error than a cancellation.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.Receive.Wait+callTimeout)
		defer cancel()
		if r.PollID != "" {
			if !polls.add(r.PollID, &cancel) {
				return failed(ErrOverloaded), nil
			}
			defer polls.end(r.PollID, &cancel)
		}
		out, err := e.execute(ctx, o, r)
		switch {
		case err == nil:
			return out, nil
		case errors.Is(err, errNotOwner) && !r.repeatable():
			// A new owner may be executing the same request, so the caller must not take it for unexecuted.
			return response{}, rpc.ErrNoResponse
		}
		return failed(err), nil
	})
}

func failed(err error) response { return response{Code: codeOf(err), Detail: err.Error()} }
