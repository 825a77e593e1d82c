package natskv

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
)

// electionGrace is how long after an election a response is still awaited. The new leader may have the request.
const electionGrace = 250 * time.Millisecond

// ErrLeaderChanged ends a request that a stream's former leader never responded to. Like a timeout, it says nothing
// about the outcome.
var ErrLeaderChanged = fmt.Errorf("the stream elected another leader: %w", context.DeadlineExceeded)

// ElectionSubject returns the subject on which JetStream announces the new leaders of a stream.
func ElectionSubject(stream string) string {
	return "$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED." + stream
}

// Elections follows the leader changes of a stream. A lost leader responds to nothing and closes nothing, so without
// them its clients would wait for their timeouts. An announcement can be lost, so those timeouts are still needed.
type Elections struct{ terms *terms }

// terms is separate from Elections, because the subscription must not keep that reachable.
type terms struct {
	mu sync.Mutex
	// Everything below is protected by mu.
	ended    chan struct{} // closed and replaced by each election
	requests map[*context.CancelCauseFunc]bool
}

// FollowElections follows the elections of a stream for as long as the result is in use. It does not wait for the
// server. A server that is in no cluster has no elections.
func FollowElections(conn *nats.Conn, stream string) *Elections {
	t := &terms{ended: make(chan struct{}), requests: map[*context.CancelCauseFunc]bool{}}
	e := &Elections{t}
	if conn.IsConnected() && conn.ConnectedClusterName() == "" {
		return e
	}
	if sub, err := conn.Subscribe(ElectionSubject(stream), t.elected); err == nil { // else the connection is closed
		runtime.AddCleanup(e, func(sub *nats.Subscription) { _ = sub.Unsubscribe() }, sub)
	}
	return e
}

func (t *terms) elected(*nats.Msg) {
	t.mu.Lock()
	defer t.mu.Unlock()
	close(t.ended)
	t.ended = make(chan struct{})
	for cancel := range t.requests {
		time.AfterFunc(electionGrace, func() { (*cancel)(ErrLeaderChanged) })
	}
}

// term returns a channel that the next election closes.
func (e *Elections) term() <-chan struct{} {
	e.terms.mu.Lock()
	defer e.terms.mu.Unlock()
	return e.terms.ended
}

// track has elections cancel a request until the returned function is called.
func (e *Elections) track(cancel context.CancelCauseFunc) (done func()) {
	e.terms.mu.Lock()
	defer e.terms.mu.Unlock()
	e.terms.requests[&cancel] = true
	return func() {
		e.terms.mu.Lock()
		defer e.terms.mu.Unlock()
		delete(e.terms.requests, &cancel)
	}
}

// Request calls send with a context that ends shortly after the next election. It then returns ErrLeaderChanged.
func (e *Elections) Request(ctx context.Context, send func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer e.track(cancel)()
	err := send(ctx)
	if err != nil && context.Cause(ctx) == ErrLeaderChanged {
		return ErrLeaderChanged
	}
	return err
}
