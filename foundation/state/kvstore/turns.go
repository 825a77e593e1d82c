package kvstore

import (
	"context"
	"sync"
)

// Turns lets the writers of one record within this process take turns. It saves the work of losing races
// with oneself; between processes, and for safety, the compare-and-swap decides. Make one with NewTurns.
//
// No key waits for another, so one may hold several. Whoever does takes them in order.
type Turns struct {
	mu     sync.Mutex
	queues map[string]*queue
}

// queue lives while anybody has or wants the turn of its key.
type queue struct {
	turn  chan struct{}
	users int
}

// NewTurns makes a Turns.
func NewTurns() *Turns { return &Turns{queues: map[string]*queue{}} }

// Take waits for the turn of key and returns what gives it up; ctx's cause when it ends first.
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
