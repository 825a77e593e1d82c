package store

import (
	"context"
	"slices"
	"time"

	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudformation"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// MaxAccountSize bounds the records of an account, because every daemon keeps them in memory.
	MaxAccountSize = 256 << 20

	keptEvents    = 5000
	keptDeleted   = 200
	deletedMaxAge = 90 * 24 * time.Hour
	// deletedMinAge lets clients poll a stack for a while after its deletion.
	deletedMinAge = 5 * time.Minute
)

// Prune deletes what a stack no longer needs, as far as the transaction has room. Sweep deletes the rest.
func Prune(tx *records.Tx, stack *Stack) {
	snap := tx.Snapshot(stack.Account)
	needed := map[string]bool{stack.Current.ID: true, stack.Stable.ID: true}
	for set := range records.Where[ChangeSet](snap, ByStack.Is(stack.ID)) {
		executed := stack.Operation.ChangeSet
		superseded := executed != "" && executed != set.ARN && set.Base != stack.Operation.ID
		if (superseded || set.deletedWith(stack)) && tx.Room() > 0 {
			tx.Delete(set)
			continue
		}
		needed[set.Deployment.ID] = true
	}
	oldestEvent := numberedName(max(0, stack.Events-keptEvents))
	for p := range records.Where[part](snap, ByStack.Is(stack.ID)) {
		if p.Class == resourcePages || needed[p.Name] || p.Class == eventBatches && p.Name > oldestEvent {
			continue
		}
		// A document goes whole, so that no reader finds half of it.
		parts := partsOf(snap, stack.ID, p.Class, p.Name)
		if len(parts) > tx.Room() {
			return
		}
		for _, unused := range parts {
			tx.Delete(unused)
		}
	}
}

// Sweep deletes an account's expired stacks and unused documents.
func (s *Store) Sweep(ctx context.Context, account string, now time.Time) error {
	for progressed := true; progressed; {
		err := s.Change(ctx, account, func(tx *records.Tx, snap *records.Snapshot) error {
			room := tx.Room()
			deleteOrphans(tx, snap)
			expireDeleted(tx, snap, now)
			for stack := range records.Each[Stack](snap) {
				if tx.Room() > 0 {
					Prune(tx, stack)
				}
			}
			progressed = tx.Room() < room
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func deleteOrphans(tx *records.Tx, snap *records.Snapshot) {
	for set := range records.Each[ChangeSet](snap) {
		stack := StackByID(snap, set.Stack)
		if tx.Room() > 0 && (stack == nil || set.deletedWith(stack)) {
			tx.Delete(set)
		}
	}
	for p := range records.Each[part](snap) {
		if tx.Room() == 0 {
			return
		}
		if records.Find[Stack](snap, p.Stack) == nil && records.Find[DeletedStack](snap, p.Stack) == nil {
			tx.Delete(p)
		}
	}
}

// NeedsSpaceOf reports whether a stack is deleted, and its account is too full to keep its records any longer.
func NeedsSpaceOf(snap *records.Snapshot, stack *Stack, now time.Time) bool {
	return stack.Status == api.StackStatusDeleteComplete && snap.Size() > MaxAccountSize/2 &&
		now.Sub(stack.Changed) > deletedMinAge
}

func expireDeleted(tx *records.Tx, snap *records.Snapshot, now time.Time) {
	newestFirst := func(a, b *DeletedStack) int { return b.Stack.Changed.Compare(a.Stack.Changed) }
	for i, deleted := range slices.SortedFunc(records.Each[DeletedStack](snap), newestFirst) {
		age := now.Sub(deleted.Stack.Changed)
		surplus := NeedsSpaceOf(snap, &deleted.Stack, now) || i >= keptDeleted && age > deletedMinAge
		if (surplus && !deleted.Stack.Notifying() || age > deletedMaxAge) && tx.Room() > 0 {
			tx.Delete(deleted)
		}
	}
}
