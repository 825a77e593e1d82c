package logs

import (
	"context"
	"errors"
	"time"

	"github.com/mulgadc/spinifex/domains/admission/quotaapi"
	"github.com/mulgadc/spinifex/domains/admission/storageapi"
	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/domains/logs/store"
)

const (
	bytesDimension = "logs.event-bytes"
	// A daemon remembers droppedBatches for droppedMemory, so that a repeated one is counted once.
	droppedBatches = 4096
	droppedMemory  = 5 * time.Minute
)

// batchKey identifies a batch that has an ID.
type batchKey struct{ account, group, stream, id string }

// bytesQuota does not use LimitExceededException, which the SDKs retry as throttling.
func bytesQuota() quotaapi.Kind {
	return storageapi.Kind(bytesDimension, "Bytes of log events, compressed", logsapi.QuotaCode,
		"Delete log groups or streams, shorten their retention")
}

// storeEvents writes a batch if the account has room for it uncompressed.
func (s *Service) storeEvents(ctx context.Context, w *store.Write) error {
	if len(w.Events) == 0 { // a task creates its stream this way, and must start at the quota too
		return s.store.Write(ctx, w)
	}
	var size int64
	for _, e := range w.Events {
		size += int64(len(e.Message) + logsapi.EventOverhead)
	}
	room, err := s.quota.Begin(ctx, w.Account, size)
	if err != nil {
		return err
	}
	defer room.End()
	return s.store.Write(ctx, w)
}

// observeDropped reports the metrics of a service's events that the quota has rejected. The application never sees that
// error, and its alarms would take the silence for health.
func (s *Service) observeDropped(ctx context.Context, part logsapi.Batch) error {
	g, err := s.store.Group(ctx, part.Account, part.Group)
	switch {
	case errors.Is(err, store.ErrNoGroup) && part.CreateGroup:
		g = &store.Group{} // embedded metrics need no filter
	case err != nil:
		return err
	}
	if part.ID != "" {
		key := batchKey{part.Account, part.Group, part.Stream, part.ID}
		if _, repeated := s.dropped.Get(key, time.Now()); repeated {
			return nil
		}
		s.dropped.Put(key, struct{}{}, time.Now().Add(droppedMemory))
	}
	w := &store.Write{Account: part.Account, Group: part.Group, Stream: part.Stream, Stored: part.Events, StoredIn: g}
	s.observe(ctx, w)
	for _, filter := range g.Subscriptions {
		for _, events := range s.matchingEvents(ctx, w, filter, matchTimeout) {
			f := forwarding{account: w.Account, group: w.Group, filter: filter}
			s.countForwarding(f, "DeliveryErrors", "Count", len(events))
		}
	}
	return nil
}

func (s *Service) inventory(ctx context.Context) ([]quotaapi.Stored, error) {
	return s.storedBy(ctx, "")
}

// storedBy returns the sizes of an account's groups, or for "" of all groups.
func (s *Service) storedBy(ctx context.Context, account string) ([]quotaapi.Stored, error) {
	groups, err := s.store.MeasureGroups(ctx, s.sizes, account)
	var stored []quotaapi.Stored
	for _, g := range groups {
		stored = append(stored, quotaapi.Stored{
			Account:   g.Account,
			Resource:  "log group " + g.Name,
			Category:  quotaapi.Logs,
			Dimension: bytesDimension,
			Bytes:     g.Bytes,
		})
	}
	return stored, err
}
