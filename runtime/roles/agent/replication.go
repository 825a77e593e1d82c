package agent

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/domains/ceph/cephapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/machine"
	"github.com/mulgadc/spinifex/providers/volume/luks"
	"github.com/mulgadc/spinifex/providers/volume/rbd"
	"github.com/mulgadc/spinifex/providers/volume/storagedaemon"
)

const (
	// rbdProbeInterval is how often a host that lacks Ceph's client is checked again.
	rbdProbeInterval = 30 * time.Second
	rbdProbeTimeout  = 20 * time.Second
	// poolStateTimeout bounds a request for the pool's state, and one for access while an earlier response can serve.
	poolStateTimeout = time.Second
)

// newPool returns the cloud's Ceph pool. Its attachments are among the mapper's disks, so that Halt closes them.
func newPool(host domainapi.Host, mapper *luks.Mapper) *rbd.Pool {
	var last atomic.Pointer[rbd.Access]
	return rbd.New(rbd.Options{
		Dir: mapper.Dir(),
		// Shortly after the loss of a node, which is when volumes are needed, a request may still go to that node.
		Access: func(ctx context.Context) (rbd.Access, error) {
			known := last.Load()
			if known != nil {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, poolStateTimeout)
				defer cancel()
			}
			access, err := cephapi.GetAccess(ctx, host.RPC)
			if err != nil && (known == nil || errors.Is(err, cephapi.ErrDisabled)) {
				return rbd.Access{}, err
			}
			if err == nil {
				known = &rbd.Access{Config: access.Config(), Pool: access.Pool, User: access.User, Key: access.Key}
				last.Store(known)
			}
			return *known, nil
		},
		Full: func(ctx context.Context) bool {
			ctx, cancel := context.WithTimeout(ctx, poolStateTimeout)
			defer cancel()
			state, err := cephapi.ReadState(ctx, host.Bucket(cephapi.Bucket))
			return err == nil && state.Full
		},
	})
}

// rbdSupport knows whether the host can attach replicated volumes. The packages may be installed while the agent runs.
type rbdSupport struct {
	first sync.Once

	mu      sync.Mutex
	fault   error
	checked time.Time
}

// addTo completes an offer. Only the first call waits for the probe, so that heartbeats are not delayed.
func (s *rbdSupport) addTo(offer *machinesapi.Offer) {
	if len(offer.Drivers) == 0 {
		return
	}
	s.first.Do(s.probe)
	s.mu.Lock()
	defer s.mu.Unlock()
	if offer.Check(machinesapi.WorkReplicated).State == machinesapi.CheckOK {
		s.fault = nil // or a repaired node would accept an instance, and then refuse its volume
	}
	if s.fault == nil {
		offer.RBD = storagedaemon.Program
		return
	}
	offer.RBDFault = s.fault.Error()
	if time.Since(s.checked) > rbdProbeInterval {
		s.checked = time.Now()
		go s.probe()
	}
}

func (s *rbdSupport) probe() {
	ctx, cancel := context.WithTimeout(context.Background(), rbdProbeTimeout)
	defer cancel()
	fault := rbd.Check(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = fault
	s.checked = time.Now()
}

// hasStorageDaemons reports whether a disk of the machine may depend on a process, which can fail under the guest.
func (w *worker) hasStorageDaemons(r *machinesapi.Record, seen machine.Status) bool {
	storage := w.agent.opts.Records.Snapshot(machinesapi.StorageScope)
	isReplicated := func(name string) bool {
		v := records.Find[machinesapi.Volume](storage, name)
		return v != nil && v.Replicated
	}
	return r.Spec.Encrypted() ||
		slices.ContainsFunc(r.Spec.Volumes, func(m machinesapi.VolumeMount) bool { return isReplicated(m.Name) }) ||
		slices.ContainsFunc(seen.Volumes, func(v machine.Volume) bool {
			return rbd.IsPlain(v.Path) || luks.IsMapped(v.Path) // it may have been taken from the machine
		})
}
