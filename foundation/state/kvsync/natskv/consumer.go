package natskv

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nuid"

	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// CreateWatchConsumer creates the consumer of a watch, from a [WatchConfig].
//
// In a cluster it is a "direct" consumer, as JetStream uses for mirrors. An ordinary one is placed on a random replica,
// which may be dead, and nothing announces its loss. A direct one is on the stream's leader, so an election announces
// it. Only the leader responds, so the caller must know that the stream exists.
func CreateWatchConsumer(
	ctx context.Context, js jetstream.JetStream, stream string, cfg jetstream.ConsumerConfig,
) (*jetstream.ConsumerInfo, error) {
	type config struct {
		jetstream.ConsumerConfig
		Direct bool `json:"direct,omitempty"`
	}
	cfg.Name = nuid.Next()
	direct := js.Conn().ConnectedClusterName() != ""
	body, err := json.Marshal(map[string]any{"stream_name": stream, "config": config{cfg, direct}, "action": "create"})
	if err != nil {
		return nil, err
	}
	subject := apiPrefix(js) + "CONSUMER.CREATE." + stream + "." + cfg.Name
	if cfg.FilterSubject != "" {
		subject += "." + cfg.FilterSubject
	}
	msg, err := js.Conn().RequestWithContext(ctx, subject, body)
	if err != nil {
		return nil, err
	}
	var response struct {
		Error *jetstream.APIError `json:"error"`
		jetstream.ConsumerInfo
	}
	if err := json.Unmarshal(msg.Data, &response); err != nil {
		return nil, fmt.Errorf("create a consumer of %s: %w", stream, err)
	}
	if response.Error != nil {
		return nil, response.Error
	}
	return &response.ConsumerInfo, nil
}

// moveRetry is the pause before a watch tries again to move to the leader.
const moveRetry = time.Second

// subscribe creates a consumer on the current leader. Its messages wait until adopt, which runs under w.mu, has made it
// the watch's. The result is closed by the next election.
func (w *watch) subscribe(
	ctx context.Context, cfg jetstream.ConsumerConfig, adopt func(*jetstream.ConsumerInfo) error,
) (<-chan struct{}, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for {
		if w.s.conn.ConnectedClusterName() != "" {
			// This waits for a leader, and fails if the stream is missing.
			if err := w.s.Verify(ctx); err != nil {
				return nil, err
			}
		}
		term := w.s.elections.term()
		err := w.s.elections.Request(ctx, func(ctx context.Context) error { return w.createConsumer(ctx, cfg, adopt) })
		if !errors.Is(err, ErrLeaderChanged) {
			return term, err
		}
	}
}

// createConsumer subscribes first, so that nothing is pushed to nobody. The server deletes a consumer once its
// subscription has ended.
func (w *watch) createConsumer(
	ctx context.Context, cfg jetstream.ConsumerConfig, adopt func(*jetstream.ConsumerInfo) error,
) error {
	decided := make(chan struct{})
	defer close(decided)
	cfg.DeliverSubject = w.s.conn.NewInbox() + deliveries
	unused, err := w.s.conn.Subscribe(cfg.DeliverSubject, func(msg *nats.Msg) {
		<-decided
		w.take(msg)
	})
	if err != nil {
		return err
	}
	defer func() { _ = unused.Unsubscribe() }() // fails for nil, or when the connection is closed
	if cfg.FlowControl {
		if err := unused.SetPendingLimits(-1, -1); err != nil {
			return err
		}
	}
	info, err := CreateWatchConsumer(ctx, w.s.js, StreamName(w.s.bucket), cfg)
	if err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := adopt(info); err != nil {
		return err
	}
	w.sub, unused = unused, w.sub
	return nil
}

// followLeader moves the watch to each new leader of the stream until ctx ends. The old consumer keeps serving until
// the new one exists, so elections on an overloaded cluster do not break the watch.
func (w *watch) followLeader(ctx context.Context) {
	for term := w.firstTerm; ; {
		select {
		case <-ctx.Done():
			return
		case <-term:
		}
		next, err := w.move(ctx)
		if err == nil {
			term = next
			continue
		}
		if errors.Is(err, errReplaced) || errors.Is(err, kvsync.ErrStoreRegressed) {
			w.breaks(err)
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(moveRetry):
		}
	}
}

// move continues the watch on the leader, after the last revision that it has passed. The receiver does not notice,
// so a cache of a large bucket is not rebuilt.
func (w *watch) move(ctx context.Context) (<-chan struct{}, error) {
	w.mu.Lock()
	ready := w.ready
	w.mu.Unlock()
	if !ready {
		return nil, errors.New("natskv: the watch has not sent its initial entries")
	}
	cfg := w.config
	if passed := w.ahead.position(); passed > 0 {
		cfg.DeliverPolicy, cfg.OptStartSeq = jetstream.DeliverByStartSequencePolicy, passed+1
	}
	return w.subscribe(ctx, cfg, func(*jetstream.ConsumerInfo) error {
		if !w.s.seen.seen().Created.Equal(w.created) {
			return errReplaced
		}
		w.movedAt = w.ahead.position()
		w.consumer = 0
		w.quiet = 0
		w.stalled = ""
		return nil
	})
}
