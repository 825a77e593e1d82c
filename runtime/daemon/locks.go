package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/admission/quota"
	"github.com/mulgadc/spinifex/domains/all"
	"github.com/mulgadc/spinifex/domains/eks"
	"github.com/mulgadc/spinifex/domains/network"
	"github.com/mulgadc/spinifex/foundation/lifecycle/election"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/markers"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/objects"
	"github.com/mulgadc/spinifex/runtime/operator"
)

// daemonLocks are all leases of a process, those of the roles that it runs. A key that two of them had would panic
// when they are made.
type daemonLocks struct {
	leases []*kvsync.Lease
	// clusters has those of Kubernetes clusters. Only a daemon has it.
	clusters *kvsync.LeaseGroup
}

// newDaemonLocks builds the leases of the roles that a process runs, once. holders are "<node>/<role>".
func newDaemonLocks(store kvsync.KVStore, nodeName string, roles []node.Role, ttl time.Duration) *daemonLocks {
	locks := &daemonLocks{}
	for _, of := range []struct {
		role node.Role
		keys []string
	}{
		{node.RoleDaemon, all.Leases()}, {node.RoleAWSGW, []string{quota.ReconcileLeaseKey}}, {node.RoleVPCD, []string{network.ReconcileLeaseKey}},
		{node.RoleDaemon, []string{objects.ScrubLease, markers.LeaseKey}},
	} {
		for _, key := range of.keys {
			if slices.Contains(roles, of.role) {
				locks.leases = append(locks.leases, election.NewLeaderLease(store, key, holderName(nodeName, of.role), election.WithTTL(ttl)))
			}
		}
	}
	if slices.Contains(roles, node.RoleDaemon) {
		locks.clusters = kvsync.NewLeaseGroup(store, eks.LeasePrefix, holderName(nodeName, node.RoleDaemon), ttl)
	}
	return locks
}

func holderName(nodeName string, role node.Role) string { return nodeName + "/" + string(role) }

func (l *daemonLocks) index(key string) int {
	return slices.IndexFunc(l.leases, func(lease *kvsync.Lease) bool { return lease.Key() == key })
}

// has reports whether the loop of that name works under leases.
func (l *daemonLocks) has(loop string) bool { return l.index(loop) >= 0 || loop == eks.ClustersLoop }

// lease returns the lease of a key. It panics for one that the domain has not named in domainapi.Domain.Leases.
func (l *daemonLocks) lease(key string) *kvsync.Lease {
	i := l.index(key)
	if i < 0 {
		panic("daemon: no lease has the key " + key + ": name it in Domain.Leases")
	}
	return l.leases[i]
}

// release gives up what is still held. It must be called only when the work under the leases has
// stopped; normally each loop has released its own by then.
func (l *daemonLocks) release(ctx context.Context, log *slog.Logger) {
	for _, lease := range l.leases {
		if tok, held := lease.Token(); held {
			log.Warn("lease was still held after its work had stopped", "lease", lease.Key(), "generation", tok.Generation)
			lease.Unlock(ctx, tok)
		}
	}
}

// checkLost keeps a daemon that starts from making the bucket of the locks anew under processes that remember it: a holder
// that is cut off may still believe, and generations may repeat. Who remembers is asked before it is looked whether the
// bucket is there, since daemons of a new cloud start together. A role with rights of its own may not look, and waits for a
// daemon.
func (p *process) checkLost(ctx context.Context) error {
	exists, err := kvstore.Exists(ctx, p.conn.JetStream(), kvstore.SyncBucket)
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", kvsync.ErrUnavailable, err)
	case exists:
		return nil
	case !p.runs(node.RoleDaemon) && (p.cfg.NATS.URL == "" || p.cfg.NATS.Certificate != ""):
		return fmt.Errorf("%w: no daemon has made %s", kvsync.ErrUnavailable, kvstore.SyncBucket)
	case !p.runs(node.RoleDaemon):
		return nil // opening the bucket looks at the fences
	}
	return operator.NewLockBook(p.conn).CheckLost(ctx, p.size)
}
