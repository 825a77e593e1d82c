package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/ochre/catalog"
	"github.com/mulgadc/spinifex/domains/ochre/engine"
	"github.com/mulgadc/spinifex/domains/ochre/meter"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	maxEndpoints = 1000
	// failureHold is how long callers get the error of a failed start before it is tried again.
	failureHold = 10 * time.Second
)

// errUnannounced means that nodes have yet to say whether they can serve a model.
var errUnannounced = errors.New("no node has announced the model")

// resident is an endpoint with what decides whether it may go.
type resident struct {
	*Endpoint
	pinned bool
	// used is when it last worked, or else when it became ready.
	used time.Time
}

// residentOf adds an endpoint's pin and last use. accounts must come from Tx.Others, so that the change is decided
// again if they may lack a new pin.
func residentOf(e *Endpoint, accounts []*records.Snapshot) resident {
	account := &records.Snapshot{Account: e.Account}
	if i := slices.IndexFunc(accounts, func(s *records.Snapshot) bool { return s.Account == e.Account }); i >= 0 {
		account = accounts[i]
	}
	return resident{
		Endpoint: e,
		pinned:   records.First[Pin](account, func(p *Pin) bool { return p.Model == e.Model }) != nil,
		used:     slices.MaxFunc([]time.Time{e.Since, e.Active, meter.LastUse(account, e.Model)}, time.Time.Compare),
	}
}

func (r resident) idleFor(d time.Duration, now time.Time) bool {
	return r.State == Ready && !r.pinned && !r.Busy && now.Sub(r.used) >= d
}

// spot is room for an endpoint on a host.
type spot struct {
	node string
	// memory and gpus are free once the victims are gone.
	memory  int64
	gpus    []string
	victims []resident
}

// newest is the last use of any victim.
func (s spot) newest() time.Time {
	if len(s.victims) == 0 {
		return time.Time{}
	}
	return slices.MaxFunc(s.victims, byUse).used
}

func byUse(a, b resident) int { return a.used.Compare(b.used) }

// findSpot makes room on a host. Draining endpoints do not count: the node waits for them before it starts another.
func findSpot(h *Host, m *catalog.Model, all []resident, t Timing, now time.Time) (s spot, ok bool) {
	s = spot{node: h.Node, memory: h.MemoryMiB, gpus: slices.Clone(h.GPUs)}
	var evictable []resident
	for _, r := range all {
		if r.Node != h.Node || r.State == Draining {
			continue
		}
		s.memory -= r.MemoryMiB
		s.gpus = slices.DeleteFunc(s.gpus, func(gpu string) bool { return slices.Contains(r.GPUs, gpu) })
		if r.idleFor(t.Scrape, now) && now.Sub(r.Since) >= t.Resident {
			evictable = append(evictable, r)
		}
	}
	slices.SortFunc(evictable, byUse)
	evictWhile := func(needed func(resident) bool) {
		for _, r := range evictable {
			if needed(r) && !slices.Contains(s.victims, r) {
				s.memory, s.gpus, s.victims = s.memory+r.MemoryMiB, append(s.gpus, r.GPUs...), append(s.victims, r)
			}
		}
	}
	evictWhile(func(r resident) bool { return len(s.gpus) < m.GPUs && len(r.GPUs) > 0 }) // first: it frees memory, too
	evictWhile(func(resident) bool { return s.memory < m.MemoryMiB })
	return s, s.memory >= m.MemoryMiB && len(s.gpus) >= m.GPUs
}

