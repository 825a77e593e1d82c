package echo

import (
	"context"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// hear hears every echo, on one node.
func (s *Service) hear(ctx context.Context) error {
	o := controller.Options{Lease: s.lease, Log: s.host.Log, Observe: s.host.Observe,
		Debounce: 10 * time.Millisecond}
	return controller.Run(ctx, o, func(ctx context.Context, t *controller.Term) (controller.Pass, error) {
		fence, err := t.Fence(ctx, s.host.Bucket(Bucket))
		if err != nil {
			return nil, err
		}
		t.WatchBucket(ctx, s.host.Bucket(Bucket), "")
		return func(ctx context.Context) (time.Duration, error) { return 0, s.hearAll(ctx, fence) }, nil
	})
}

func (s *Service) hearAll(ctx context.Context, fence *kvstore.Fence) error {
	all, err := s.records.ReadAll(ctx)
	if err != nil {
		return err
	}
	for _, account := range all {
		for e := range records.Each[echo](account) {
			if account.Get(kindHeard, e.ID) != nil {
				continue
			}
			value, err := kinds().Encode(kindHeard, nil, &heard{Text: e.Text + "…"})
			if err != nil {
				return err
			}
			if _, err := fence.Put(ctx, records.Key(e.Account, kindHeard, e.ID), value); err != nil {
				return err
			}
		}
	}
	return nil
}
