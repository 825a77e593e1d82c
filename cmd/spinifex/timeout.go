package main

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// runWithin gives a command's work a time limit. An error after the limit states it, and the advice if there is any.
// A context's cause is not enough for that, because many calls return only "context deadline exceeded".
func runWithin(ctx context.Context, limit time.Duration, advice string, work func(context.Context) error) error {
	expired := fmt.Errorf("timed out after %v", limit)
	if advice != "" {
		expired = fmt.Errorf("%w; %s", expired, advice)
	}
	deadline := time.Now().Add(limit)
	ctx, cancel := context.WithDeadlineCause(ctx, deadline, expired)
	defer cancel()
	err := work(ctx)
	// A connection with the same deadline can fail just before the context ends, so the clock decides.
	if err == nil || errors.Is(err, expired) || time.Now().Before(deadline) {
		return err
	}
	return fmt.Errorf("%w (%w)", expired, err)
}
