package eventbridge

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/eventbridge/targets"
	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
	"github.com/mulgadc/spinifex/foundation/events"
	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/foundation/state/streamlog"
)

const (
	// routeBatch is the most events between two writes of the position.
	routeBatch = 64
	// routeDeliveries is the number of deliveries at which the router queues them before it matches more events.
	routeDeliveries = 1000
	// clockSkew allows for the difference between the clocks of a rule's node and of the stream's leader.
	clockSkew = time.Minute

	minRoutePause = time.Second
	maxRoutePause = 15 * time.Second
)

// runRouter fires scheduled rules and routes the services' events while this node holds the lease.
func (s *Service) runRouter(ctx context.Context) error {
	options := controller.Options{
		Lease:    s.lease,
		Home:     s.host.Bucket(Bucket),
		Log:      s.host.Log,
		Observe:  s.host.Observe,
		Debounce: 10 * time.Millisecond,
	}
	return controller.Run(ctx, options, func(term context.Context, t *controller.Term) (controller.Pass, error) {
		t.Watch(term, "rules", s.records.WatchIf(concernsRouter))
		var stop context.CancelFunc // of the running follower
		return func(ctx context.Context) (time.Duration, error) {
			accounts, err := s.records.ReadAll(ctx)
			if err != nil {
				return 0, err
			}
			// The stream is read only while some rule listens, so that an unused service costs nothing.
			switch needed := anyListens(accounts); {
			case needed && stop == nil:
				stop = s.startFollower(term, t)
			case !needed && stop != nil:
				stop()
				stop = nil
			}
			return s.fireSchedules(ctx, accounts, time.Now())
		}, nil
	})
}

func concernsRouter(_ *records.Snapshot, before, after any) bool {
	isActive := func(record any) bool {
		r, isRule := record.(*rule)
		return isRule && r.Bus == defaultBus && r.active()
	}
	return isActive(before) || isActive(after)
}

func anyListens(accounts []*records.Snapshot) bool {
	for _, account := range accounts {
		if records.Count[rule](account, byRole.Is(roleListens)) > 0 {
			return true
		}
	}
	return false
}

// startFollower runs follow in the background, again after each failure. stop returns once it has ended.
func (s *Service) startFollower(term context.Context, t *controller.Term) (stop func()) {
	ctx, cancel := context.WithCancel(term)
	done := make(chan struct{})
	t.Go(ctx, func(ctx context.Context) {
		defer close(done)
		defer s.routeFailure.Store(nil)
		for pause := minRoutePause; ; pause = min(2*pause, maxRoutePause) {
			err := s.follow(ctx)
			if ctx.Err() != nil {
				return
			}
			if s.routeFailure.Swap(&err) == nil {
				pause = minRoutePause
			}
			t.Log.Warn("cannot route service events; retrying", "error", err)
			select {
			case <-time.After(pause):
			case <-ctx.Done():
			}
		}
	})
	return func() {
		cancel()
		<-done
	}
}

type storedEvent = streamlog.Message[events.Envelope]

// follow routes the stream's events from the stored position, until an error or the end of ctx.
func (s *Service) follow(ctx context.Context) error {
	query, err := s.resumeQuery(ctx)
	if err != nil {
		return err
	}
	query.Follow = true
	ctx, cancel := context.WithCancel(ctx)
	incoming := make(chan storedEvent, routeBatch)
	readErr := errors.New("the stream of events has ended")
	go func() {
		defer close(incoming)
		for message, err := range s.host.Events.Read(ctx, query) {
			switch {
			case err == nil:
				incoming <- message
			case message.Sequence == 0:
				readErr = err
			default:
				s.host.Log.Error("skipping an event that cannot be decoded", "error", err)
			}
		}
	}()
	defer func() {
		cancel()
		for range incoming { // waits for the reader
		}
	}()
	// After a failure to route, the same events come again immediately. Silence means that none is stuck.
	quiet := time.AfterFunc(maxRoutePause, func() { s.routeFailure.Store(nil) })
	defer quiet.Stop()
	for first := range incoming {
		quiet.Stop()
		batch := []storedEvent{first}
		for len(batch) < routeBatch && len(incoming) > 0 {
			batch = append(batch, <-incoming)
		}
		if err := s.route(ctx, batch); err != nil {
			return err
		}
		s.routeFailure.Store(nil)
	}
	return readErr
}

// resumeQuery selects the events that may still need routing.
func (s *Service) resumeQuery(ctx context.Context) (streamlog.Query, error) {
	accounts, err := s.records.ReadAll(ctx)
	if err != nil {
		return streamlog.Query{}, err
	}
	earliest := time.Now()
	for _, account := range accounts {
		for r := range records.Where[rule](account, byRole.Is(roleListens)) {
			if r.ActiveSince.Before(earliest) {
				earliest = r.ActiveSince
			}
		}
	}
	last := records.Find[position](s.records.Snapshot(routerAccount), positionID)
	if last == nil || last.Time.Before(earliest.Add(-clockSkew)) {
		return streamlog.Query{Since: earliest.Add(-clockSkew)}, nil
	}
	// A sequence means nothing in a stream that was re-created, or restored to an earlier state than the position.
	for message, err := range s.host.Events.Read(ctx, streamlog.Query{After: last.Sequence - 1}) {
		if err != nil && message.Sequence == 0 {
			return streamlog.Query{}, err
		}
		if message.Sequence > last.Sequence || message.Value.ID == last.EventID {
			return streamlog.Query{After: last.Sequence}, nil
		}
		break
	}
	return streamlog.Query{Since: last.Time}, nil
}

// route queues the deliveries of events, and then stores the position. A crash between the two repeats deliveries.
func (s *Service) route(ctx context.Context, messages []storedEvent) error {
	if _, err := s.records.Read(ctx, routerAccount); err != nil { // brings every account's snapshot up to date
		return err
	}
	var batch routed
	for i, message := range messages {
		event := message.Value
		arrived := arrival{id: event.ID, payload: string(targets.Marshal(event)), time: event.Time, stored: true}
		if err := s.match(&batch, s.records.Snapshot(message.Account), byRole.Is(roleListens), arrived); err != nil {
			return err
		}
		if len(batch.deliveries) < routeDeliveries && i < len(messages)-1 {
			continue
		}
		if err := s.enqueueOrDrop(ctx, &batch); err != nil {
			return err
		}
		batch = routed{}
	}
	last := messages[len(messages)-1]
	return s.change(ctx, routerAccount, func(tx *records.Tx) error {
		tx.Put(&position{Sequence: last.Sequence, EventID: last.Value.ID, Time: last.Value.Time})
		return nil
	})
}

// enqueueOrDrop drops the deliveries of accounts that have too many waiting, because all accounts share the position.
func (s *Service) enqueueOrDrop(ctx context.Context, batch *routed) error {
	err := s.enqueue(ctx, batch)
	full, isFull := errors.AsType[*sqsapi.FullError](err)
	if !isFull {
		return err
	}
	for i := range batch.deliveries {
		if d := &batch.deliveries[i]; slices.Contains(full.Accounts, d.Account) {
			s.dispatcher.Drop(d, "The account has too many waiting deliveries.")
		}
	}
	return nil
}
