package machines

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// unplacedGrace is how long a restored cloud may take to place its machines.
const unplacedGrace = time.Minute

// awaitingNodes returns the restored machines that should run and have no node, in the order in which they get one.
// The new nodes may have less room than the old, so spare copies of stateless machines come last.
func (v view) awaitingNodes() []*machinesapi.Record {
	var waiting []*machinesapi.Record
	served := map[[2]string]bool{} // by account and group
	for r := range records.Each[machinesapi.Record](v.cloud) {
		if r.Wanted() && r.Unplaced() {
			waiting = append(waiting, r)
		} else if r.Wanted() {
			served[[2]string{r.Account, r.Spec.Placement.Group}] = true
		}
	}
	slices.SortFunc(waiting, func(a, b *machinesapi.Record) int {
		return cmp.Or(a.Created.Compare(b.Created), cmp.Compare(a.Spec.Name, b.Spec.Name))
	})
	var first, spare []*machinesapi.Record
	for _, r := range waiting {
		group := [2]string{r.Account, r.Spec.Placement.Group}
		if r.Spec.Placement.Group != "" && served[group] && len(r.Spec.Volumes) == 0 {
			spare = append(spare, r)
		} else {
			first = append(first, r)
		}
		served[group] = true
	}
	return append(first, spare...)
}

// placeRestored gives nodes to the machines of a restored cloud. The others wait until a node has room.
func (m *monitor) placeRestored(tx *records.Tx) (events []event) {
	for _, stored := range viewOf(tx).awaitingNodes() {
		if tx.Room() < 2 {
			break // the commit wakes the next pass
		}
		r := *stored
		if viewOf(tx).place(&r, m.service.deps.Strategy) != nil {
			continue
		}
		tx.Put(&r)
		restoreSlot(tx, &r)
		attrs := []any{"machine", r.Spec.Name, "node", r.Node}
		events = append(events, event{slog.LevelInfo, "restored machine placed", attrs})
	}
	return events
}

// restoreSlot gives a placed machine's node to a slot of its hold that has none, so that the room is reserved once.
func restoreSlot(tx *records.Tx, r *machinesapi.Record) {
	stored := viewOf(tx).holdOf(r)
	if stored == nil {
		return
	}
	if at := slices.Index(stored.Nodes, noNode); at >= 0 {
		hold := *stored
		hold.Nodes = slices.Clone(stored.Nodes)
		hold.Nodes[at] = r.Node
		tx.Put(&hold)
	}
}

// findUnrestored reports what a restore has not brought back: machines that have no room or failed to start, and
// volumes without data.
func (s *Service) findUnrestored(ctx context.Context) ([]domainapi.Problem, error) {
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	var problems []domainapi.Problem
	for r := range records.Each[machinesapi.Record](v.cloud) {
		if r.Restored.IsZero() || !r.Wanted() {
			continue
		}
		p := domainapi.Problem{Account: r.Account, Resource: "machine " + r.Spec.Name, Severity: domainapi.Critical}
		switch status := v.status(r); {
		case r.Unplaced():
			p.Detail = "has waited for a node with room since the restore"
			p.Remedy = "add a node, or stop other machines: spinifex machines nodes"
			p.Grace = unplacedGrace
		case status.State == machinesapi.Failed && status.Booted.Before(r.Restored):
			p.Detail = "has not started since the restore: " + cmp.Or(status.Message, string(status.Reason))
			p.Remedy = "spinifex machines ls"
		default:
			continue
		}
		problems = append(problems, p)
	}
	for volume := range records.Each[machinesapi.Volume](s.records.Snapshot(machinesapi.StorageScope)) {
		if volume.Lost {
			problems = append(problems, domainapi.Problem{
				Account:  volume.Account,
				Resource: "volume " + volume.Name,
				Severity: domainapi.Critical,
				Detail:   "is lost: " + machinesapi.LostFault,
				Remedy:   "delete it, or the database or claim that it belongs to",
			})
		}
	}
	return problems, nil
}
