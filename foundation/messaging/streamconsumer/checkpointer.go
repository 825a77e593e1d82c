package streamconsumer

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

const (
	// saveInterval limits the writes of a busy consumer. A crash repeats the work of this long.
	saveInterval = time.Second
	// stopTimeout limits each write of a consumer that is stopping.
	stopTimeout = 3 * time.Second
	// handoverPoll is how often a successor checks whether its predecessor has finished.
	handoverPoll = 250 * time.Millisecond
	// maxHandover is longer than any batch. It limits the wait for a predecessor whose clock was ahead.
	maxHandover = 20 * time.Minute
)

// ErrClaimLost means that another consumer has claimed the checkpoint, or that it was deleted.
var ErrClaimLost = errors.New("the checkpoint belongs to another consumer")

type storedCheckpoint struct {
	// Owner identifies the only Checkpointer that may write.
	Owner string `json:"owner"`
	// FinishBy is set while the owner has stopped, but still waits for its target.
	FinishBy time.Time `json:"finish_by,omitzero"`

	After       uint64    `json:"after"`
	Lanes       []uint64  `json:"lanes,omitzero"`
	WindowStart time.Time `json:"window_start,omitzero"`
	WindowEnd   time.Time `json:"window_end,omitzero"`
	SealedState string    `json:"sealed_state,omitzero"`
}

// Checkpointer stores one consumer's checkpoint. Only the current leader can acquire it. It may then write
// until the next one is acquired, so that a batch that outlives its leader's term is still recorded.
type Checkpointer struct {
	store      *kvstore.Store[storedCheckpoint]
	sealer     *seal.Sealer
	key, owner string

	latest  atomic.Pointer[Checkpoint]
	changed chan struct{}

	// mu orders the writes.
	mu       sync.Mutex
	released bool
}

// NewCheckpointer returns a Checkpointer that is not acquired yet. It does no I/O.
func NewCheckpointer(bucket *kvstore.Bucket, sealer *seal.Sealer, key string) *Checkpointer {
	return &Checkpointer{
		store:   kvstore.NewStore[storedCheckpoint](bucket, 1),
		sealer:  sealer,
		key:     key,
		owner:   rand.Text(),
		changed: make(chan struct{}, 1),
	}
}

// Acquire waits for a predecessor that is finishing, and returns its checkpoint. The first consumer begins after start.
func (c *Checkpointer) Acquire(ctx context.Context, fence *kvstore.Fence, start uint64) (Checkpoint, error) {
	stored, revision, err := c.store.Get(ctx, c.key)
	started := time.Now()
	for err == nil && time.Now().Before(stored.FinishBy) && time.Since(started) < maxHandover {
		if err := retry.Sleep(ctx, handoverPoll); err != nil {
			return Checkpoint{}, err
		}
		stored, revision, err = c.store.Get(ctx, c.key)
	}
	if errors.Is(err, kvstore.ErrNotFound) {
		stored = &storedCheckpoint{After: start}
	} else if err != nil {
		return Checkpoint{}, fmt.Errorf("read checkpoint %s: %w", c.key, err)
	}
	checkpoint := Checkpoint{After: stored.After, Lanes: stored.Lanes}
	if stored.SealedState != "" {
		state, err := c.sealer.Open(stored.SealedState, c.sealContext())
		if err != nil {
			return Checkpoint{}, fmt.Errorf("decrypt checkpoint %s: %w", c.key, err)
		}
		checkpoint.Window = &Window{Start: stored.WindowStart, End: stored.WindowEnd, State: state}
	}
	stored.Owner = c.owner
	stored.FinishBy = time.Time{}
	value, err := c.store.Encode(stored)
	if err != nil {
		return Checkpoint{}, err
	}
	if _, err := fence.Update(ctx, c.key, value, revision); err != nil {
		return Checkpoint{}, fmt.Errorf("claim checkpoint %s: %w", c.key, err)
	}
	c.latest.Store(&checkpoint)
	return checkpoint, nil
}

func (c *Checkpointer) sealContext() string { return c.store.Bucket().Name() + "/" + c.key }

// Set is for Consumer.Progress.
func (c *Checkpointer) Set(checkpoint Checkpoint) {
	c.latest.Store(&checkpoint)
	c.markChanged()
}

func (c *Checkpointer) markChanged() {
	select {
	case c.changed <- struct{}{}:
	default:
	}
}

// Run stores new checkpoints until ctx ends or the claim is lost. It passes other failures to report, and retries.
func (c *Checkpointer) Run(ctx context.Context, report func(error)) error {
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-c.changed:
		}
		err := c.save(ctx, time.Time{}, false)
		if errors.Is(err, ErrClaimLost) {
			return err
		}
		if err != nil && ctx.Err() == nil {
			report(err)
			c.markChanged()
		}
		_ = retry.Sleep(ctx, saveInterval)
	}
}

// Extend makes a successor wait for Release, but not beyond deadline. Call it after Run; ctx may have ended.
func (c *Checkpointer) Extend(ctx context.Context, deadline time.Time) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	return c.save(ctx, deadline, false)
}

// Release stores the last checkpoint, and lets a successor begin. ctx may have ended.
func (c *Checkpointer) Release(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	return c.save(ctx, time.Time{}, true)
}

func (c *Checkpointer) save(ctx context.Context, finishBy time.Time, release bool) (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.released {
		return nil
	}
	c.released = release
	latest := c.latest.Load()
	next := storedCheckpoint{Owner: c.owner, FinishBy: finishBy, After: latest.After, Lanes: latest.Lanes}
	if w := latest.Window; w != nil {
		next.WindowStart = w.Start
		next.WindowEnd = w.End
		if next.SealedState, err = c.sealer.Seal(w.State, c.sealContext()); err != nil {
			return fmt.Errorf("encrypt checkpoint %s: %w", c.key, err)
		}
	}
	_, _, err = c.store.Update(ctx, c.key, func(stored *storedCheckpoint) error {
		if stored.Owner != c.owner {
			return ErrClaimLost
		}
		*stored = next
		return nil
	})
	if errors.Is(err, kvstore.ErrNotFound) {
		return ErrClaimLost
	}
	if err != nil {
		return fmt.Errorf("store checkpoint %s: %w", c.key, err)
	}
	return nil
}
