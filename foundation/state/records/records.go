package records

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/mulgadc/spinifex/foundation/events"
	"github.com/mulgadc/spinifex/foundation/state/groupcommit"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// markToken is the second and last token of the key of an account's mark.
const markToken = "mark"

// Options make a Records.
type Options struct {
	// Bucket has the records; required.
	Bucket *kvstore.Bucket
	// Kinds are those of the records; required. Records of other kinds, such as those that only a newer release
	// knows, are passed over.
	Kinds Kinds
	// Events receives the events that changes emit, and makes Run relay them. Without it they are discarded.
	Events *events.Bus
	// DeriveEvents returns the events for one record that a change writes, so that no code path can forget them.
	// before is nil for a new record, and after is nil for a deleted one. now includes the whole change. It may be nil.
	DeriveEvents func(now *Snapshot, before, after any) []events.Event
	// GroupCommit lets the concurrent changes of an account share one batch. Set it only if they take the account's
	// records from their Tx: Records.Snapshot and Snapshot.Rev do not reflect the earlier changes of a batch.
	GroupCommit bool
	// Log receives what is not returned; nil discards it.
	Log *slog.Logger
}

// Records is a copy of all records of a bucket, and the way to change them. It is safe for concurrent use, and of
// use while its Run runs.
type Records struct {
	opts   Options
	trail  *kvstore.Trail
	queue  groupcommit.Queue[string, request]
	outbox *outbox

	landed atomic.Uint64 // revision of the last change of this process

	// Only Run uses these. fresh are the snapshots of a trail that is not past its beginning: until it is, the
	// earlier ones are shown.
	fresh  map[string]*Snapshot
	staged map[string][]kvstore.Entry // by account, since its last mark

	mu        sync.Mutex
	snapshots map[string]*Snapshot // protected by mu; a Snapshot is never changed
	watchers  []*watcher           // protected by mu; replaced, never modified
}

// New makes a Records. It does no I/O.
func New(opts Options) *Records {
	if opts.Log == nil {
		opts.Log = slog.New(slog.DiscardHandler)
	}
	r := &Records{opts: opts, outbox: newOutbox(), snapshots: map[string]*Snapshot{}}
	r.queue = newQueue(r)
	r.trail = kvstore.NewTrail(opts.Bucket, r.begin, r.step, opts.Log)
	r.trail.AwaitWholeBatches()
	return r
}

// Run keeps the copy current and relays events until ctx ends, and returns the context's cause.
func (r *Records) Run(ctx context.Context) error {
	var relay sync.WaitGroup
	defer relay.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if r.opts.Events != nil {
		relay.Go(func() { r.relay(ctx) })
	}
	return r.trail.Run(ctx)
}

// Read returns the records of an account with every change that was acknowledged before the call. It is
// kvsync.ErrUnavailable when the store cannot be asked.
func (r *Records) Read(ctx context.Context, account string) (*Snapshot, error) {
	if err := r.trail.CaughtUp(ctx); err != nil {
		return nil, err
	}
	return r.Snapshot(account), nil
}

// Reached waits until the copy includes a revision, such as that of the caller's own write. It may query the store.
func (r *Records) Reached(ctx context.Context, rev uint64) error { return r.trail.Reached(ctx, rev) }

// ReadAll is Read of all accounts, in the order of their names.
func (r *Records) ReadAll(ctx context.Context) ([]*Snapshot, error) {
	if err := r.trail.CaughtUp(ctx); err != nil {
		return nil, err
	}
	return r.Snapshots(), nil
}

// Snapshots returns the records of all accounts as this process has them, which may be behind by what is on its way.
func (r *Records) Snapshots() []*Snapshot {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []*Snapshot
	for _, account := range slices.Sorted(maps.Keys(r.snapshots)) {
		out = append(out, r.snapshots[account])
	}
	return out
}

// Snapshot returns the records of an account as Snapshots does.
func (r *Records) Snapshot(account string) *Snapshot {
	r.mu.Lock()
	defer r.mu.Unlock()
	if b := r.snapshots[account]; b != nil {
		return b
	}
	return &Snapshot{Account: account}
}

func (r *Records) begin() {
	r.staged, r.fresh = map[string][]kvstore.Entry{}, map[string]*Snapshot{}
	r.outbox.restart()
}

