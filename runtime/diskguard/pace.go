package diskguard

import (
	"context"
	"reflect"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/runtime/node"
)

const (
	// A flood may write as fast as would use up the spare space in paceHorizon, so it slows down as that shrinks.
	paceHorizon = 20 * time.Second
	// Without spare space, it may write as fast as would use up one reserve in slowestHorizon.
	slowestHorizon = time.Hour
	// burstDivisor is the fraction of the reserve that may be written without any wait.
	burstDivisor = 64
	// A call is rejected if it would wait longer than maxWait, or behind maxWaiting others.
	maxWait    = 10 * time.Second
	maxWaiting = 16
	// maxDebt bounds how long calls are slowed after a flood.
	maxDebt = time.Minute
)

// Pacer slows down floods of audit events while space is short. The log's size limit does not protect the disk: other
// data may have taken its space, and NATS frees the last 2 MiB of a trimmed block only every two minutes. Rationing
// does not either, because reads and rejected writes have events too. It is safe for concurrent use.
type Pacer struct {
	disk func() node.Disk

	mu    sync.Mutex
	flows map[flowKey]*flow
}

// flowKey has the operation, so that a flood does not slow its account's other calls.
type flowKey struct{ account, service, operation string }

// flow is a leaky bucket of events' bytes.
type flow struct {
	bytes   float64
	at      time.Time
	waiting int
}

// NewPacer returns a Pacer. disk is as for New.
func NewPacer(disk func() node.Disk) *Pacer {
	return &Pacer{disk: disk, flows: map[flowKey]*flow{}}
}

// paceOf returns a flow's bytes per second and its burst. The spare space ends a little before small objects stop.
func paceOf(disk node.Disk) (rate, burst float64) {
	spare := disk.Free - node.SmallBlobReserve(disk.Size) - disk.Reserve/8
	rate = max(float64(spare)/paceHorizon.Seconds(), float64(disk.Reserve)/slowestHorizon.Seconds())
	return rate, float64(disk.Reserve / burstDivisor)
}

func (f *flow) drain(rate float64) {
	now := time.Now()
	f.bytes = max(0, f.bytes-rate*now.Sub(f.at).Seconds())
	f.at = now
}

// Charge counts an event against its caller.
func (p *Pacer) Charge(e auditlog.Event) {
	disk := p.disk()
	if !isShort(disk) || e.Account == "" {
		return
	}
	key := flowKey{e.Account, e.Service, e.Action}
	if e.CallerAccount != "" {
		key.account = e.CallerAccount
	}
	size := float64(sizeOf(reflect.ValueOf(e)) + writeOverhead)
	rate, burst := paceOf(disk)
	p.mu.Lock()
	defer p.mu.Unlock()
	f := p.flows[key]
	if f == nil {
		f = &flow{}
		p.flows[key] = f
	}
	f.drain(rate)
	f.bytes = min(f.bytes+size, burst+rate*maxDebt.Seconds())
}

// Wait delays an audited call of a flood, and returns false if it must be throttled instead. Deletions and calls that
// remove access never wait.
func (p *Pacer) Wait(ctx context.Context, account string, op *aws.Operation) bool {
	disk := p.disk()
	if !isShort(disk) {
		return true
	}
	if k := kindOf(*op); k == removal || k == restriction {
		return true
	}
	rate, burst := paceOf(disk)
	p.mu.Lock()
	defer p.mu.Unlock()
	f := p.flows[flowKey{account, op.Service, op.Name}]
	if f == nil {
		return true
	}
	f.drain(rate)
	wait := time.Duration((f.bytes - burst) / rate * float64(time.Second))
	if wait <= 0 {
		return true
	}
	if wait > maxWait || f.waiting >= maxWaiting {
		return false
	}
	f.waiting++
	p.mu.Unlock()
	err := retry.Sleep(ctx, wait)
	p.mu.Lock()
	f.waiting--
	return err == nil
}
