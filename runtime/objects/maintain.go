package objects

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/lifecycle/supervise"
	"github.com/mulgadc/spinifex/runtime/cluster"
)

// resync covers a change that a broken watch has missed.
const resync = time.Minute

// task is a goroutine that is replaced when its input changes.
type task[T comparable] struct {
	input T
	stop  func()
}

// set makes run the task's work, unless the input is unchanged. The zero input only stops it.
func (t *task[T]) set(ctx context.Context, input T, run func(context.Context, T)) {
	if input == t.input {
		return
	}
	if t.stop != nil {
		t.stop()
	}
	var none T
	if t.input, t.stop = input, nil; input == none {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	t.stop = func() { cancel(); <-done }
	go func() { defer close(done); run(ctx, input) }()
}

// Maintain follows the records until ctx ends: it runs SeaweedFS while the layout has it, restores missing copies
// and adds master keys. What runs keeps running while JetStream is away.
func (n *Node) Maintain(ctx context.Context) error {
	var rotations sync.WaitGroup
	defer rotations.Wait()
	rotations.Go(func() { n.followRotations(ctx) })
	var weed task[string]
	var refill task[*view]
	defer weed.set(ctx, "", nil)
	defer refill.set(ctx, nil, nil)
	pass := func() error {
		unregistered := n.Register(ctx)
		v, err := n.view(ctx, 0)
		if err != nil {
			return err
		}
		masters := ""
		if v.layout.has(SeaweedFS) {
			masters = v.seaweed.MasterList()
		}
		weed.set(ctx, masters, n.runSeaweedFS)
		refill.set(ctx, v, n.keepCopies)
		return unregistered
	}
	for {
		err := n.onChanges(ctx, pass)
		n.log.Debug("cannot watch the records of the object store", "error", err)
		if err := retry.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}

// onChanges calls pass now and after each change, until it fails or a watch ends.
func (n *Node) onChanges(ctx context.Context, pass func() error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	layouts, err := n.layouts.Bucket().Watch(ctx, layoutKey)
	if err != nil {
		return err
	}
	holders, err := n.holders.Bucket().Watch(ctx, cluster.ObjectsPrefix)
	if err != nil {
		return err
	}
	for open := true; open; {
		if err := pass(); err != nil {
			return err
		}
		select {
		case _, open = <-layouts:
		case _, open = <-holders:
		case <-time.After(resync):
		}
	}
	return errors.New("the watch has ended")
}

func (n *Node) runSeaweedFS(ctx context.Context, masters string) {
	n.log.Info("starting SeaweedFS", "addr", n.weed.Addr, "masters", masters)
	_ = supervise.Run(ctx, supervise.Options{Name: "seaweedfs", Log: n.log}, // returns the cause of ctx
		func(ctx context.Context) error { return n.weed.Run(ctx, masters) })
}
