package eks

import (
	"context"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/foundation/lifecycle/reconciler"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// dispatchPause gathers a burst of changes.
const dispatchPause = 50 * time.Millisecond

// duty is what one daemon does for a resource: it reconciles a cluster, or tears down a cluster, node group or profile.
type duty struct {
	lease, account, cluster string
	// kind and id are those of the resource.
	kind, id string
	teardown bool
}

// dutiesOf returns an account's duties, each with a number that changes when a call has changed its cluster.
func dutiesOf(now *records.Snapshot) map[duty]int64 {
	duties, stamps := map[duty]int64{}, map[string]int64{}
	for _, kind := range []string{kindNodegroup, kindProfile, kindAddon, kindPodIdentity} {
		for _, r := range now.All(kind) {
			e := r.(record).base()
			stamps[e.Cluster] += e.Modified.UnixMilli()
		}
	}
	for c := range records.Each[cluster](now) {
		lease, stamp := c.Account+"/"+c.Name, stamps[c.ID]+int64(c.Serial)
		switch {
		case c.Status == deleting:
			duties[duty{lease + "/teardown", c.Account, c.ID, kindCluster, c.ID, true}] = stamp
		case c.Status == creating || c.serving():
			duties[duty{lease, c.Account, c.ID, kindCluster, c.ID, false}] = stamp
			for _, r := range (view{now, c}).pools() {
				if e := r.base(); e.Status == deleting {
					duties[duty{lease + "/" + r.Kind() + "/" + e.Name + "/teardown", c.Account, c.ID, r.Kind(), e.ID, true}] = stamp
				}
			}
		}
	}
	return duties
}

// pools are what has nodes: the cluster's node groups and Fargate profiles.
func (v view) pools() []record {
	return append(mapped(within[nodegroup](v.Snapshot, v.cluster.ID), func(g *nodegroup) record { return g }),
		mapped(within[fargateProfile](v.Snapshot, v.cluster.ID), func(f *fargateProfile) record { return f })...)
}

// campaign is this daemon's bid for the lease of a duty.
type campaign struct {
	duty
	stamp      int64
	wake, stop func()
}

// dispatch keeps a campaign for each duty. It follows the records, and has no timer while they stand still.
func (s *Service) dispatch(ctx context.Context) error {
	campaigns, ended := map[string]*campaign{}, make(chan *campaign)
	for {
		s.assign(ctx, campaigns, ended)
		select {
		case <-s.changed:
			<-time.After(dispatchPause)
		case c := <-ended:
			delete(campaigns, c.lease)
		case <-ctx.Done():
			for range campaigns {
				<-ended
			}
			return context.Cause(ctx)
		}
	}
}

// assign starts a campaign only after the last one for that lease has ended and forgotten it. So a cluster that is
// created again under its name has fresh leases, which the clean-up of the old one cannot release.
func (s *Service) assign(ctx context.Context, campaigns map[string]*campaign, ended chan<- *campaign) {
	wanted, unreadable := map[duty]bool{}, map[string]bool{}
	for _, account := range s.records.Snapshots() {
		unreadable[account.Account] = account.Fault() != nil
		for d, stamp := range dutiesOf(account) {
			wanted[d] = true
			if c := campaigns[d.lease]; c == nil && ctx.Err() == nil {
				campaigns[d.lease] = s.startCampaign(ctx, d, ended)
			} else if c != nil && c.stamp != stamp {
				c.stamp = stamp
				c.wake()
			}
		}
	}
	for _, c := range campaigns {
		if !wanted[c.duty] && !unreadable[c.account] {
			c.stop()
		}
	}
}

func (s *Service) startCampaign(ctx context.Context, d duty, ended chan<- *campaign) *campaign {
	ctx, cancel := context.WithCancelCause(ctx)
	wake, woken := reconciler.NewWake()
	c := &campaign{duty: d, wake: wake, stop: func() { cancel(controller.ErrRetired) }}
	o := controller.Options{
		Lease: s.Leases.Get(d.lease), Home: s.Bucket(Bucket), Log: s.Log,
		Woken: woken, Debounce: dispatchPause, PassTimeout: passTimeout,
		Observe: func(_ string, err error, took time.Duration) { s.Observe(ClustersLoop, err, took) },
	}
	go func() {
		_ = controller.Run(ctx, o, func(ctx context.Context, t *controller.Term) (controller.Pass, error) {
			fence, err := t.Fence(ctx, s.Bucket(Bucket))
			l := &leader{Service: s, duty: d, term: t, fence: fence}
			if d.teardown || err != nil {
				return (&teardown{leader: l, began: time.Now()}).pass, err
			}
			return l.beginReconciling(ctx)
		}) // until ctx ends
		s.Leases.Forget(d.lease)
		ended <- c
	}()
	return c
}
