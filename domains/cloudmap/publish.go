package cloudmap

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/route53/route53api"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// republishEvery bounds how long a zone stays wrong after a write that no fence stops, such as the late write of a
// leader that runs an earlier release.
const republishEvery = time.Minute

// publisher is one term of the leader.
type publisher struct {
	*Service
	fence *kvstore.Fence
	// published has the records that each zone was given after since.
	published map[string][]route53api.Record
	since     time.Time
}

// affectsZones is a records.Filter. A new service has no DNS records until an instance or a task is registered.
func affectsZones(_ *records.Snapshot, before, after any) bool {
	_, isService := after.(*registry)
	return before != nil || !isService
}

func (s *Service) publish(ctx context.Context) error {
	host := s.deps.Host
	o := controller.Options{
		Lease: s.deps.Lease, Home: host.Bucket(Bucket), Log: host.Log, Observe: host.Observe,
		Woken: s.woken, Debounce: 100 * time.Millisecond,
	}
	return controller.Run(ctx, o, func(ctx context.Context, term *controller.Term) (controller.Pass, error) {
		fence, err := term.Fence(ctx, host.Bucket(Bucket))
		if err != nil {
			return nil, err
		}
		term.Watch(ctx, "tasks", s.deps.Services.Watch)
		return (&publisher{Service: s, fence: fence}).pass, nil
	})
}

func (p *publisher) pass(ctx context.Context) (revisit time.Duration, err error) {
	if time.Since(p.since) >= republishEvery {
		p.published, p.since = map[string][]route53api.Record{}, time.Now()
	}
	accounts, err := p.records.ReadAll(ctx)
	for _, now := range accounts {
		if now.Len(kindNamespace) > 0 {
			revisit, err = republishEvery, errors.Join(err, p.publishAccount(ctx, now.Account))
		}
		err = errors.Join(err, p.prune(ctx, now))
	}
	return revisit, err
}

func (p *publisher) publishAccount(ctx context.Context, account string) error {
	now, instances, err := p.readInstances(ctx, account)
	if err != nil {
		return err
	}
	pending := map[string][]*operation{}
	for o := range records.Each[operation](now) {
		if o.Ended.IsZero() {
			pending[o.Namespace] = append(pending[o.Namespace], o)
		}
	}
	var errs []error
	for n := range records.Each[namespace](now) {
		zone, err := p.keepZone(ctx, n, zoneRecords(now, n, instances))
		refused, ok := errors.AsType[*aws.Error](err)
		if ok && refused.Status < http.StatusInternalServerError && refused.Code != "PriorRequestNotComplete" && !n.Deleting {
			// No retry cures it, and a failed pass would slow down all other namespaces.
			p.deps.Host.Log.Warn("Route 53 rejected the namespace's hosted zone", "namespace", n.ID, "error", err)
			err = nil
		}
		if err == nil && len(pending[n.ID]) > 0 {
			err = p.write(ctx, account, func(tx *records.Tx) { complete(tx, n, zone, pending[n.ID], refused) })
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("namespace %s: %w", n.ID, err))
		}
	}
	return errors.Join(errs...)
}

// keepZone creates, fills or deletes the zone of a namespace, and returns its id.
func (p *publisher) keepZone(ctx context.Context, n *namespace, want []route53api.Record) (string, error) {
	switch have, known := p.published[n.Zone]; {
	case n.httpOnly():
		return "", nil
	case n.Deleting:
		return "", p.deleteZone(ctx, n)
	case n.Zone == "":
		return p.createZone(ctx, n)
	case known && reflect.DeepEqual(have, want):
		return n.Zone, nil
	}
	delete(p.published, n.Zone)
	err := p.setRecords(ctx, n, want)
	if err == nil {
		p.published[n.Zone] = want
	}
	return n.Zone, err
}

// complete ends operations, and with the last of them the creation or deletion of their namespace.
func complete(tx *records.Tx, seen *namespace, zone string, pending []*operation, refused *aws.Error) {
	n := records.Edit[namespace](tx, seen.Account, seen.ID)
	for _, begun := range pending {
		if n == nil || tx.Room() < 2 {
			return
		}
		o := *begun
		if o.Ended = time.Now().UTC(); refused != nil {
			o.ErrorCode, o.Message = "INVALID_CHANGE_BATCH", refused.Code+": "+refused.Message
			if seen.awaitsZone() {
				o.ErrorCode = "CANNOT_CREATE_HOSTED_ZONE"
			}
		}
		tx.Put(&o)
	}
	switch {
	case seen.Deleting, seen.awaitsZone() && refused != nil:
		tx.Delete(n)
	case seen.awaitsZone():
		n.Zone = zone
		tx.Put(n)
	}
}

// prune forgets the oldest operations that have ended.
func (p *publisher) prune(ctx context.Context, now *records.Snapshot) error {
	newest := func(a, b *operation) int { return b.Created.Compare(a.Created) }
	var old []*operation
	for i, o := range slices.SortedFunc(records.Each[operation](now), newest) {
		if !o.Ended.IsZero() && (i >= maxOperations || time.Since(o.Ended) > keepOperations) {
			old = append(old, o)
		}
	}
	if len(old) == 0 {
		return nil
	}
	return p.write(ctx, now.Account, func(tx *records.Tx) {
		for _, o := range old[:min(len(old), tx.Room())] {
			tx.Delete(o)
		}
	})
}

func (p *publisher) write(ctx context.Context, account string, do func(*records.Tx)) error {
	_, err := records.Change(ctx, p.records, func(tx *records.Tx) (any, error) {
		tx.Guard(p.fence)
		do(tx)
		return nil, nil
	}, account)
	return err
}
