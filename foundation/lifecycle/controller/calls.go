package controller

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// ErrRetired is the cause to cancel Run's context with when the lease's resource is gone, and the lease with it. The
// leader then deletes its stamps from other services' buckets.
var ErrRetired = errors.New("controller: the lease is no longer needed")

// calleeTimeout bounds one attempt to stamp other services' buckets, or to delete the stamps.
const calleeTimeout = 3 * time.Second

// fenceCalls returns a context that fences every write with the term's token, if the loop has a home bucket.
func (t *Term) fenceCalls(ctx context.Context, home *kvstore.Bucket) (context.Context, error) {
	if home == nil {
		return ctx, nil
	}
	leader, err := home.Lead(ctx, t.key, t.Token)
	if err != nil {
		return nil, fmt.Errorf("fence %s: %w", home.Name(), err)
	}
	t.home = home
	t.leader = leader
	err = t.fenceCallees(ctx)
	if errors.Is(err, kvstore.ErrFenced) {
		return nil, err
	}
	if err != nil {
		// One damaged bucket must not stop all of this service's work. A write to that bucket stamps it in any case.
		t.Log.Warn("cannot fence the bucket of a called service; retrying in the background", "error", err)
		t.Go(ctx, t.retryFenceCallees)
	}
	return kvstore.WithLeader(ctx, leader), nil
}

func (t *Term) fenceCallees(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, calleeTimeout)
	defer cancel()
	return t.leader.FenceCallees(ctx)
}

func (t *Term) retryFenceCallees(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(rewatch):
		}
		if err := t.fenceCallees(ctx); err == nil || errors.Is(err, kvstore.ErrFenced) {
			t.wake() // a late write may have landed since the last pass
			return
		}
	}
}

// retire deletes the term's stamps from other services' buckets if run, the context of Run, ended with ErrRetired.
func (t *Term) retire(run context.Context) {
	if t.leader == nil || !errors.Is(context.Cause(run), ErrRetired) {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(run), calleeTimeout)
	defer cancel()
	if err := t.leader.Retire(ctx); err != nil {
		t.Log.Info("cannot delete the fences of a retired lease", "error", err)
	}
}
