package kvstore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
)

// MinServerVersion is the oldest supported NATS server.
const MinServerVersion = natskv.MinServerVersion

// lookTimeout bounds one query about the bucket.
const lookTimeout = 3 * time.Second

// connect opens the bucket. It creates a missing one, repairs its configuration, and tries to add missing replicas.
func (b *Bucket) connect(ctx context.Context) (*opened, error) {
	if err := natskv.CheckBucket(b.name); err != nil {
		return nil, err
	}
	conn := b.js.Conn()
	if status := conn.Status(); status != nats.CONNECTED {
		return nil, unavailable(b.name, fmt.Errorf("connection %s", status))
	}
	if err := natskv.CheckServer(conn); err != nil {
		return nil, err
	}
	_, err := b.handle(ctx)
	if errors.Is(err, jetstream.ErrBucketNotFound) && !b.set.noCreate {
		if err = b.checkNew(ctx); err == nil {
			err = b.create(ctx)
		}
	}
	if err != nil {
		return nil, b.openError(err)
	}
	if err := b.fit(ctx); err != nil {
		return nil, b.openError(err)
	}
	store, err := b.opener().Open(ctx, b.js, b.name)
	if err != nil {
		return nil, b.openError(err)
	}
	// A handle keeps the configuration that it was opened with, including direct reads, so open it after the repair.
	kv, err := b.handle(ctx)
	if err != nil {
		return nil, b.openError(err)
	}
	if b.sync {
		if err := b.ensureVersion(ctx, store); err != nil {
			return nil, err
		}
	}
	return &opened{store: store, kv: kv}, nil
}

// checkNew refuses to create the sync bucket in a store that has had one: a process may still believe that it holds a
// lock there, and remember higher generations. Fences prove that it existed, because only lock holders write them.
func (b *Bucket) checkNew(ctx context.Context) error {
	if !b.sync {
		return nil
	}
	fence, err := HighestFence(ctx, b.js)
	if err != nil || fence == 0 {
		return err
	}
	if _, err := b.handle(ctx); !errors.Is(err, jetstream.ErrBucketNotFound) {
		return err // another process has just created it
	}
	return &marked{fmt.Errorf("%s is lost, and records are fenced at its generation %d: see spinifex locks rebuild", b.name, fence), kvsync.ErrStoreRegressed}
}

// handle opens the bucket with the standard KV client.
func (b *Bucket) handle(ctx context.Context) (jetstream.KeyValue, error) {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	return natskv.Ask(ctx, func(ctx context.Context) (jetstream.KeyValue, error) { return b.js.KeyValue(ctx, b.name) })
}

// FindStream looks up a stream. It repeats the request, because one that arrives during an election gets no response.
// Without a quorum it returns the server's error after 3 s, so a shorter context hides that cause.
func FindStream(ctx context.Context, js jetstream.StreamManager, name string) (jetstream.Stream, error) {
	return natskv.Ask(ctx, func(ctx context.Context) (jetstream.Stream, error) { return js.Stream(ctx, name) })
}

// stored returns the bucket's stored configuration.
func (b *Bucket) stored(ctx context.Context) (jetstream.StreamConfig, error) {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	stream, err := FindStream(ctx, b.js, natskv.StreamName(b.name))
	if err != nil {
		return jetstream.StreamConfig{}, err
	}
	return stream.CachedInfo().Config, nil
}

// fit repairs the stored configuration and adds missing replicas.
func (b *Bucket) fit(ctx context.Context) error {
	cfg, err := b.stored(ctx)
	if err != nil {
		return err
	}
	repaired, err := b.repair(ctx, cfg)
	if err != nil {
		return err
	}
	if _, err := raise(ctx, b.js, repaired, b.set.size); err != nil {
		// A cluster that is still forming cannot place them yet. The existing replicas work.
		b.set.log.Warn("cannot increase replicas", "bucket", b.name,
			"have", repaired.Replicas, "want", b.set.size.Replicas(), "error", err)
	}
	return nil
}

// opener returns options with which only the bucket of locks logs what weakens locks.
func (b *Bucket) opener() natskv.Opener {
	if !b.sync {
		return natskv.Opener{Log: slog.New(slog.DiscardHandler), ConfirmRejections: true}
	}
	return natskv.Opener{Log: b.set.log, SyncAlways: b.set.syncAlways}
}

// openError returns permanent errors unchanged, and marks the others as unavailable.
func (b *Bucket) openError(err error) error {
	permanent := []error{clustersize.ErrUndeclared, ErrUnfit, ErrNewerVersion, natskv.ErrKey}
	for _, p := range permanent {
		if errors.Is(err, p) {
			return err
		}
	}
	switch {
	case errors.Is(err, jetstream.ErrBadBucket):
		return fmt.Errorf("%w: %s: the stream is not a KV bucket", ErrUnfit, b.name)
	case errors.Is(err, kvsync.ErrUnavailable), errors.Is(err, kvsync.ErrStoreRegressed):
		return err
	}
	return unavailable(b.name, err)
}
