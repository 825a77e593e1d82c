package natskv

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nuid"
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

// errNotReady ends a watch whose leader changes before it has sent the initial entries.
var errNotReady = errors.New("natskv: the leader changed while the watch was starting")

// subscribe gives the watch a new consumer. The caller holds w.mu, so messages wait until it has seen the response.
func (w *watch) subscribe(ctx context.Context) (*jetstream.ConsumerInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for {
		if w.s.conn.ConnectedClusterName() != "" {
			// This waits for a leader, and fails if the stream is missing.
			if err := w.s.Verify(ctx); err != nil {
				return nil, err
			}
		}
		w.term = w.s.elections.term()
		var info *jetstream.ConsumerInfo
		err := w.s.elections.Request(ctx, func(ctx context.Context) (err error) {
			info, err = w.createConsumer(ctx)
			return err
		})
		if !errors.Is(err, ErrLeaderChanged) {
			return info, err
		}
	}
}

// createConsumer subscribes first, so that nothing is pushed to nobody. The server deletes the previous consumer once
// its subscription has ended.
func (w *watch) createConsumer(ctx context.Context) (*jetstream.ConsumerInfo, error) {
	if w.sub != nil {
		_ = w.sub.Unsubscribe()
	}
	w.config.DeliverSubject = w.s.conn.NewInbox() + deliveries
	sub, err := w.s.conn.Subscribe(w.config.DeliverSubject, w.take)
	if err != nil {
		return nil, err
	}
	w.sub = sub
	if w.config.FlowControl {
		if err := sub.SetPendingLimits(-1, -1); err != nil {
			return nil, err
		}
	}
	return CreateWatchConsumer(ctx, w.s.js, StreamName(w.s.bucket), w.config)
}

// move continues the watch on the stream's new leader, after the last revision that it has passed. The receiver does
// not notice, so a cache of a large bucket is not rebuilt.
func (w *watch) move(ctx context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.over:
		return errEnded
	case !w.ready:
		return errNotReady
	case w.s.conn.Status() != nats.CONNECTED:
		return nats.ErrDisconnected
	}
	if w.movedAt = w.ahead.position(); w.movedAt > 0 {
		w.config.DeliverPolicy = jetstream.DeliverByStartSequencePolicy
		w.config.OptStartSeq = w.movedAt + 1
	}
	w.consumer = 0
	w.quiet = 0
	w.stalled = ""
	_, err := w.subscribe(ctx)
	if err == nil && !w.s.seen.seen().Created.Equal(w.created) {
		err = errReplaced
	}
	w.over = err != nil
	return err
}