// choose prefers any node to the one to avoid, then free room to eviction, then the stalest victims, then free memory.
func choose(hosts map[string]*Host, m *catalog.Model, all []resident, avoid string, t Timing, now time.Time) (spot, error) {
	var spots []spot
	able, unannounced := false, len(hosts) == 0
	for _, h := range hosts {
		fault, known := h.Faults[m.ID]
		unannounced = unannounced || !known
		if known && fault == "" && !h.Drained {
			able = true
			if s, ok := findSpot(h, m, all, t, now); ok {
				spots = append(spots, s)
			}
		}
	}
	switch {
	case len(spots) > 1:
		spots = slices.DeleteFunc(spots, func(s spot) bool { return s.node == avoid })
	case len(spots) == 1:
	case unannounced:
		return spot{}, errUnannounced
	case able:
		return spot{}, unavailable("No node has room for %s, which needs %d MiB and %d GPUs. Try again when other "+
			"models are idle.", m.ID, m.MemoryMiB, m.GPUs)
	default:
		return spot{}, unavailable("No node can serve %s. %s", m.ID, askOperator)
	}
	return slices.MinFunc(spots, func(a, b spot) int {
		return cmp.Or(a.newest().Compare(b.newest()), cmp.Compare(b.memory, a.memory), cmp.Compare(a.node, b.node))
	}), nil
}

const askOperator = "The operator can find the reason with: spinifex models list"

func unavailable(format string, args ...any) error {
	return &aws.Error{Code: "ServiceUnavailableException", Status: http.StatusServiceUnavailable,
		Message: fmt.Sprintf(format, args...)}
}

// place gives an account an endpoint for a model, unless it has one. After an error it has written nothing.
func (f *Fleet) place(tx *records.Tx, account, model string) error {
	s := tx.Snapshot(catalog.Scope)
	m, failed := catalog.Find(s, model), resource.Value(FailureOf(s, model))
	switch {
	case Serving(s, account, model) != nil:
		return nil
	case m == nil:
		return engine.Invalid("The model %s has been removed.", model)
	case time.Since(failed.At) < failureHold:
		return &aws.Error{Code: "ModelErrorException", Status: http.StatusFailedDependency,
			Message: "The engine of " + model + " failed to start. " + askOperator}
	case s.Len(KindEndpoint) >= maxEndpoints:
		return unavailable("The cloud is at its limit of %d endpoints. Try again when other models are idle.",
			maxEndpoints)
	}
	var all []resident
	accounts := tx.Others()
	for e := range records.Each[Endpoint](s) {
		all = append(all, residentOf(e, accounts))
	}
	at, err := choose(f.alive(), m, all, failed.Node, f.opts.Timing, time.Now())
	if err != nil {
		return err
	}
	if len(at.victims) >= tx.Room() {
		return unavailable("Too many endpoints would have to be evicted for %s. Try again later.", model)
	}
	for _, victim := range at.victims {
		tx.Put(victim.drained(reasonEvicted))
	}
	e := Endpoint{Account: account, Model: model, Node: at.node, MemoryMiB: m.MemoryMiB, GPUs: at.gpus[:m.GPUs]}
	tx.Put(e.successor())
	return nil
}

// Pin places the endpoint for a pin in the same change in which create puts that. create returns nil if the pin
// exists already.
func (f *Fleet) Pin(ctx context.Context, account string, create func(*records.Tx) (*Pin, error)) (err error) {
	ended := f.until(ctx, func() bool {
		_, err = records.Change(ctx, f.Records, func(tx *records.Tx) (any, error) {
			pin, err := create(tx)
			if err != nil || pin == nil {
				return nil, err
			}
			return nil, f.place(tx, account, pin.Model)
		}, catalog.Scope, account)
		return !errors.Is(err, errUnannounced)
	})
	return cmp.Or(ended, err)
}

// ensure gives an account an endpoint for a model. It does not wait for the engine.
func (f *Fleet) ensure(ctx context.Context, account, model string) error {
	release, err := f.placing.Take(ctx, account+model)
	if err != nil {
		return err
	}
	defer release()
	ended := f.until(ctx, func() bool {
		if err = nil; Serving(f.snapshot(), account, model) == nil {
			err = f.change(ctx, nil, func(tx *records.Tx, _ *records.Snapshot) error { return f.place(tx, account, model) })
		}
		return !errors.Is(err, errUnannounced)
	})
	return cmp.Or(ended, err)
}
