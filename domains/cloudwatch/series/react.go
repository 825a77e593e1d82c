package series

import (
	"context"
	"errors"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/reconciler"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
)

// failurePause is the time between two attempts of a reaction that fails.
const failurePause = time.Second

// reaction is work that follows messages on a subject, and costs nothing while there are none.
type reaction struct {
	subject string
	// ignore is the content of messages that need no reaction.
	ignore string
	// delay returns how long to wait for further messages.
	delay func() time.Duration
	// repeats are the pauses before further runs after the last message.
	repeats []time.Duration
	run     func(context.Context) error
}

// react runs a reaction at the start and after messages, until ctx ends.
func (s *Store) react(ctx context.Context, r reaction) error {
	wake, woken := reconciler.NewWake()
	stop, err := s.streams.Listen(r.subject, func(data []byte) {
		if string(data) != r.ignore {
			wake()
		}
	})
	if err != nil {
		return err
	}
	defer stop()
	var repeats []time.Duration
	for failing := false; ; {
		attempt, cancel := context.WithTimeout(ctx, time.Minute)
		err := r.run(attempt)
		cancel()
		if err != nil && !failing && ctx.Err() == nil && !errors.Is(err, ErrNotEnabled) {
			s.logger.Warn("cannot update metrics; retrying", "subject", r.subject, "error", err)
		}
		failing = err != nil
		var again <-chan time.Time
		if failing {
			again = time.After(failurePause)
		} else if len(repeats) > 0 {
			again = time.After(repeats[0])
			repeats = repeats[1:]
		}
		select {
		case <-again:
		case <-woken:
			repeats = r.repeats
			_ = retry.Sleep(ctx, r.delay())
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
}

// follow keeps the head current, so that reads are quick and the leader sees what it must fold.
func (s *Store) follow(ctx context.Context) error {
	return s.react(ctx, reaction{
		subject: appendedSubject,
		ignore:  s.writer,
		delay:   func() time.Duration { return followPause },
		run:     s.catchUp,
	})
}
