package heartbeat

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// rewatch is the pause before a watch that broke is begun anew.
const rewatch = time.Second

// Follower tells of the records; a *kvstore.Bucket is one.
type Follower interface {
	Follow(ctx context.Context, keyOrPrefix string) (<-chan kvstore.Change, error)
}

// Watch tells who lives.
type Watch struct {
	// Store and Prefix say where the records are. Required.
	Store  Follower
	Prefix string
	// Every is the time between two beats of a process, Silent how long one may be missing. Required.
	Every, Silent time.Duration
	// Heard is told the records of those who live, by key, whenever one comes, goes or says something else,
	// and not before all have been seen. It owns the map. Required.
	Heard func(alive map[string][]byte)
}

// Run watches until ctx ends and returns its cause. While the store is away everything stays as it was.
func (w *Watch) Run(ctx context.Context) error {
	if w.Store == nil || w.Every <= 0 || w.Silent < w.Every || w.Heard == nil {
		return errors.New("heartbeat: Store, Every, Silent of at least Every, and Heard are required")
	}
	var told map[string][]byte
	last := newPulse(w.Every, w.Silent)
	for {
		changes, err := w.Store.Follow(ctx, w.Prefix)
		if err == nil { // otherwise whoever needs the store says why not
			p := last.again()
			for c := range changes {
				p.hear(c)
				if alive := p.alive(); p.ready && (told == nil || !maps.EqualFunc(told, alive, bytes.Equal)) {
					told = maps.Clone(alive)
					w.Heard(alive)
				}
			}
			if p.ready {
				last = p
			}
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(rewatch):
		}
	}
}

// pulse is what one watch has heard.
type pulse struct {
	every, silent time.Duration
	// now is the clock; last is when the store got the latest beat, by the store's own.
	now   time.Duration
	last  time.Time
	ready bool
	beats map[string]beat
	// before are the beats that the watch before this one has heard, nil when there was none.
	before map[string]beat
}

type beat struct {
	value   []byte
	written time.Time
	at      time.Duration
}

func newPulse(every, silent time.Duration) *pulse {
	return &pulse{every: every, silent: silent, beats: map[string]beat{}}
}

// again is for the next watch, after a break: what was not heard meanwhile says nothing of who was silent.
func (p *pulse) again() *pulse {
	next := newPulse(p.every, p.silent)
	if p.ready {
		next.now, next.last, next.before = p.now, p.last, p.beats
	}
	return next
}

// hear takes a step of the watch. The beats that were there at its start come in the order in which they were written.
func (p *pulse) hear(c kvstore.Change) {
	switch {
	case c.Ready:
		p.ready = true
		return
	case c.Deleted:
		delete(p.beats, c.Key)
		return
	}
	if b, ok := p.before[c.Key]; ok && b.written.Equal(c.Created) {
		p.beats[c.Key] = b
		return
	}
	if !p.last.IsZero() {
		passed := max(c.Created.Sub(p.last), 0)
		if p.ready || p.before != nil {
			passed = p.counted(passed)
		}
		p.now += passed
	}
	p.last = c.Created
	p.beats[c.Key] = beat{value: c.Value, written: c.Created, at: p.now}
}

// counted is how much of a time without any beat counts against those who are silent. Once everybody has missed a
// beat the store was away, and none of it does: who was due as it left and is the last to return has already been
// silent for two beats.
func (p *pulse) counted(passed time.Duration) time.Duration {
	if passed >= 2*p.every {
		return 0
	}
	return min(passed, p.every)
}

func (p *pulse) alive() map[string][]byte {
	alive := make(map[string][]byte, len(p.beats))
	for key, b := range p.beats {
		if p.now-b.at <= p.silent {
			alive[key] = b.value
		}
	}
	return alive
}
