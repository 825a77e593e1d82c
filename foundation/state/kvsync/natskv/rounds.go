package natskv

import (
	"context"
	"runtime"
	"sync"
	"time"
)

// rounds lets those who ask the same question at the same time share one answer. Who comes while the question is
// under way waits for the next round: no answer is older than the one who gets it. The zero value is ready for use.
// It has no methods, because the compiler would generate them in every package that uses a Store.
type rounds[T any] struct {
	// patience, unless it is 0, is how long a round waits for the previous one before it begins anyway.
	patience time.Duration

	mu        sync.Mutex
	next, now map[string]*round[T] // by question: not begun, and under way
}

type round[T any] struct {
	done   chan struct{} // closed once answer and err are set
	answer T
	err    error
}

// askShared returns what do returns in a round that begins after the call, or the cause of ctx. do gets a context that
// does not end with ctx, because others wait as well; it must come to an end by itself.
func askShared[T any](
	ctx context.Context, r *rounds[T], question string, do func(context.Context) (T, error),
) (T, error) {
	r.mu.Lock()
	mine := r.next[question]
	if mine == nil {
		if r.next == nil {
			r.next, r.now = map[string]*round[T]{}, map[string]*round[T]{}
		}
		mine = &round[T]{done: make(chan struct{})}
		r.next[question] = mine
		go runRound(context.WithoutCancel(ctx), r, question, r.now[question], mine, do)
	}
	r.mu.Unlock()
	select {
	case <-mine.done:
		return mine.answer, mine.err
	case <-ctx.Done():
		var none T
		return none, context.Cause(ctx)
	}
}

// runRound carries out a round after the one before it, if there is one.
func runRound[T any](
	ctx context.Context, r *rounds[T], question string, before, mine *round[T], do func(context.Context) (T, error),
) {
	if before != nil {
		var timeout <-chan time.Time
		if r.patience > 0 {
			timeout = time.After(r.patience)
		}
		select {
		case <-before.done:
		case <-timeout:
		}
	}
	// A new goroutine runs ahead of those that were already waiting for a CPU. Let them join this round first.
	runtime.Gosched()
	r.mu.Lock()
	delete(r.next, question)
	r.now[question] = mine
	r.mu.Unlock()
	mine.answer, mine.err = do(ctx)
	r.mu.Lock()
	if r.now[question] == mine {
		delete(r.now, question)
	}
	r.mu.Unlock()
	close(mine.done)
}
