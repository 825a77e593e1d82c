package kvstore

import (
	"context"
	"sync"
)

// Turns is a per-key mutex that serializes the writers of a record within one process. It only avoids wasted retries:
// safety, including between processes, still comes from compare-and-swap. Create one with [NewTurns].
//
// Keys are independent, so a caller may hold several. Take them in a consistent order to avoid deadlock.
type Turns struct {
	mu     sync.Mutex
	queues map[string]*queue
}

// queue lives while anybody has or wants the turn of its key.
type queue struct {
	turn  chan struct{}
	users int
}

// NewTurns returns a Turns with no key held.
func NewTurns() *Turns { return &Turns{queues: map[string]*queue{}} }

// Take waits for its turn on key and returns a function that releases it. If ctx ends first, it returns the context's
// cause.
func (t *Turns) Take(ctx context.Context, key string) (release func(), err error) {
	t.mu.Lock()
	q := t.queues[key]
	if q == nil {
		q = &queue{turn: make(chan struct{}, 1)}
		t.queues[key] = q
	}
	q.users++
	t.mu.Unlock()
	leave := func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if q.users--; q.users == 0 {
			delete(t.queues, key)
		}
	}
	select {
	case q.turn <- struct{}{}:
		return func() { <-q.turn; leave() }, nil
	case <-ctx.Done():
		leave()
		return nil, context.Cause(ctx)
	}
}
