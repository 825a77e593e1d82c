package lockadmin

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

const (
	// TransferSubject is where the holder of a lease is asked to hand it over.
	TransferSubject = "spinifex.locks.transfer"
	// transferSlack is the time allowed for a transfer beyond the time that the holder has to stop its work.
	transferSlack = 10 * time.Second
	// confirmPollInterval is the pause between checks for the new holder's confirmation.
	confirmPollInterval = 20 * time.Millisecond
)

// transferRequest asks for a lease to be handed over. Only the process that holds this generation responds.
type transferRequest struct {
	Key        string `json:"key"`
	Generation uint64 `json:"generation"`
	To         string `json:"to"`
}

// ServeTransfers hands over leases on request until ctx ends.
func ServeTransfers(ctx context.Context, conn *messaging.Conn, leases []*kvsync.Lease, log *slog.Logger) error {
	isOwner := func(r transferRequest) bool { return findHeldLease(leases, r.Key, r.Generation) != nil }
	handOver := func(ctx context.Context, r transferRequest) (rpc.None, error) {
		log.Info("handing over lease", "lease", r.Key, "generation", r.Generation, "to", r.To)
		lease := findHeldLease(leases, r.Key, r.Generation)
		if lease == nil {
			return rpc.None{}, fmt.Errorf("%s is no longer held at generation %d", r.Key, r.Generation)
		}
		err := lease.HandOver(ctx, r.To)
		if err != nil {
			log.Warn("cannot hand over lease", "lease", r.Key, "generation", r.Generation, "to", r.To, "error", err)
		}
		return rpc.None{}, err
	}
	return rpc.ServeOwner(ctx, conn, TransferSubject, isOwner, handOver)
}

// findHeldLease returns the lease for a key, or nil unless this process holds it at the given generation.
func findHeldLease(leases []*kvsync.Lease, key string, generation uint64) *kvsync.Lease {
	for _, lease := range leases {
		if token, held := lease.Token(); held && lease.Key() == key && token.Generation == generation {
			return lease
		}
	}
	return nil
}

// Transfer moves a lease to the same role on another node, which must be a candidate for it. The holder stops its
// work and hands the lease over, and the new holder confirms. Transfer returns the updated lock.
func (a *LockAdmin) Transfer(ctx context.Context, key, toNode string) (Lock, error) {
	lock, err := a.Show(ctx, key)
	if err != nil {
		return Lock{}, err
	}
	_, role, _ := strings.Cut(lock.Holder, "/")
	to := toNode + "/" + role
	switch {
	case !lock.Answered:
		return lock, fmt.Errorf("transfer %s: its holder %s does not respond: see spinifex locks break",
			key, lock.Holder)
	case to == lock.Holder:
		return lock, fmt.Errorf("transfer %s: %s already holds it", key, to)
	case len(lock.Contenders) == 0:
		return lock, fmt.Errorf("transfer %s: %s is not a candidate, and neither is any other running node", key, to)
	case !slices.Contains(lock.Contenders, to):
		return lock, fmt.Errorf("transfer %s: %s is not a candidate; the candidates are: %s",
			key, to, strings.Join(lock.Contenders, ", "))
	}
	timeout := transferTimeout(millis(lock.TTLMS))
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("timed out after %v", timeout))
	defer cancel()
	request := transferRequest{Key: key, Generation: lock.Generation, To: to}
	if _, err := rpc.CallOwner[rpc.None](ctx, a.conn, TransferSubject, lock.Holder, request, timeout); err != nil {
		return lock, fmt.Errorf("transfer %s: %w", key, err)
	}
	return waitForConfirmation(ctx, a.bucket, lock, to)
}

// transferTimeout bounds a transfer. The holder has a third of the TTL to stop its work.
func transferTimeout(ttl time.Duration) time.Duration { return ttl/3 + transferSlack }

// waitForConfirmation waits until the new holder has written the record itself.
func waitForConfirmation(ctx context.Context, bucket *kvstore.Bucket, before Lock, to string) (Lock, error) {
	for {
		entry, err := bucket.Get(ctx, before.Key)
		if err == nil {
			lock := newLock(entry, nil, time.Now())
			if lock.Holder == to && lock.Reason == "" && lock.Generation > before.Generation {
				return lock, nil
			}
		}
		select {
		case <-ctx.Done():
			return before, fmt.Errorf("transfer %s: handed over to %s, which has not confirmed: %w",
				before.Key, to, context.Cause(ctx))
		case <-time.After(confirmPollInterval):
		}
	}
}
