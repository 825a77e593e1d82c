package records

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"github.com/mulgadc/spinifex/foundation/state/groupcommit"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/writecheck"
)

// maxBatchSize bounds the bytes of a batch that several changes share.
const maxBatchSize = 2 << 20

// request is a call of Change.
type request struct {
	accounts []string
	leader   *kvstore.Leader
	decide   func(*Tx) error
}

type call = groupcommit.Call[request]

// newQueue returns the queue of changes, by their first account.
func newQueue(r *Records) groupcommit.Queue[string, request] {
	commit := func(ctx context.Context, account string, calls []*call) (int, error) {
		return commitCalls(ctx, r, account, calls)
	}
	opts := groupcommit.Options[string, request]{Commit: commit, MaxBatch: 1}
	if r.opts.GroupCommit {
		opts.MaxBatch = kvstore.MaxWrites
	}
	return groupcommit.New(opts).Do
}

// commitCalls decides as many calls as fit into one batch, commits the batch, and returns their number.
func commitCalls(ctx context.Context, r *Records, account string, calls []*call) (int, error) {
	calls = compatible(calls)
	ctx = kvstore.WithLeader(ctx, calls[0].Item.leader)
	var sent []sentBatch
	for try := 0; ; try++ {
		// A lone change is first decided on what this process knows. If that is stale, the mark rejects the write. A
		// refusal has no such check, so it counts only on current records. Among several calls one is likely to be
		// refused, and they share the cost of catching up.
		fresh := try > 0 || len(calls) > 1
		var err error
		if fresh {
			err = r.trail.CaughtUp(ctx)
		} else {
			err = r.trail.Passed(ctx, r.landed.Load())
		}
		if err != nil {
			return len(calls), err
		}
		base := r.committed(calls[0].Item.accounts)
		if stored := findStored(sent, base); stored != nil {
			if stored.try != try-1 { // the callers now have the results of a later decision
				err = fmt.Errorf("change %s: a rejected batch was stored: %w", account, kvsync.ErrUnknownOutcome)
			}
			noteWrites(stored.writers, err)
			return stored.decided, err
		}
		sent = slices.DeleteFunc(sent, func(b sentBatch) bool { return b.wasOvertaken(base) })
		if decided, err := confirmForgotten(ctx, sent, base); err != nil {
			return decided, fmt.Errorf("change %s: %w", account, err)
		}
		if try == tries {
			return len(calls), fmt.Errorf("change %s: %d tries: %w", account, tries, kvstore.ErrConflict)
		}
		b := decideBatch(r, base, calls)
		if b.staleOthers {
			continue
		}
		if len(b.writers) == 0 {
			if fresh {
				return b.decided, nil
			}
			continue
		}
		id := rand.Text()[:12]
		tracked, rejections := natskv.TrackRejections(ctx)
		err = b.tx.commit(tracked, id)
		noteWrites(b.writers, err)
		switch {
		case errors.Is(err, kvstore.ErrConflict):
			sent = append(sent, sentBatch{batch: b, id: id, try: try, rejections: rejections})
		case b.decided > 1 && rejected(err):
			calls = calls[:1] // one change, such as one with an invalid key, must not fail the others
		default:
			return b.decided, err
		}
	}
}

func noteWrites(writers []*call, outcome error) {
	for _, c := range writers {
		kvstore.NoteWrite(c.Context(), outcome)
	}
}

// sentBatch is a batch for which the store has reported a conflict.
type sentBatch struct {
	*batch
	id         string
	try        int
	rejections *natskv.Rejections
}

// findStored returns the batch that the snapshots contain despite its conflict, if any. A deposed leader can reject a
// batch that its successor stores. Deciding again would apply its changes twice, or refuse them as duplicates, and the
// callers would then release what the records refer to.
func findStored(sent []sentBatch, snapshots map[string]*Snapshot) *sentBatch {
	if len(sent) == 0 {
		return nil
	}
	for _, s := range snapshots {
		m, err := decodeMark(s.markValue)
		if err != nil {
			continue // the next commit reports it
		}
		for i := range sent {
			if slices.Contains(m.Recent, sent[i].id) {
				return &sent[i]
			}
		}
	}
	return nil
}