// step takes in one entry. The records of an account wait for its mark.
func (r *Records) step(c kvstore.Change) {
	if c.Ready {
		r.begun()
	}
	if c.Ready || c.Reserved {
		return
	}
	account, rest, _ := strings.Cut(c.Key, ".")
	kind, _, _ := strings.Cut(rest, ".")
	switch {
	case rest == markToken:
		r.publish(account, append(r.staged[account], c.Entry))
		delete(r.staged, account)
	case kind == outboxToken:
		if r.opts.Events != nil {
			r.outbox.apply(account, c.Entry)
		}
	case r.opts.Kinds[kind].loose:
		r.publish(account, []kvstore.Entry{c.Entry})
	case c.MovedFrom != 0: // its change landed long ago, so no mark may ever follow
		if staged := r.staged[account]; len(staged) > 0 {
			r.staged[account] = slices.DeleteFunc(staged, func(e kvstore.Entry) bool { return e.Key == c.Key })
		}
		r.publish(account, []kvstore.Entry{c.Entry})
	default:
		r.staged[account] = append(r.staged[account], c.Entry)
	}
}

// begun shows the snapshots of a new trail in the place of the earlier ones.
func (r *Records) begun() {
	r.outbox.complete() // first, because the outbox must never be older than the snapshots
	r.mu.Lock()
	accounts := maps.Clone(r.snapshots) // an account that is gone has changed, too
	r.snapshots = r.fresh
	maps.Copy(accounts, r.snapshots)
	r.fresh = nil
	r.mu.Unlock()
	for account := range accounts {
		r.notify(account)
	}
}

func (r *Records) publish(account string, entries []kvstore.Entry) {
	var next *Snapshot
	if r.fresh == nil {
		current := r.Snapshot(account)
		if len(entries) == 1 && current.repeats(entries[0]) {
			return
		}
		next = current.draft()
	} else if b := r.fresh[account]; b != nil {
		next = b
	} else {
		next = (&Snapshot{Account: account}).draft()
	}
	for _, e := range entries {
		r.enter(next, e)
	}
	// The deletion of an account ends with that of its mark.
	last := entries[len(entries)-1]
	deleted := last.Deleted && last.Key == account+"."+markToken && next.size == 0 && len(next.faults) == 0
	apply := func(snapshots map[string]*Snapshot) {
		if deleted {
			delete(snapshots, account)
		} else {
			snapshots[account] = next
		}
	}
	if r.fresh != nil {
		apply(r.fresh)
		return
	}
	r.mu.Lock()
	apply(r.snapshots)
	r.mu.Unlock()
	r.notify(account)
}

// enter puts an entry into a draft.
func (r *Records) enter(b *Snapshot, e kvstore.Entry) {
	_, rest, _ := strings.Cut(e.Key, ".")
	if rest == markToken {
		b.mark, b.markValue = e.Rev, e.Value
		if e.Deleted {
			b.mark = 0 // the marker may expire
		}
		return
	}
	kind, id, _ := strings.Cut(rest, ".")
	if e.Deleted {
		b.remove(kind, id)
		return
	}
	record, err := r.opts.Kinds.Decode(e.Key, e.Value)
	if errors.Is(err, ErrUnknownKind) {
		return
	}
	if err != nil {
		r.opts.Log.Error("cannot read a record", "bucket", r.opts.Bucket.Name(), "key", e.Key, "error", err)
		b.remove(kind, id)
		b.faults[kind+"."+id] = err
		return
	}
	b.set(kind, id, entry{record: record, raw: e.Value, rev: e.WriteRev()})
}

// repeats reports whether an entry is a moved copy of what the snapshot already has. That includes the mark: a write
// that expects its earlier revision still succeeds.
func (s *Snapshot) repeats(e kvstore.Entry) bool {
	if e.MovedFrom == 0 {
		return false
	}
	_, rest, _ := strings.Cut(e.Key, ".")
	kind, id, _ := strings.Cut(rest, ".")
	rev := s.Rev(kind, id)
	if rest == markToken {
		rev = s.mark
	}
	if e.Deleted {
		return rev == 0 && s.faults[rest] == nil
	}
	return e.UnchangedSince(rev)
}
