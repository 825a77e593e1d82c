package daemon

import (
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/dns"
	"github.com/mulgadc/spinifex/domains/eventbridge"
	"github.com/mulgadc/spinifex/domains/network"
	"github.com/mulgadc/spinifex/domains/rds"
	"github.com/mulgadc/spinifex/domains/s3"
	"github.com/mulgadc/spinifex/domains/sqs"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/rafttimers"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

const (
	// shortTTL lets a holder outlast a stall of 3.3 s, which is more than a short election causes. Its validity also
	// stays above the 4 s at which the published alert on lease margins fires.
	shortTTL = 6600 * time.Millisecond
	// maxShortElection is the longest election timeout with which shortTTL is used.
	maxShortElection = 2 * time.Second
	minFailoverTTL   = 10 * time.Second
)

// leaseTTLs decides the time to live of each lease.
type leaseTTLs struct {
	configured time.Duration
	short      bool // shortTTL may be used
	ovn        bool // the leader of the networks writes to OVN, where the store cannot fence it
}

// newLeaseTTLs returns the times for a process with the given Raft timers. They are short only if the process runs a
// NATS server of a cluster.
func newLeaseTTLs(cfg *config.Config, timers rafttimers.Timers) leaseTTLs {
	return leaseTTLs{
		configured: cfg.Locks.TTL,
		short:      !cfg.IsSet("locks.ttl") && timers.Max <= maxShortElection,
		ovn:        cfg.Network.Driver == config.NetworkOVN,
	}
}

// of returns the time to live of a key, or of a group's prefix.
func (t leaseTTLs) of(key string) time.Duration {
	switch key {
	case rds.LeaseKey, dns.ReconcileLeaseKey:
		// A database's failover waits for both: one promotes the standby, and the other moves the name.
		return max(t.configured/2, min(t.configured, minFailoverTTL))
	case sqs.LeasePrefix, eventbridge.LeaseKey, s3.LeaseKey:
		// Messages and events wait for these. The store fences their writes, except the handover of an event for
		// delivery, which may be repeated anyway.
		if t.short {
			return shortTTL
		}
	case network.ReconcileLeaseKey:
		if t.short && !t.ovn {
			return shortTTL
		}
	}
	return t.configured
}

// movable returns the daemon's leases that may be handed over to balance the nodes, in the order of preference.
func (l *daemonLocks) movable() []*kvsync.Lease {
	// A handover would cancel a running backup or scrub, or restart the wait for a lost node's machines. The other
	// roles may have processes of their own.
	never := []*kvsync.Lease{l.backup, l.objectsScrub, l.machinesMonitor, l.quota, l.vpcd}
	// Users can notice a handover of these as a delay.
	last := []*kvsync.Lease{l.lambdaMappings, l.eventBridge, l.s3, l.dns, l.lambdaConcurrency, l.rds}
	first := slices.DeleteFunc(slices.Clone(l.leases), func(lease *kvsync.Lease) bool {
		return slices.Contains(never, lease) || slices.Contains(last, lease)
	})
	return slices.Concat(first, sqs.LogLeases(l.sqs), last)
}