// wasOvertaken reports whether the marks prove that a batch which they do not list will never be stored.
func (b sentBatch) wasOvertaken(snapshots map[string]*Snapshot) bool {
	for account, s := range snapshots {
		if !bytes.Equal(s.markValue, b.tx.before[account].markValue) {
			return marksListAll(b.tx.before, snapshots)
		}
	}
	return false
}

// confirmForgotten asks the store, with writes, about the batches that the marks are too short to list. If any may be
// stored, it returns an error and the number of calls that they cover. A short mark alone does not count: that would
// fail every change of a process that lags behind a busy account.
func confirmForgotten(ctx context.Context, sent []sentBatch, snapshots map[string]*Snapshot) (decided int, err error) {
	for _, b := range sent {
		if marksListAll(b.tx.before, snapshots) {
			continue
		}
		if doubt := b.rejections.Confirm(ctx); doubt != nil {
			noteWrites(b.writers, doubt)
			decided, err = max(decided, b.decided), doubt
		}
	}
	return decided, err
}

// marksListAll reports whether any account's mark lists all changes since the earlier snapshots.
func marksListAll(before, now map[string]*Snapshot) bool {
	for account, s := range now {
		earlier, err := decodeMark(before[account].markValue)
		if err != nil {
			continue
		}
		if m, err := decodeMark(s.markValue); err == nil && m.listsAllSince(earlier) {
			return true
		}
	}
	return false
}

// rejected reports whether a batch was certainly not written, for a reason that may lie in its content.
func rejected(err error) bool {
	return err != nil && !errors.Is(err, kvsync.ErrUnknownOutcome) && !errors.Is(err, kvsync.ErrUnavailable)
}

// compatible returns the leading calls that may share a batch: those about the same accounts, from the same leader or
// from none. A leader's fence must not reject the changes of others.
func compatible(calls []*call) []*call {
	first := calls[0].Item
	for i, c := range calls {
		if c.Item.leader != first.leader || !slices.Equal(c.Item.accounts, first.accounts) {
			return calls[:i]
		}
	}
	return calls
}

// batch is changes that were decided one after the other, each on the result of the previous one.
type batch struct {
	tx      *Tx // all their writes and events
	size    int
	decided int     // how many calls it covers, including those that were refused or write nothing
	writers []*call // those that write
	// staleOthers is set if any change's Tx.staleOthers is set.
	staleOthers bool
}

// decideBatch decides calls in order, and stops before the first one that does not fit.
func decideBatch(r *Records, base map[string]*Snapshot, calls []*call) *batch {
	b := &batch{}
	for _, c := range calls {
		tx := r.open(base, b.tx != nil)
		err := c.Run(func() error {
			if err := c.Item.decide(tx); err != nil {
				return err
			}
			tx.deriveEvents()
			if tx.fault != nil || tx.empty() {
				return tx.fault
			}
			return writecheck.Err(c.Context(), r.opts.Bucket.Name()) // the batch is sent under another context
		})
		b.staleOthers = b.staleOthers || tx.staleOthers
		if err != nil || tx.empty() {
			b.decided++
			continue
		}
		if tx.fence != nil && b.decided > 0 || !b.add(tx) {
			break
		}
		b.decided++
		b.writers = append(b.writers, c)
		base = tx.snapshots
		if tx.fence != nil {
			break
		}
	}
	return b
}

// empty reports whether the change has neither writes nor events.
func (tx *Tx) empty() bool { return len(tx.writes) == 0 && len(tx.slots) == 0 }

// add adds the writes and events of a change, and reports whether they fit. The first change always does.
func (b *batch) add(tx *Tx) bool {
	for _, w := range tx.writes {
		b.size += len(w.Value)
	}
	for _, s := range tx.slots {
		b.size += s.size
	}
	if b.tx == nil {
		b.tx = tx
		return true
	}
	writes := len(b.tx.writes) + len(b.tx.slots) + len(tx.writes) + len(tx.slots) + len(tx.snapshots)
	if writes > kvstore.MaxWrites || b.size > maxBatchSize {
		return false
	}
	for _, w := range tx.writes {
		b.tx.write(w)
	}
	for _, s := range tx.slots {
		last := b.tx.lastSlot(s.account)
		if last == nil || last.size+s.size > maxSlotSize {
			b.tx.slots = append(b.tx.slots, s)
			continue
		}
		last.events = append(last.events, s.events...)
		last.size += s.size
	}
	return true
}
