package kvsync_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/kvsynctest"
)

// A lease works as a mutex between processes. Each acquisition gets a higher generation.
func ExampleLease() {
	ctx := context.Background()
	server := kvsynctest.NewServer() // in production: natskv.Open on a JetStream bucket
	mine := kvsync.NewLease(server.Client("process-1"), "reports", "node1/daemon", 20*time.Second)
	theirs := kvsync.NewLease(server.Client("process-2"), "reports", "node2/daemon", 20*time.Second)

	tok, err := mine.TryLock(ctx)
	fmt.Println(mine.Held(), err)
	_, err = theirs.TryLock(ctx)
	if held, ok := errors.AsType[*kvsync.HeldError](err); ok {
		fmt.Println("held by", held.Current.Holder)
	}
	mine.Unlock(ctx, tok)
	tok2, err := theirs.TryLock(ctx)
	fmt.Println(tok2.Generation > tok.Generation, err)
	theirs.Unlock(ctx, tok2)
	// Output:
	// true <nil>
	// held by node1/daemon
	// true <nil>
}

// RunElection runs the worker while this process leads, and releases the lease only after the worker returns.
func ExampleRunElection() {
	ctx, stop := context.WithCancel(context.Background())
	lease := kvsync.NewLease(kvsynctest.NewServer().Client("p"), "scheduler", "node1/daemon", 20*time.Second)
	kvsync.RunElection(ctx, lease, func(ctx context.Context) error {
		fmt.Println("leading")
		stop() // simulate a shutdown signal
		<-ctx.Done()
		fmt.Println("work stopped")
		return nil
	}, func() {})
	fmt.Println("released:", !lease.Held())
	// Output:
	// leading
	// work stopped
	// released: true
}

// A LeaseGroup provides one lock for each resource.
func ExampleLeaseGroup() {
	ctx := context.Background()
	group := kvsync.NewLeaseGroup(kvsynctest.NewServer().Client("p"), "eks.cluster.", "node1/daemon", 20*time.Second)
	err := group.Get("000000000001/blue").Do(ctx, func(ctx context.Context, tok kvsync.Token) error {
		fmt.Println("reconciling blue for", tok.Holder)
		return nil
	})
	group.Forget("000000000001/blue")
	fmt.Println(err)
	// Output:
	// reconciling blue for node1/daemon
	// <nil>
}

// A FenceChecker rejects the write of a former holder that was paused between checking its lease and writing.
func ExampleFenceChecker() {
	ctx := context.Background()
	server := kvsynctest.NewServer()
	first := kvsync.NewLease(server.Client("process-1"), "switch", "node1/daemon", 20*time.Second)
	second := kvsync.NewLease(server.Client("process-2"), "switch", "node2/daemon", 20*time.Second)
	var device kvsync.FenceChecker // lives in the one process that writes to the device
	port := "closed"
	set := func(tok kvsync.Token, to string) error {
		return device.Write("port-1", tok, func() error { port = to; return nil })
	}

	paused, _ := first.TryLock(ctx)
	first.Unlock(ctx, paused) // or it expires during the pause
	tok, _ := second.TryLock(ctx)
	fmt.Println(set(tok, "open"))
	fmt.Println(errors.Is(set(paused, "closed"), kvsync.ErrLost), port)
	second.Unlock(ctx, tok)
	// Output:
	// <nil>
	// true open
}

// A Claim never expires. Another holder gets it only by naming the acquisition that it replaces.
func ExampleClaim() {
	ctx := context.Background()
	server := kvsynctest.NewServer()
	first := kvsync.NewClaim(server.Client("process-1"), "disk.7", "node1")
	second := kvsync.NewClaim(server.Client("process-2"), "disk.7", "node2")

	old, _ := first.TryLock(ctx)
	_, err := second.TryLock(ctx)
	if held, ok := errors.AsType[*kvsync.HeldError](err); ok {
		// Take over only after making sure that node1 can no longer use the disk.
		tok, err := second.TakeOver(ctx, held.Current)
		fmt.Println(tok.Holder, err)
	}
	fmt.Println(errors.Is(first.Unlock(ctx, old), kvsync.ErrLost))
	// Output:
	// node2 <nil>
	// true
}
