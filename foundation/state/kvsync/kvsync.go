package kvsync

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// KVStore is the compare-and-swap store that holds the locks.
//
// A key's revision must only increase, even across a delete. Load must be linearizable with the writes, so a lagging
// replica must not serve it. Errors must match this package's sentinel errors with errors.Is.
type KVStore interface {
	// Load returns the value and revision of key, or ErrNotFound when the key is absent or deleted.
	Load(ctx context.Context, key string) (value []byte, rev uint64, err error)
	// CompareAndSwap writes value if the key's revision is still rev, and returns the new revision. A rev of 0 requires
	// the key to be absent or deleted. It returns ErrRevisionMismatch if the store rejected the write,
	// ErrUnknownOutcome if the write may have been applied, and ErrUnavailable if the store was unreachable and the
	// write was certainly not applied.
	CompareAndSwap(ctx context.Context, key string, value []byte, rev uint64) (newRev uint64, err error)
	// CompareAndDelete deletes key if its revision is still rev. It returns the same errors as CompareAndSwap.
	CompareAndDelete(ctx context.Context, key string, rev uint64) error
}

// Watcher is an optional interface for stores that can push changes. Without it, leases fall back to polling and change
// hands more slowly.
type Watcher interface {
	// Watch sends the current entry of a key, or of every key under a prefix that ends in a dot, and then every change.
	// The empty prefix matches all keys. It closes the channel when ctx ends or the watch fails.
	Watch(ctx context.Context, keyOrPrefix string) (<-chan Update, error)
}

// Update is one change of a watched key.
type Update struct {
	Key     string
	Value   []byte
	Rev     uint64
	Deleted bool
}

// Recorder is an optional interface for stores that collect metrics or traces. It receives an [Event] for everything
// that happens to a lease or claim on the store. Record must not block.
type Recorder interface{ Record(Event) }

// Bounded is an optional interface for stores whose calls return soon after their context ends, whatever the server
// does. Calls to other stores run in goroutines that can be abandoned, at a small cost.
type Bounded interface{ Bounded() }

// Identity is an optional interface for stores that can identify processes. Without it, each process gets a random
// incarnation and no incarnation is ever proven dead.
type Identity interface {
	// Incarnation identifies the current run of this process. It is never empty.
	Incarnation() string
	// ProvenDead reports whether the process with that incarnation has certainly exited, for example because this
	// process now holds the lock on its data directory.
	ProvenDead(incarnation string) bool
}

// Token identifies one acquisition of a key.
type Token struct {
	// Holder is the stable name of the owner. Spinifex uses "<node>/<role>".
	Holder string
	// Generation is the fencing token: the store revision of the acquiring write. A later acquisition always has a
	// greater generation. Zero identifies no acquisition.
	Generation uint64
}

// String formats the token for logs and errors.
func (t Token) String() string { return fmt.Sprintf("%s@%d", t.Holder, t.Generation) }

var (
	// ErrNotFound means that a key is absent or deleted.
	ErrNotFound = errors.New("kvsync: key not found")
	// ErrRevisionMismatch means that the store rejected a compare-and-swap.
	ErrRevisionMismatch = errors.New("kvsync: revision mismatch")
	// ErrUnavailable means that the store could not be reached. Nothing is known to have changed.
	ErrUnavailable = errors.New("kvsync: store unavailable")
	// ErrUnknownOutcome means that a write may have been applied or may be applied later. It also matches
	// ErrUnavailable.
	ErrUnknownOutcome error = unknownOutcome{}
	// ErrLost means that ownership has ended. It is the cancellation cause of a lease's context.
	ErrLost = errors.New("kvsync: ownership lost")
	// ErrStoreRegressed means that the store's revisions or identity went backwards. No lock is granted on it.
	ErrStoreRegressed = errors.New("kvsync: store regressed")
)

type unknownOutcome struct{}

func (unknownOutcome) Error() string        { return "kvsync: outcome of the write unknown" }
func (unknownOutcome) Is(target error) bool { return target == ErrUnavailable }

// HeldError is returned when someone else holds the key. Current is the zero Token if TakeOver found the key absent,
// and has generation 0 if the record could not be read.
type HeldError struct {
	Key     string
	Current Token
}

// Error names the key and its holder.
func (e *HeldError) Error() string {
	if e.Current == (Token{}) {
		return fmt.Sprintf("kvsync: %s is not held", e.Key)
	}
	return fmt.Sprintf("kvsync: %s is held by %s", e.Key, e.Current)
}

// EventKind is the type of an [Event].
type EventKind string

// The kinds of Event.
const (
	EventAcquired EventKind = "acquired"  // Reason: created, adopted, expired, confirmed
	EventRenewed  EventKind = "renewed"   // Latency and Margin are set
	EventUnknown  EventKind = "unknown"   // the outcome of a write was not immediately known
	EventLost     EventKind = "lost"      // Reason: expired, replaced, broken, deleted, regressed, session
	EventReleased EventKind = "released"  // Reason: unlocked, transferred, overrun
	EventTookOver EventKind = "took_over" // Reason: expired, dead, claim
)

// Event describes something that happened to a key, as seen by this process.
type Event struct {
	Kind    EventKind
	Key     string
	Token   Token
	Reason  string
	Latency time.Duration // duration of the write
	Margin  time.Duration // validity remaining when a renewal succeeded
}
