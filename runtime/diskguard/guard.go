package diskguard

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/runtime/node"
)

const (
	// allowanceDivisor limits an account's recent demand to this fraction of the disk's headroom.
	allowanceDivisor = 3
	// restrictionDivisor limits its recent changes of access, beyond that, to this fraction of the reserve.
	restrictionDivisor = 16
	// writeOverhead estimates the bytes that any write stores besides its content.
	writeOverhead = 512
	// maxMeasurementAge is how old a measurement of the disk can be, and nearby how many bytes can arrive meanwhile.
	maxMeasurementAge = 3 * time.Second
	nearby            = 1 << 30
	// rejectionMemory is how long Rationed lists an account. Alarms ask at least once a minute.
	rejectionMemory = 2 * time.Minute
)

// Guard rations the last free space of a disk. It is safe for concurrent use.
type Guard struct {
	disk     func() node.Disk
	makeRoom func()

	mu                   sync.Mutex // protects the rest
	writes, restrictions ledger
	// deliveries has what services have stored for each account.
	deliveries ledger
	// unmeasured is how many bytes were accepted since the measurement last changed.
	unmeasured int64
	measured   node.Disk
	measuredAt time.Time
	// lost is how much of the rationed space has recently been used up, by anybody.
	lost demand
	// rejected is when each account's data was last rejected while others could still write.
	rejected map[string]time.Time
	// polled has the accounts that the daemons named in the last PollRationed.
	polled []string
}

// New returns a Guard. disk returns the latest measurement, or the zero Disk to accept everything. makeRoom is called
// before each removal.
func New(disk func() node.Disk, makeRoom func()) *Guard {
	return &Guard{
		disk: disk, makeRoom: makeRoom, writes: ledger{}, restrictions: ledger{}, rejected: map[string]time.Time{},
		deliveries: ledger{},
	}
}

// Exhausted reports whether even small writes are rejected.
func (g *Guard) Exhausted() bool {
	disk := g.disk()
	return disk.Size > 0 && disk.Headroom() == 0
}

// HasRoom reports whether an account may store messages or logs of some bytes, and charges it for them.
func (g *Guard) HasRoom(account string, bytes int) bool {
	disk := g.disk()
	return isRoomy(disk) || g.admit(disk, account, data, int64(bytes)+writeOverhead)
}

// HasRoomForDelivery is HasRoom for what a service retries by itself. A rejection does not count, because the account
// could not end its own block.
func (g *Guard) HasRoomForDelivery(account string, bytes int) bool {
	disk := g.disk()
	return isRoomy(disk) || g.admit(disk, account, retried, int64(bytes)+writeOverhead)
}

// Rationed returns the accounts whose data has just been rejected for exceeding their allowance, on any node.
func (g *Guard) Rationed() []string {
	accounts := g.rationedHere()
	g.mu.Lock()
	defer g.mu.Unlock()
	accounts = append(accounts, g.polled...)
	slices.Sort(accounts)
	return slices.Compact(accounts)
}

func (g *Guard) rationedHere() []string {
	disk := g.disk()
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.rejected, func(_ string, at time.Time) bool {
		return disk.Free >= node.BulkReserve(disk.Size) || time.Since(at) > rejectionMemory
	})
	return slices.Collect(maps.Keys(g.rejected))
}

func isRoomy(disk node.Disk) bool {
	return disk.Size == 0 || disk.Free > node.BulkReserve(disk.Size)+nearby
}

// isShort reports whether bulk data has stopped.
func isShort(disk node.Disk) bool { return disk.Size > 0 && disk.Free < node.BulkReserve(disk.Size) }

func rationedSpace(disk node.Disk) int64 { return min(disk.Free, node.BulkReserve(disk.Size)) }

func (g *Guard) admit(disk node.Disk, account string, k kind, bytes int64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	if disk != g.measured || now.Sub(g.measuredAt) > maxMeasurementAge {
		lost := g.lost.remaining(now) + rationedSpace(g.measured) - rationedSpace(disk)
		g.lost = demand{bytes: float64(max(lost, 0)), at: now}
		g.measured = disk
		g.measuredAt = now
		g.unmeasured = 0
	}
	expected := disk
	expected.Free -= g.unmeasured
	if k == bulk {
		bytes = writeOverhead // the object store keeps the content out of the rationed space
	}
	accepted := expected.Free >= node.BulkReserve(disk.Size) || g.charge(account, k, bytes, expected, now)
	switch {
	case !k.isData() && !disk.Full():
		accepted = true
	case k == bulk, k == record && bytes > node.SmallObject:
		accepted = false
	case k == restriction && !accepted:
		// A policy can also grow, so a loop of these calls must not use up the reserve.
		recent := g.restrictions.get(account, now)
		accepted = recent < disk.Reserve/restrictionDivisor
		if accepted {
			g.restrictions.set(account, recent+bytes, now)
		}
	}
	if accepted && k != queued {
		g.unmeasured += bytes
	}
	if !accepted && k.isData() && disk.Headroom() > 0 {
		g.rejected[account] = now
	}
	return accepted
}

// charge reports whether a write is within the account's allowance. Rejected writes count too. Otherwise a flood would
// continue at the rate at which it is forgotten, and take all of the headroom in the end.
func (g *Guard) charge(account string, k kind, bytes int64, disk node.Disk, now time.Time) bool {
	allowance := disk.Headroom() / allowanceDivisor
	recent := g.writes.get(account, now)
	if recent+bytes < allowance && !disk.Full() {
		// Consumed messages and overwritten objects take no space. The lower bound allows for a late measurement.
		recent = min(recent, max(g.lost.remaining(now)+g.unmeasured, allowance/2))
	}
	fits := recent+bytes < allowance
	if fits && k == retried && isAlmostFull(disk) {
		fits = g.chargeDelivery(account, bytes, disk, now)
	}
	if fits && k == queued || !fits && k == retried {
		return fits
	}
	g.writes.set(account, max(recent, min(recent+bytes, maxOverdraft*allowance)), now)
	return fits
}

// Wrap returns the operations with the Guard in front of the mutating ones. Clients do not retry its error, so users
// see it immediately.
func (g *Guard) Wrap(operations []aws.Operation) []aws.Operation {
	guarded := slices.Clone(operations)
	for i, op := range operations {
		if !op.Mutating {
			continue
		}
		usual := kindOf(op)
		guarded[i].Handler = func(ctx context.Context, call *aws.Call, in any) (any, error) {
			if !g.accepts(call, refine(usual, in), in) {
				return nil, noSpace(op.Name)
			}
			return op.Handler(ctx, call, in)
		}
	}
	return guarded
}

func noSpace(operation string) error {
	return aws.Errorf("InsufficientCapacity", "The disk of the cloud is full, and has no space left for this "+
		"account's %s. Reads and deletions work. Delete data, or ask the cloud's operator for space.", operation)
}

func (g *Guard) accepts(call *aws.Call, k kind, in any) bool {
	if k == unguarded {
		return true
	}
	if disk := g.disk(); k != removal && !isRoomy(disk) && !g.admit(disk, call.Account, k, costOf(in)) {
		return false
	}
	if k == removal || k == restriction {
		g.makeRoom()
	}
	return true
}
