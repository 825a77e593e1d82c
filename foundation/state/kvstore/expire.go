package kvstore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// expiryStep is the longest period whose events one call drops. The server deletes them in its metadata loop, so a
// backlog of days would delay every change of a stream or a consumer.
const expiryStep = 2 * time.Hour

// ExpireEventStream drops the events of a stream that are older than age, if due says so for the time of the oldest.
// A backlog takes several calls. It is not an error if the stream does not exist.
//
// Each replica applies an age limit by its own clock, even while its server starts, so one wrong clock would empty its
// replica. The stream denies purges, however. So it has the limit only for a moment, in which all replicas apply it. A
// limit from the stream's creation or from an interrupted call is removed in any case.
func ExpireEventStream(
	ctx context.Context, js jetstream.JetStream, name string, age time.Duration, due func(oldest time.Time) bool,
) error {
	stream, err := FindStream(ctx, js, name)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("inspect stream %s: %w", name, err)
	}
	info := stream.CachedInfo()
	var expireErr error
	if info.Config.MaxAge == 0 {
		if info.State.Msgs == 0 || !due(info.State.FirstTime) {
			return nil
		}
		limit := max(age, time.Since(info.State.FirstTime)-expiryStep)
		expireErr = setMaxAge(ctx, js, name, limit) // after an error, the limit may still have been set
	}
	return errors.Join(expireErr, setMaxAge(context.WithoutCancel(ctx), js, name, 0))
}

func setMaxAge(ctx context.Context, js jetstream.JetStream, name string, age time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, createTimeout)
	defer cancel()
	stream, err := FindStream(ctx, js, name)
	if err == nil {
		cfg := stream.CachedInfo().Config
		cfg.MaxAge = age
		_, err = js.UpdateStream(ctx, cfg)
	}
	if err != nil {
		return fmt.Errorf("set the age limit of stream %s to %s: %w", name, age, err)
	}
	return nil
}
