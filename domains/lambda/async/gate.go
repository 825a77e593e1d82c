package async

import (
	"context"
	"errors"
	"sync"
	"time"
)

// maxGateWait is how long an event keeps its handler while it waits for its function's reserved concurrency.
const maxGateWait = 30 * time.Second

// errBusy means that a function has all the handlers that it may have.
var errBusy = errors.New("the function is busy with other events")

// gate divides an account's handlers among its functions. A function gets another one only while it has fewer than are
// free, so however many events it has, it leaves room for the other functions.
type gate struct {
	mu       sync.Mutex
	accounts map[string]int
	lanes    map[invoked]*lane
}

// lane has the events of one function that occupy a handler.
type lane struct {
	held, running int
	// freed is closed and replaced when an event stops running.
	freed chan struct{}
}

// enter returns once an event may run, or errBusy. Events beyond the reserved concurrency, which may be nil, wait here
// instead of being throttled, so that a short backlog drains without pauses.
func (g *gate) enter(
	ctx context.Context, f invoked, share int, reserved *int, expires time.Time,
) (leave func(), waited bool, err error) {
	f.Qualifier = ""
	l := g.hold(f, share)
	if l == nil {
		return nil, false, errBusy
	}
	patience := time.NewTimer(min(maxGateWait, time.Until(expires)))
	defer patience.Stop()
	for {
		freed := g.start(l, reserved)
		if freed == nil {
			return func() { g.release(f, l, true) }, waited, nil
		}
		select {
		case <-freed:
			waited = true
			continue
		case <-patience.C:
		case <-ctx.Done():
		}
		g.release(f, l, false)
		return nil, true, errBusy
	}
}

func (g *gate) hold(f invoked, share int) *lane {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.lanes == nil {
		g.lanes = map[invoked]*lane{}
		g.accounts = map[string]int{}
	}
	l := g.lanes[f]
	if l == nil {
		l = &lane{freed: make(chan struct{})}
		g.lanes[f] = l
	} else if l.held >= share-g.accounts[f.Account] {
		return nil
	}
	l.held++
	g.accounts[f.Account]++
	return l
}

// start returns nil if the event may run, and otherwise the channel to wait for.
func (g *gate) start(l *lane, reserved *int) <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	if reserved != nil && l.running >= *reserved {
		return l.freed
	}
	l.running++
	return nil
}

func (g *gate) release(f invoked, l *lane, ran bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if ran {
		l.running--
		close(l.freed)
		l.freed = make(chan struct{})
	}
	l.held--
	if l.held == 0 {
		delete(g.lanes, f)
	}
	g.accounts[f.Account]--
	if g.accounts[f.Account] == 0 {
		delete(g.accounts, f.Account)
	}
}
