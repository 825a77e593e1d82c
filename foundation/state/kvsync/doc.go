// Package kvsync provides distributed locks, leases and leader election on a compare-and-swap store. It depends only
// on the standard library. Package natskv implements its [KVStore] on NATS JetStream, and package kvsynctest
// implements it in memory for tests.
//
// # Choosing a primitive
//
//   - A [Lease] is held for as long as its process renews it. Use it for work that another process must take over
//     after a crash.
//   - [RunElection] campaigns for a lease and runs a function while it is held.
//   - A [Claim] is held until it is unlocked, even if its process dies. Use it for a resource that must never change
//     owner just because time has passed.
//   - [LeaseGroup] and [ClaimGroup] provide one lock per name. A process renews a single session for all the members
//     of a LeaseGroup that it holds, so ten thousand cost as many renewals as one.
//   - A [Session] does the same for a fixed set of leases with unrelated keys.
//
// # Using a lease
//
//	lease := kvsync.NewLease(store, "dns.reconcile", "node1/daemon", 20*time.Second)
//	token, err := lease.TryLock(ctx)
//	var held *kvsync.HeldError
//	switch {
//	case errors.As(err, &held):
//		return nil // another process has it; held.Current names the holder
//	case err != nil:
//		return err // the store is unavailable; retry later
//	}
//	defer lease.Unlock(ctx, token)
//	work(lease.Context(ctx)) // cancelled with cause ErrLost if the lease is lost
//
// # Timing
//
// The only parameter is the time to live, T. The holder renews T/6 after sending its last successful write, and
// considers the lease valid for 2T/3 after that send. It checks the deadline against whichever of its clocks has
// advanced most, so Held is false after a long pause or a suspend.
//
// A contender takes over only a record that it has itself seen unchanged for T on its monotonic clock. Clocks of
// different hosts are never compared. Their rates must differ by less than a factor of 1.5.
//
// # Lost responses
//
// A write can succeed, be rejected, or get no response. In the last case the package looks for the write's nonce at
// the store's leader. A write that is applied late is adopted, deleted, or made impossible by a newer write. Only a
// successful compare-and-swap grants a lock; a read never does.
//
// # Reading the code
//
// Compared with etcd's concurrency package, a Lease is a Session and a Mutex in one, and a LeaseGroup is a Session with
// many Mutexes. The main difference is that the store expires nothing, so contenders do. Start with the types in
// lease.go, then follow a term through acquire.go, renew.go and release.go. campaign.go waits for a key, session.go
// implements groups, and storecalls.go resolves lost responses.
//
// # Fencing
//
// No lease can stop a holder that is paused between checking the lease and writing. To be safe, send the generation of
// the [Token] with each write and have the receiver reject older ones. A key's generation grows with every
// acquisition. [CheckFence] and [FenceChecker] implement the check, and package kvstore has a Fence for JetStream.
package kvsync
