package machines

import (
	"log/slog"
	"slices"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// A machine leaves its node in one of two ways.
//
// A move takes two commits. The first sets Record.MovingTo, which reserves room and makes the agent shut the guest
// down. Once the agent has released everything, the second begins a run on the other node.
//
// A recovery takes one commit and does not wait for the silent node. The volume manager of the new node fences the old
// copy before the guest starts.

// writesPerMove counts the machine's record and its hold.
const writesPerMove = 2

// countVolumes counts the volumes of a machine that are replicated, and those that have no record yet.
func (v view) countVolumes(spec *machinesapi.Spec) (replicated, unknown int) {
	for _, mount := range spec.Volumes {
		switch volume := records.Find[machinesapi.Volume](v.storage, mount.Name); {
		case volume == nil:
			unknown++
		case volume.Replicated:
			replicated++
		}
	}
	return replicated, unknown
}

// replicated reports whether a machine has volumes, and all of them are replicated.
func (v view) replicated(spec *machinesapi.Spec) bool {
	count, _ := v.countVolumes(spec)
	return count > 0 && count == len(spec.Volumes)
}

func (v view) recoverable(r *machinesapi.Record) bool {
	return r.Spec.Placement.Recover && r.Spec.Placement.Node == "" && v.replicated(&r.Spec)
}

// needsRecovery reports whether a machine is recoverable and its node has been silent for long enough.
func (v view) needsRecovery(r *machinesapi.Record) bool {
	outage := v.outage(r.Node)
	return outage != nil && outage.Recovering && v.recoverable(r)
}

// leaving reports whether a machine that is not at rest is due to leave its node.
func (v view) leaving(r *machinesapi.Record) bool {
	if !r.Wanted() || r.Unplaced() {
		return false
	}
	evacuated := v.offer(r.Node).Evacuating && v.recoverable(r)
	return r.MovingTo != "" || r.MoveRequested || evacuated || v.needsRecovery(r)
}

// destination returns the best node for a machine other than its own.
func (v view) destination(r *machinesapi.Record, strategy machinesapi.Strategy) (*candidate, error) {
	others := slices.DeleteFunc(v.compatible(r), func(c *candidate) bool { return c.Name == r.Node })
	if len(others) == 0 {
		return nil, &machinesapi.CapacityError{Detail: "no other node is eligible"}
	}
	for _, c := range others {
		if _, why := c.refusal(r); c.Name == r.MovingTo && why == "" {
			return c, nil
		}
	}
	return choose(others, r, strategy)
}

// blocked returns why a machine that is due to leave its node cannot do so now, or "".
func (v view) blocked(r *machinesapi.Record) string {
	if v.outage(r.Node) != nil && !v.recoverable(r) && !r.Spec.Placement.Relocate {
		return "node " + r.Node + " is unreachable"
	}
	if r.MovingTo != "" && v.outage(r.Node) == nil {
		return ""
	}
	if _, err := v.destination(r, machinesapi.Spread); err != nil {
		return err.Error()
	}
	return ""
}

// requestMove records in r a change of Spec.Moves from its old value.
func (v view) requestMove(r *machinesapi.Record, old uint64) {
	if r.Spec.Moves != old {
		r.MoveRequested = r.Spec.Moves > old
		r.MoveForDrain = r.MoveRequested && v.offer(r.Node).Draining
	}
}

// advanceMove takes the next step for a machine that is due to leave its node, if there is one.
func (m *monitor) advanceMove(tx *records.Tx, v view, stored *machinesapi.Record) []event {
	released := stored.MovingTo != "" && v.reported(stored).State.AtRest()
	recovering := v.needsRecovery(stored)
	if !released && !recovering && (stored.MovingTo != "" || v.outage(stored.Node) != nil) {
		return nil
	}
	r := *stored
	target, err := v.destination(stored, m.service.deps.Strategy)
	attrs := []any{"machine", r.Spec.Name, "from", stored.Node}
	if err != nil {
		if !released || v.outage(r.Node) != nil {
			return nil // Machine.Blocked shows the error
		}
		v.beginRun(&r, r.Node)
		tx.Put(&r)
		attrs = append(attrs, "error", err)
		return []event{{slog.LevelWarn, "machine has lost its destination and restarts on its own node", attrs}}
	}
	attrs = append(attrs, "to", target.Name)
	if !released && !recovering {
		r.MovingTo = target.Name
		tx.Put(&r)
		return []event{{slog.LevelInfo, "machine is shutting down for a move", attrs}}
	}
	v.carrySlot(tx, stored, target.Name)
	v.beginRun(&r, target.Name)
	r.From = stored.Node
	tx.Put(&r)
	if released {
		return []event{{slog.LevelInfo, "machine moved", attrs}}
	}
	return []event{{slog.LevelWarn, "machine is recovering on another node", attrs}}
}

// carrySlot moves the slot of a hold along with the machine that occupies it, unless the target has a free one.
func (v view) carrySlot(tx *records.Tx, r *machinesapi.Record, target string) {
	stored := v.holdOf(r)
	if stored == nil {
		return
	}
	occupied, free := v.splitSlots(stored)
	at := slices.Index(occupied, r.Node)
	if at < 0 || slices.Contains(free, target) {
		return
	}
	occupied[at] = target
	hold := *stored
	hold.Nodes = slices.Concat(occupied, free)
	tx.Put(&hold)
}
