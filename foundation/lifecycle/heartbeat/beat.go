package heartbeat

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"
)

const (
	// gap is the least time between two beats, so that a burst of news is one beat.
	gap = 50 * time.Millisecond
	// writeTimeout bounds one write.
	writeTimeout = 2 * time.Second
	// worrying is how long none may succeed before that is worth a warning: another leader of the store takes less.
	worrying = 10 * time.Second
)

// Store keeps the records; a *kvstore.Bucket is one.
type Store interface {
	Put(ctx context.Context, key string, value []byte) (rev uint64, err error)
	Delete(ctx context.Context, key string) error
}

// Options of Beat.
type Options struct {
	// Store and Key say where the record is. Required.
	Store Store
	Key   string
	// Every is the time between two beats. Required.
	Every time.Duration
	// Say returns the record; nil while there is nothing to say. Required.
	Say func() ([]byte, error)
	// News asks for a beat at once; nil never does.
	News <-chan struct{}
	// Log is told when the record can no longer be written, and when it can again; nil discards.
	Log *slog.Logger
}

// Beat writes the record until ctx ends, deletes it, since nobody need wait for a process that has stopped,
// and returns the cause of ctx.
func Beat(ctx context.Context, opts Options) error {
	if opts.Store == nil || opts.Key == "" || opts.Every <= 0 || opts.Say == nil {
		return errors.New("heartbeat: Store, Key, Every and Say are required")
	}
	if opts.Log == nil {
		opts.Log = slog.New(slog.DiscardHandler)
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), writeTimeout)
		defer cancel()
		if err := opts.Store.Delete(ctx, opts.Key); err != nil {
			opts.Log.Debug("cannot delete heartbeat", "key", opts.Key, "error", err)
		}
	}()
	written, told := time.Now(), false
	for {
		start := time.Now()
		err := opts.write(ctx)
		if err == nil {
			written = start
		}
		switch {
		case err != nil && ctx.Err() == nil && !told && time.Since(written) >= worrying:
			told = true
			opts.Log.Warn("cannot write heartbeat", "key", opts.Key, "error", err)
		case err == nil && told:
			told = false
			opts.Log.Info("heartbeat writes recovered", "key", opts.Key)
		}
		if !opts.wait(ctx, start) {
			return context.Cause(ctx)
		}
	}
}

func (o *Options) write(ctx context.Context) error {
	value, err := o.Say()
	if err != nil || value == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	if _, err := o.Store.Put(ctx, o.Key, value); err != nil {
		return fmt.Errorf("put %s: %w", o.Key, err)
	}
	return nil
}

// wait waits until the next beat is due and reports whether ctx is alive.
func (o *Options) wait(ctx context.Context, last time.Time) bool {
	pause := time.NewTimer(time.Until(last.Add(gap)))
	defer pause.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-pause.C:
	}
	due := time.NewTimer(time.Until(last.Add(o.Every)))
	defer due.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-due.C:
	case <-o.News:
	}
	return true
}
