package lockadmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/runtime/status/finding"
)

// maxRebuildWait caps the wait that a stored or reported TTL can impose on a rebuild. It is longer than any TTL that
// the configuration allows.
const maxRebuildWait = 10 * time.Minute

// ErrHealthy is returned by Rebuild if the lock bucket is healthy and the rebuild is not forced.
var ErrHealthy = errors.New("the lock bucket needs no rebuild")

// RebuildOptions configure Rebuild.
type RebuildOptions struct {
	// Size is the size of the NATS cluster.
	Size clustersize.Size
	// TTL is the configured lease TTL. Rebuild waits for this long, or for the longest TTL that it finds in use.
	TTL time.Duration
	// Force rebuilds even a healthy bucket.
	Force bool
	// Wait, if not nil, is called with the length of the wait once the old bucket is deleted.
	Wait func(time.Duration)
}

// RebuildResult is the result of a rebuild.
type RebuildResult struct {
	// FirstSequence is higher than every known generation.
	FirstSequence uint64 `json:"first_sequence"`
	// WaitedMS is how long the bucket was absent.
	WaitedMS int64 `json:"waited_ms"`
	// Leases and Claims are the keys of the old bucket. Candidates acquire the leases again; a claim is gone until
	// its owner re-creates it.
	Leases []string `json:"leases"`
	Claims []string `json:"claims"`
}

// Rebuild deletes and re-creates the lock bucket. The new stream starts above the current time in microseconds, the
// old stream, every sequence that a running process has seen, and every fence.
//
// In between it waits for the longest TTL, so that a partitioned holder, which does not know that its key is gone,
// gives up its lease before another process can acquire it. An interrupted rebuild must be run again.
func (a *LockAdmin) Rebuild(ctx context.Context, opts RebuildOptions) (RebuildResult, error) {
	snap, err := a.snapshot(ctx, opts.Size)
	if err != nil {
		return RebuildResult{}, err
	}
	if snap.err != nil {
		return RebuildResult{}, fmt.Errorf("rebuild: %w", snap.err)
	}
	if !opts.Force && !snap.needsRebuild() {
		return RebuildResult{}, ErrHealthy
	}
	result := RebuildResult{Leases: []string{}, Claims: []string{}}
	for _, entry := range snap.bucket.Entries {
		if isSharedSession(entry.Key) {
			continue
		}
		if record, ok := decodeLockRecord(entry.Value); ok && record.TTLMillis == 0 {
			result.Claims = append(result.Claims, entry.Key)
		} else {
			result.Leases = append(result.Leases, entry.Key)
		}
	}
	floor := snap.highestSequence()
	if err := kvstore.CheckRebuild(a.conn.JetStream(), opts.Size, floor); err != nil {
		return result, err
	}
	if _, err := kvstore.DeleteBucketIfExists(ctx, a.conn.JetStream(), a.bucket.Name()); err != nil {
		return result, fmt.Errorf("rebuild: %w", err)
	}
	wait := snap.longestTTL(opts.TTL)
	result.WaitedMS = wait.Milliseconds()
	if opts.Wait != nil {
		opts.Wait(wait)
	}
	result.FirstSequence, err = a.recreateAfter(ctx, wait, opts.Size, floor)
	if err != nil {
		return result, fmt.Errorf("rebuild is incomplete and the old bucket is deleted; run it again: %w", err)
	}
	return result, nil
}

// recreateAfter waits, then creates the lock bucket and returns its first sequence. It surveys the processes again
// first, because a partitioned one may have come back.
func (a *LockAdmin) recreateAfter(
	ctx context.Context, wait time.Duration, size clustersize.Size, floor uint64,
) (uint64, error) {
	select {
	case <-time.After(wait):
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	}
	snap, err := a.snapshot(ctx, size)
	if err != nil {
		return 0, err
	}
	if snap.err != nil {
		return 0, snap.err
	}
	return kvstore.RebuildSync(ctx, a.conn.JetStream(), size, max(floor, snap.highestSequence()))
}

// highestSequence returns the highest sequence found in the stream, a process's report or a fence.
func (s *lockSnapshot) highestSequence() uint64 {
	highest := max(s.bucket.LastSeq, s.highestFence)
	for _, p := range s.processes {
		highest = max(highest, p.SyncSequence)
	}
	return highest
}

func (s *lockSnapshot) needsRebuild() bool {
	if !s.bucket.Exists {
		return true // a rebuild may have been interrupted, with no process left that has seen the old bucket
	}
	return slices.ContainsFunc(s.findings(), func(f finding.Finding) bool { return f.NeedsRebuild })
}

// longestTTL returns the longest of the configured, stored and reported TTLs.
func (s *lockSnapshot) longestTTL(configured time.Duration) time.Duration {
	longest := configured
	for _, entry := range s.bucket.Entries {
		if record, ok := decodeLockRecord(entry.Value); ok {
			longest = max(longest, min(millis(record.TTLMillis), maxRebuildWait))
		}
	}
	for _, p := range s.processes {
		for _, lease := range p.Locks {
			longest = max(longest, min(millis(lease.TTLMS), maxRebuildWait))
		}
	}
	return longest
}

// CheckLost returns kvsync.ErrStoreRegressed if the lock bucket is missing although a process or a fence shows that
// it existed, and kvsync.ErrUnavailable if that cannot be determined.
func (a *LockAdmin) CheckLost(ctx context.Context, size clustersize.Size) error {
	snap, err := a.snapshot(ctx, size)
	if err == nil {
		err = snap.err
	}
	if err != nil {
		return fmt.Errorf("%w: %w", kvsync.ErrUnavailable, err)
	}
	if snap.bucket.Exists {
		return nil
	}
	if f := snap.missingBucketFinding(); f.NeedsRebuild {
		return fmt.Errorf("%w: %s: see %s", kvsync.ErrStoreRegressed, f.What, f.Remedy)
	}
	return nil
}
