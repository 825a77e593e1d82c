package messaging

import (
	"context"
	"fmt"

	"github.com/nats-io/nats.go"
	"golang.org/x/sync/errgroup"
)

// parallelBacklog is how many questions may wait for AnswerParallel; further ones are dropped.
const parallelBacklog = 1024

// AnswerParallel is Answer for questions that may take long: it works on up to limit of them at once.
func (c *Conn) AnswerParallel(ctx context.Context, subject string, limit int,
	answer func(ctx context.Context, question []byte) ([]byte, error)) error {
	var calls errgroup.Group
	calls.SetLimit(limit)
	defer func() { _ = calls.Wait() }()
	questions := make(chan *nats.Msg, parallelBacklog)
	sub, err := c.nc.ChanSubscribe(subject, questions)
	if err != nil {
		return fmt.Errorf("messaging: respond to %s: %w", subject, err)
	}
	defer func() { _ = sub.Unsubscribe() }() // fails only when the connection is gone
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-c.closed:
			return fmt.Errorf("messaging: respond to %s: %w", subject, nats.ErrConnectionClosed)
		case question := <-questions:
			calls.Go(func() error {
				body, err := answer(ctx, question.Data)
				if err == nil && body != nil {
					err = question.Respond(body)
				}
				if err != nil {
					c.log.Warn("cannot respond to request", "subject", subject, "error", err)
				}
				return nil
			})
		}
	}
}
