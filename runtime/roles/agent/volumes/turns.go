package volumes

import (
	"context"
	"sync"
)

// turns has a lock for each name. A capture holds several, so unlike in kvstore.Turns no two names may share one.
// Whoever takes several takes them in the order of their names.
type turns struct {
	// taken has, by name, a channel that is closed when the turn is given up.
	taken sync.Map
}

// Take waits for the turn of a name and returns what gives it up; ctx's cause when it ends first.
func (t *turns) Take(ctx context.Context, name string) (release func(), err error) {
	own := make(chan struct{})
	for {
		other, busy := t.taken.LoadOrStore(name, own)
		if !busy {
			return func() { t.taken.Delete(name); close(own) }, nil
		}
		select {
		case <-other.(chan struct{}):
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}
