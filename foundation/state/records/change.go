package records

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/groupcommit"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

const (
	// tries bounds how often a change is decided again, because of other changes or skipped writes.
	tries = 64
	// resendPause is between two tries to send a batch whose fate is not known.
	resendPause = 20 * time.Millisecond
)

// Tx is a change under way: the records of some accounts, and what it writes. It is not safe for concurrent use.
type Tx struct {
	r         *Records
	snapshots map[string]*Snapshot // drafts
	before    map[string]*Snapshot // what the drafts were made from
	pending   bool                 // before includes earlier changes of the same batch
	writes    []kvstore.Write
	slots     []*draftSlot
	fault     error
	fence     *kvstore.Fence
	// staleOthers is set if Others may have left out records whose mark the watch skipped. No condition on the
	// change's own marks would notice that, so it must be decided again.
	staleOthers bool
}

// Change decides on the records of accounts and writes what was decided, whole or not at all. decide may be called
// several times and must do nothing but decide. The records that it sees may be old at first, and those of two
// accounts may not fit each other: what it writes then does not land, and what it refuses is decided anew. Its last
// error is returned as it is, and nothing is written. Other accounts than those named are not in the Tx.
//
// decide runs on another goroutine, but not after Change has returned. With Options.GroupCommit it also sees the
// changes that precede it in its batch, and Change returns once that batch is committed, even with a refusal.
//
// A change that lost every race is kvstore.ErrConflict. One whose fate is not known because the store does not
// answer any more is kvsync.ErrUnavailable, as is one that finds too many others waiting (groupcommit.ErrOverloaded).
func Change[T any](ctx context.Context, r *Records, decide func(*Tx) (T, error), accounts ...string) (T, error) {
	var out T
	err := r.change(ctx, accounts, func(tx *Tx) (err error) {
		out, err = decide(tx)
		return err
	})
	return out, err
}

func (r *Records) change(ctx context.Context, accounts []string, decide func(*Tx) error) error {
	err := r.queue(ctx, accounts[0], request{accounts: accounts, leader: kvstore.LeaderOf(ctx), decide: decide})
	if errors.Is(err, groupcommit.ErrOverloaded) {
		return fmt.Errorf("change %s: %w: %w", accounts[0], kvsync.ErrUnavailable, err)
	}
	return err
}

// sharedFirst orders names, such as "cloud", before numbers. The system account is the lowest number, so every scope
// that accounts share comes before them.
func sharedFirst(a, b string) int {
	rank := func(scope string) int {
		if strings.Trim(scope, "0123456789") == "" {
			return 1
		}
		return 0
	}
	return cmp.Or(rank(a)-rank(b), strings.Compare(a, b))
}

// committed returns this process's snapshots of some accounts.
func (r *Records) committed(accounts []string) map[string]*Snapshot {
	snapshots := map[string]*Snapshot{}
	// The first account's mark is written last (commit), so its snapshot is taken first: the snapshots of other
	// accounts that are taken later are at least as new.
	for _, account := range slices.SortedFunc(slices.Values(accounts), sharedFirst) {
		snapshots[account] = r.Snapshot(account)
	}
	return snapshots
}

// open starts a change on the given snapshots. pending says that they include changes that are not committed yet.
func (r *Records) open(before map[string]*Snapshot, pending bool) *Tx {
	tx := &Tx{r: r, snapshots: map[string]*Snapshot{}, before: before, pending: pending}
	for account, s := range before {
		if err := s.Fault(); err != nil {
			tx.fault = err
		}
		tx.snapshots[account] = s.draft()
	}
	return tx
}

// Snapshot returns the records of an account that the change is about, with what it has put and deleted so far.
func (tx *Tx) Snapshot(account string) *Snapshot { return tx.snapshots[account] }

// Others returns the records of all accounts, without what the change writes. They can be stale. They include an
// earlier change for certain only if its first scope is also a scope of this one. Names such as "cloud" come first,
// and then account numbers in ascending order. So for a rule across accounts, all changes include one shared scope.
func (tx *Tx) Others() []*Snapshot {
	for _, s := range tx.before { // first, because a reader can close the gaps at any time
		tx.staleOthers = tx.staleOthers || tx.r.trail.MayLack(s.mark)
	}
	all := tx.r.Snapshots()
	if !tx.pending {
		return all
	}
	all = slices.DeleteFunc(all, func(s *Snapshot) bool { return tx.before[s.Account] != nil })
	all = slices.AppendSeq(all, maps.Values(tx.before))
	slices.SortFunc(all, func(a, b *Snapshot) int { return strings.Compare(a.Account, b.Account) })
	return all
}

// Edit returns a copy of a record that may be changed and put, nil when there is none. See the function Edit for
// one whose type is known.
func (tx *Tx) Edit(account, kind, id string) Record {
	e, ok := tx.snapshots[account].lookup(kind, id)
	if !ok {
		return nil
	}
	record, err := tx.r.opts.Kinds.Decode(Key(account, kind, id), e.raw)
	if err != nil { // it was read before
		tx.fault = err
		record = e.record
	}
	r, _ := record.(Record)
	return r
}

// Put writes a record, which must not be changed afterwards.
func (tx *Tx) Put(record Record) {
	kind := record.Kind()
	account, id := record.Owner()
	s := tx.snapshots[account]
	before, _ := s.lookup(kind, id)
	value, err := tx.r.opts.Kinds.Encode(kind, before.raw, record)
	if err != nil {
		tx.fault = err
		return
	}
	if string(value) == string(before.raw) {
		return
	}
	s.set(kind, id, entry{record: record, raw: value, rev: before.rev})
	tx.write(kvstore.Write{Key: Key(account, kind, id), Value: value})
}

