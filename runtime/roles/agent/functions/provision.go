package functions

import (
	"context"
	"time"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
)

const (
	// parallelProvisions bounds the sandboxes of a revision that initialize at once.
	parallelProvisions = 4
	provisionRetry     = 10 * time.Second
	// provisionedInitTimeout is AWS's limit, unless the function's timeout is longer.
	provisionedInitTimeout = 130 * time.Second
)

// provision is the provisioned concurrency of one revision, under the Pool's mutex.
type provision struct {
	wanted   int
	starting int
	ready    map[*sandbox]bool
	failure  string
	retryAt  time.Time
}

// Provision implements lambdaapi.Runner. Surplus sandboxes stay until the idle timeout, like any other.
func (p *Pool) Provision(wanted map[lambdaapi.VersionRef]int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for ref, count := range wanted {
		if count > 0 && p.provisions[ref] == nil {
			p.provisions[ref] = &provision{ready: map[*sandbox]bool{}}
		}
	}
	for ref, state := range p.provisions {
		state.wanted = max(wanted[ref], 0)
		for s := range state.ready {
			if len(state.ready) <= state.wanted {
				break
			}
			delete(state.ready, s)
			s.provision = nil
			if !s.idleSince.IsZero() {
				p.scheduleRetirement(s)
			}
		}
		if state.wanted == 0 {
			delete(p.provisions, ref)
		} else if len(state.ready) < state.wanted {
			p.wake()
		}
	}
}

// Provisioned implements lambdaapi.Runner.
func (p *Pool) Provisioned() map[lambdaapi.VersionRef]lambdaapi.Provisioned {
	p.mu.Lock()
	defer p.mu.Unlock()
	states := make(map[lambdaapi.VersionRef]lambdaapi.Provisioned, len(p.provisions))
	for ref, state := range p.provisions {
		states[ref] = lambdaapi.Provisioned{Ready: len(state.ready), Failure: state.failure}
	}
	return states
}

func (p *Pool) wake() {
	select {
	case p.changed <- struct{}{}:
	default:
	}
}

func (p *Pool) startProvisioned(ctx context.Context) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for ref, state := range p.provisions {
		if time.Now().Before(state.retryAt) {
			continue
		}
		for state.starting < min(state.wanted-len(state.ready), parallelProvisions) {
			state.starting++
			p.background.Go(func() { p.provisionOne(ctx, ref, state) })
		}
	}
}

func (p *Pool) provisionOne(ctx context.Context, ref lambdaapi.VersionRef, state *provision) {
	s, err := p.create(ctx, ref, state)
	if err == nil {
		defer p.release(s)
		err = s.initProvisioned(ctx)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	state.starting--
	if err != nil {
		state.failure = err.Error()
		state.retryAt = time.Now().Add(provisionRetry)
		time.AfterFunc(provisionRetry, p.wake)
		return
	}
	state.failure = ""
	if p.sandboxes[s] && len(state.ready) < state.wanted {
		state.ready[s] = true
		s.provision = state
	}
	p.wake()
}
