package diskguard

import (
	"context"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/runtime/node"
)

// deliveryDivisor limits an account's recent deliveries to this fraction of the reserve when the disk is almost full.
// Their rejections do not count, so a flood of them continues at the rate at which this allowance is forgotten.
const deliveryDivisor = 16

func isAlmostFull(disk node.Disk) bool { return disk.Free < node.BlobReserve(disk.Size) }

// chargeDelivery counts a delivery if it is within the account's allowance for them. The caller holds g.mu.
func (g *Guard) chargeDelivery(account string, bytes int64, disk node.Disk, now time.Time) bool {
	allowance := disk.Headroom() / allowanceDivisor
	if isAlmostFull(disk) {
		allowance = min(allowance, disk.Reserve/deliveryDivisor)
	}
	total := g.deliveries.get(account, now) + bytes
	if total >= allowance {
		return false
	}
	g.deliveries.set(account, total, now)
	return true
}

// HasRoomForObject reports whether a service may deliver an object to an account's bucket, and charges for it. The
// account's own writes do not count here, so that it cannot stop its trails and access logs with a flood.
func (g *Guard) HasRoomForObject(account string, size int64) bool {
	if size > node.SmallObject {
		return true // the object store keeps it out of the rationed space
	}
	return g.admitDelivery(account, size+fileOverhead)
}

func (g *Guard) admitDelivery(account string, bytes int64) bool {
	disk := g.disk()
	if !isShort(disk) {
		return true
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.chargeDelivery(account, bytes, disk, time.Now())
}

// WrapDeliveries is Wrap for calls between services. It rations only objects and logs: queues ration themselves, and
// other calls repair resources or finish accepted work.
func (g *Guard) WrapDeliveries(operations []aws.Operation) []aws.Operation {
	guarded := slices.Clone(operations)
	for i, op := range operations {
		if op.Name != "PutObject" && op.Name != "PutLogEvents" {
			continue
		}
		guarded[i].Handler = func(ctx context.Context, call *aws.Call, in any) (any, error) {
			if refine(data, in) != bulk && !g.admitDelivery(call.Account, costOf(in)) {
				return nil, noSpace(op.Name)
			}
			return op.Handler(ctx, call, in)
		}
	}
	return guarded
}