// Delete deletes a record; one that is absent is no error.
func (tx *Tx) Delete(record Record) {
	kind := record.Kind()
	account, id := record.Owner()
	s := tx.snapshots[account]
	if s.Get(kind, id) == nil {
		return
	}
	s.remove(kind, id)
	if tx.before[account].Get(kind, id) == nil { // put by this very change
		key := Key(account, kind, id)
		tx.writes = slices.DeleteFunc(tx.writes, func(w kvstore.Write) bool { return w.Key == key })
		return
	}
	tx.write(kvstore.Write{Key: Key(account, kind, id), Delete: true})
}

// write adds a write in the place of an earlier one of its key.
func (tx *Tx) write(w kvstore.Write) {
	for i := range tx.writes {
		if tx.writes[i].Key == w.Key {
			tx.writes[i] = w
			return
		}
	}
	tx.writes = append(tx.writes, w)
}

// Room is how many more writes the change can make.
func (tx *Tx) Room() int {
	room := kvstore.MaxWrites - len(tx.writes) - len(tx.snapshots)
	if tx.r.opts.Events != nil {
		room -= EventReserve
	}
	return room
}

// Guard makes the change a leader's: it is kvstore.ErrFenced once a later leader has fenced the bucket.
func (tx *Tx) Guard(fence *kvstore.Fence) { tx.fence = fence }

// send writes a batch and returns its last revision, which is 0 through a fence.
func (tx *Tx) send(ctx context.Context, writes []kvstore.Write) (uint64, error) {
	if tx.fence != nil {
		return 0, tx.fence.Batch(ctx, writes)
	}
	return tx.r.opts.Bucket.Batch(ctx, writes)
}

// commit writes the batch, and adds id to the marks. ErrConflict is another change that came first.
func (tx *Tx) commit(ctx context.Context, id string) error {
	slots, err := tx.outboxWrites()
	if err != nil {
		return err
	}
	writes := slices.Concat(tx.writes, slots)
	var last string
	for _, account := range slices.Backward(slices.SortedFunc(maps.Keys(tx.snapshots), sharedFirst)) {
		s := tx.snapshots[account]
		value, err := nextMark(s.markValue, id)
		if err != nil {
			return fmt.Errorf("change %s: %w", account, err)
		}
		last = account
		writes = append(writes, kvstore.Write{Key: account + "." + markToken, Value: value, Expect: &s.mark})
	}
	var doubt error // of an earlier send whose outcome is unknown
	for {
		rev, err := tx.send(ctx, writes)
		switch {
		case err == nil:
			tx.r.noteLanded(rev)
			return nil
		case errors.Is(err, kvsync.ErrUnknownOutcome):
			doubt = err
		case doubt == nil || errors.Is(err, kvstore.ErrFenced):
			return err
		case !errors.Is(err, kvstore.ErrConflict):
			return doubt
		}
		// An earlier send may have landed, or may land yet. The same batch can land once only.
		landed, open, lerr := tx.r.look(ctx, last, tx.snapshots[last], id)
		switch {
		case lerr != nil:
			return doubt // not a conflict, which would apply the change a second time
		case landed:
			return nil
		case !open:
			return fmt.Errorf("change %s: %w", last, kvstore.ErrConflict)
		}
		select {
		case <-time.After(resendPause):
		case <-ctx.Done():
			return doubt
		}
	}
}

// look asks the store's leader what became of a batch: whether it has landed, and else whether it still can.
func (r *Records) look(ctx context.Context, account string, base *Snapshot, id string) (landed, open bool, err error) {
	e, err := r.opts.Bucket.Get(ctx, account+"."+markToken)
	if errors.Is(err, kvstore.ErrNotFound) {
		return false, base.mark == 0, nil
	}
	if err != nil {
		return false, false, err
	}
	m, err := decodeMark(e.Value)
	if err != nil {
		return false, false, err
	}
	if slices.Contains(m.Recent, id) {
		r.noteLanded(e.Rev)
		return true, false, nil
	}
	before, err := decodeMark(base.markValue)
	if err != nil {
		return false, false, err
	}
	if !m.listsAllSince(before) {
		return false, false, errors.New("too many changes have followed the batch")
	}
	return false, e.UnchangedSince(base.mark), nil
}

// noteLanded remembers the last of this process's changes.
func (r *Records) noteLanded(rev uint64) {
	for {
		before := r.landed.Load()
		if rev <= before || r.landed.CompareAndSwap(before, rev) {
			return
		}
	}
}

func nextMark(old []byte, id string) ([]byte, error) {
	m, err := decodeMark(old)
	if err != nil {
		return nil, err
	}
	m.Recent = append(m.Recent, id)
	m.Recent = m.Recent[max(0, len(m.Recent)-recentChanges):]
	return json.Marshal(m)
}

// mark is the value of an account's mark.
type mark struct {
	Version int `json:"version"`
	// Recent are the changes that were the last to land, newest last: who has lost the answer to a batch finds
	// out here what became of it.
	Recent []string `json:"recent"`
}

// recentChanges is how many changes may follow a lost response before its outcome can no longer be found.
const recentChanges = 64

// listsAllSince reports whether the mark still has every change that came after an earlier mark.
func (m mark) listsAllSince(earlier mark) bool {
	n := len(earlier.Recent)
	return len(m.Recent) < recentChanges || n > 0 && slices.Contains(m.Recent, earlier.Recent[n-1])
}

func decodeMark(value []byte) (mark, error) {
	m := mark{Version: 1}
	if len(value) == 0 {
		return m, nil
	}
	if err := json.Unmarshal(value, &m); err != nil {
		return m, fmt.Errorf("decode the mark: %w", err)
	}
	if m.Version > 1 {
		return m, fmt.Errorf("%w: mark of version %d", kvstore.ErrNewerVersion, m.Version)
	}
	return m, nil
}
