package network

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

const (
	driftDebounce = 100 * time.Millisecond
	driftResync   = 5 * time.Minute
	// A pass that could not do all is repeated after firstRevisit, then three times as long each time, up to the
	// resync.
	firstRevisit = 5 * time.Second
)

// RunReconcile keeps what is one for all hosts, on the node that holds vpcd.reconcile, and blocks until ctx ends. The
// pass at start places and tells, and removes nothing.
func (s *Service) RunReconcile(ctx context.Context) error {
	l := &ladder{}
	return controller.Run(ctx, controller.Options{
		Lease: s.deps.Lease, Log: s.deps.Log, Observe: s.deps.Observe, Woken: s.leaderWoken, AtStart: true,
		Debounce: driftDebounce, Resync: driftResync,
	}, func(ctx context.Context, t *controller.Term) (controller.Pass, error) {
		w, err := s.writers(ctx, t)
		if err != nil {
			return nil, err
		}
		return func(ctx context.Context) (time.Duration, error) {
			complete, err := s.reconcile(ctx, w, !t.AtStart)
			revisit := l.next(complete && err == nil)
			if t.AtStart || errors.Is(err, kvsync.ErrLost) {
				return 0, err
			}
			if err != nil {
				s.deps.Log.Warn("network reconciliation is incomplete", "error", err)
			}
			// Nobody wakes the loop when a host falls silent.
			return min(cmp.Or(revisit, deadAfter), s.view.untilNextDeath(time.Now())), nil
		}, nil
	})
}

// ladder says when a pass is repeated: never after a complete one, which the resync follows.
type ladder struct{ wait time.Duration }

func (l *ladder) next(complete bool) time.Duration {
	switch {
	case complete:
		l.wait = 0
	case l.wait == 0:
		l.wait = firstRevisit
	default:
		l.wait = min(3*l.wait, driftResync)
	}
	return l.wait
}

// writers are the fences of one leadership.
type writers struct {
	ec2, network *kvstore.Fence
	tok          kvsync.Token
}

func (s *Service) writers(ctx context.Context, t *controller.Term) (writers, error) {
	ec2, err := t.Fence(ctx, s.deps.EC2)
	if err != nil {
		return writers{}, err
	}
	network, err := t.Fence(ctx, s.deps.Network)
	return writers{ec2, network, t.Token}, err
}

// reconcile is one pass. It reports whether all that is wanted is placed.
func (s *Service) reconcile(ctx context.Context, w writers, prune bool) (complete bool, err error) {
	now, err := s.view.Read(ctx)
	if err != nil {
		return false, err
	}
	o := now.observe(time.Now(), s.lostHosts())
	steps := plan(o, prune && now.Complete, time.Now().UTC())
	write := func(places bool) error {
		for _, st := range steps {
			if places != (st.gateway != "") {
				continue
			}
			if err := st.write(ctx, w); err != nil {
				return fmt.Errorf("%s: %w", st, err)
			}
			s.deps.Log.Info("networks reconciled", "step", st.String())
		}
		return nil
	}
	if err := write(true); err != nil {
		return false, err
	}
	if err := s.shared(ctx, w, now, prune); err != nil {
		return false, err
	}
	if err := write(false); err != nil { // what is said to be there is there
		return false, err
	}
	return now.Complete && !slices.ContainsFunc(steps, func(st step) bool {
		return st.status != nil && st.status.State == ec2api.StatePending
	}), nil
}

// shared makes what a driver has of the networks for all hosts at once, where it has such a thing.
func (s *Service) shared(ctx context.Context, w writers, now *Snapshot, prune bool) error {
	driver, ok := s.deps.Driver.(netdriver.ClusterDriver)
	if !ok {
		return nil
	}
	look := time.Since(s.sharedLooked) >= lookEvery
	actions, err := driver.PlanCluster(ctx, now.VPCs,
		netdriver.PlanOptions{Observe: look, Prune: prune && now.Complete})
	if err != nil {
		return fmt.Errorf("plan the networks of all hosts: %w", err)
	}
	if len(actions) > 0 {
		if err := driver.ApplyCluster(ctx, w.tok, actions); err != nil {
			s.sharedLooked = time.Time{}
			return fmt.Errorf("apply %d changes to the networks of all hosts: %w", len(actions), err)
		}
		s.deps.Log.Info("networks of all hosts changed", "actions", len(actions), "first", actions[0].String(),
			"looked", look)
	}
	if look {
		s.sharedLooked = time.Now()
	}
	return nil
}

// observe picks what the plan needs of a snapshot. It omits the hosts that are lost or silent for too long.
func (s *Snapshot) observe(now time.Time, lost lostHosts) observed {
	o := observed{placed: s.places().gateways, statuses: map[string]status{}}
	for _, e := range s.entries {
		if h, ok := e.record.(networkapi.Host); ok && now.Sub(e.since) < deadAfter && lost[h.Node] != e.rev {
			o.hosts = append(o.hosts, h)
		}
	}
	for _, b := range s.accounts {
		public := map[string]bool{}
		for e := range records.Each[ec2api.ElasticIP](b) {
			public[e.Interface] = true
		}
		for n := range records.Each[ec2api.NATGateway](b) {
			if n.Deleted.IsZero() {
				o.gateways = append(o.gateways, gateway{b.Account, n.ID, !n.Public || public[n.Interface]})
			}
		}
		if b.Account == ec2api.SystemAccount {
			o.network = records.Find[ec2api.Status](b, ec2api.NetworkStatus)
			continue
		}
		for id, record := range b.All(ec2api.KindStatus) {
			o.statuses[id] = status{b.Account, *record.(*ec2api.Status)}
		}
	}
	return o
}

// write makes a step's write under its fence.
func (s step) write(ctx context.Context, w writers) error {
	if s.gateway != "" {
		key := networkapi.Key(networkapi.KindGateway, s.gateway)
		if s.node == "" {
			return w.network.Delete(ctx, key)
		}
		value, err := kvstore.NewStore[networkapi.Gateway](nil,
			networkapi.Version).Encode(&networkapi.Gateway{Node: s.node})
		if err != nil {
			return err
		}
		_, err = w.network.Put(ctx, key, value)
		return err
	}
	key := records.Key(s.account, ec2api.KindStatus, s.id)
	if s.status == nil {
		return w.ec2.Delete(ctx, key)
	}
	value, err := ec2api.Kinds().Encode(ec2api.KindStatus, nil, s.status)
	if err != nil {
		return err
	}
	_, err = w.ec2.Put(ctx, key, value)
	return err
}
