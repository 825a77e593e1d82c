package ochre

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/ochre/catalog"
	"github.com/mulgadc/spinifex/domains/ochre/fleet"
	"github.com/mulgadc/spinifex/domains/ochre/meter"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

// maxModels bounds the catalog, which every heartbeat repeats.
const maxModels = 500

// Admin is the operator's access to models, endpoints and usage. It is of use while Run runs.
type Admin struct{ records *records.Records }

// NewAdmin makes an Admin of Bucket.
func NewAdmin(bucket *kvstore.Bucket) *Admin {
	return &Admin{records.New(records.Options{Bucket: bucket, Kinds: kinds()})}
}

// Run follows the records until ctx ends.
func (a *Admin) Run(ctx context.Context) error { return a.records.Run(ctx) }

// Entry is a model with its state.
type Entry struct {
	*catalog.Model
	Endpoints []*fleet.Endpoint `json:"endpoints"`
	// Nodes can serve it, by their last word. Problems say why others cannot, and why the last start has failed.
	Nodes    []string `json:"nodes"`
	Problems []string `json:"problems"`
}

func entryOf(all *records.Records, m *catalog.Model) Entry {
	shared, entry := all.Snapshot(catalog.Scope), Entry{m, []*fleet.Endpoint{}, []string{}, []string{}}
	for e := range records.Each[fleet.Endpoint](shared) {
		if e.Model == m.ID {
			entry.Endpoints = append(entry.Endpoints, e)
		}
	}
	for h := range records.Each[fleet.Host](all.Snapshot(fleet.HostScope)) {
		switch fault, known := h.Faults[m.ID]; {
		case fault != "" || h.Drained:
			entry.Problems = append(entry.Problems, h.Node+" cannot serve it: "+cmp.Or(fault, "the node is drained"))
		case known:
			entry.Nodes = append(entry.Nodes, h.Node)
		}
	}
	if f := fleet.FailureOf(shared, m.ID); f != nil {
		entry.Problems = append(entry.Problems, fmt.Sprintf("%s failed to start it at %s: %s", f.Node, f.At.Format(time.RFC3339), f.Detail))
	}
	slices.SortFunc(entry.Endpoints, func(a, b *fleet.Endpoint) int { return a.Since.Compare(b.Since) })
	slices.Sort(entry.Nodes)
	slices.Sort(entry.Problems)
	return entry
}

// List returns the catalog.
func (a *Admin) List(ctx context.Context) ([]Entry, error) {
	shared, err := a.records.Read(ctx, catalog.Scope)
	if err != nil {
		return nil, err
	}
	return append([]Entry{}, each(catalog.All(shared), func(m *catalog.Model) Entry { return entryOf(a.records, m) })...), shared.Fault()
}

func roomFor(shared *records.Snapshot, m *catalog.Model) error {
	if catalog.Find(shared, m.ID) != nil {
		return fmt.Errorf("model %s already exists: remove it first, or choose another --id", m.ID)
	}
	if shared.Len(m.Kind()) >= maxModels {
		return fmt.Errorf("the catalog has reached its limit of %d models", maxModels)
	}
	return nil
}

// Add imports a model, which appears with one write.
func (a *Admin) Add(ctx context.Context, i *catalog.Import, blobs objectstore.Store) (Entry, error) {
	shared, err := a.records.Read(ctx, catalog.Scope)
	if err == nil {
		err = roomFor(shared, &i.Model)
	}
	if err == nil {
		err = i.Run(ctx, blobs)
	}
	if err == nil {
		_, err = records.Change(ctx, a.records, func(tx *records.Tx) (any, error) {
			err := roomFor(tx.Snapshot(catalog.Scope), &i.Model)
			tx.Put(&i.Model)
			return nil, err
		}, catalog.Scope)
	}
	if err != nil {
		return Entry{}, err
	}
	return a.awaitNodes(ctx, &i.Model), nil
}

// awaitNodes gives the nodes a moment to say whether they can serve a new model.
func (a *Admin) awaitNodes(ctx context.Context, m *catalog.Model) Entry {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	for tick := time.Tick(20 * time.Millisecond); ; <-tick {
		if e := entryOf(a.records, m); len(e.Nodes)+len(e.Problems) > 0 || ctx.Err() != nil {
			return e
		}
	}
}

// change decides on a copy of a model.
func (a *Admin) change(ctx context.Context, id string, decide func(*records.Tx, *catalog.Model) error) (*catalog.Model, error) {
	return records.Change(ctx, a.records, func(tx *records.Tx) (*catalog.Model, error) {
		m := catalog.Find(tx.Snapshot(catalog.Scope), id)
		if m == nil {
			return nil, fmt.Errorf("no model has the id %q: see spinifex models list", id)
		}
		m = new(*m)
		return m, decide(tx, m)
	}, catalog.Scope)
}

// SetTerms changes those of a model.
func (a *Admin) SetTerms(ctx context.Context, id string, edit func(*catalog.Terms) error) (*catalog.Model, error) {
	return a.change(ctx, id, func(tx *records.Tx, m *catalog.Model) error {
		err := edit(&m.Terms)
		tx.Put(m)
		return cmp.Or(err, m.CheckTerms())
	})
}

// Remove takes a model out of the catalog, drains its endpoints and deletes its weights. Without force it refuses one
// that an account has provisioned.
func (a *Admin) Remove(ctx context.Context, id string, force bool, blobs objectstore.Store) (*catalog.Model, error) {
	m, err := a.change(ctx, id, func(tx *records.Tx, m *catalog.Model) error {
		for _, account := range tx.Others() {
			if pin := records.First[fleet.Pin](account, func(p *fleet.Pin) bool { return p.Model == id }); pin != nil && !force {
				return fmt.Errorf("account %s has provisioned throughput %s for this model: use --force", pin.Account,
					pin.Name)
			}
		}
		tx.Delete(m)
		tx.Delete(&fleet.Failure{Model: id})
		fleet.Retire(tx, func(e *fleet.Endpoint) bool { return e.Model == id })
		return nil
	})
	if err != nil {
		return nil, err
	}
	for _, f := range m.Files {
		_ = blobs.Delete(ctx, f.Blob) // or the sweep does
	}
	return m, nil
}

// Usage returns what each account has used of each model in a month.
func (a *Admin) Usage(ctx context.Context, month time.Time) ([]meter.Line, error) {
	accounts, err := a.records.ReadAll(ctx)
	return meter.Report(accounts, month.Format(meter.MonthLayout)), err
}
