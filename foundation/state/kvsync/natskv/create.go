package natskv

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

const (
	// BarrierKey is a reserved key for writes that only test or order the stream.
	BarrierKey = "_barrier"

	// createTimeout includes the first election of the stream.
	createTimeout    = 15 * time.Second
	awaitStreamProbe = 2 * time.Second
	awaitStreamPoll  = 5 * time.Millisecond
)

// Create calls [Opener.Create] with the default options.
func Create(ctx context.Context, js jetstream.JetStream, bucket string, replicas int) (*Store, error) {
	return Opener{}.Create(ctx, js, bucket, replicas)
}

// Create opens a bucket, and creates it first if it does not exist. Any number of processes may call it at the same
// time. Use 1 replica on a single server, and 3 or 5 in a cluster. An existing bucket is not changed.
//
// A new bucket starts above all revisions of an earlier one, so generations keep growing if a bucket is lost. The error
// matches [ErrServerTooOld] for an unsupported server, and kvsync.ErrUnavailable if a later call may succeed.
func (o Opener) Create(ctx context.Context, js jetstream.JetStream, bucket string, replicas int) (*Store, error) {
	if replicas < 1 {
		return nil, fmt.Errorf("create %s: %d replicas: use 1 on a single server, or 3 or 5", bucket, replicas)
	}
	if err := CheckServer(js.Conn()); err != nil {
		return nil, fmt.Errorf("create %s: %w", bucket, err)
	}
	if err := CheckBucket(bucket); err != nil {
		return nil, err
	}
	if err := ensureStream(ctx, js, bucket, replicas); err != nil {
		return nil, createError(bucket, err)
	}
	s, err := o.open(ctx, js, bucket)
	if err != nil {
		return nil, err
	}
	if have := s.stream.CachedInfo().Config.Replicas; have < replicas {
		o.logger().Warn("bucket has fewer replicas than requested", "bucket", bucket, "have", have, "want", replicas)
	}
	return s, nil
}

// ensureStream returns when the bucket's stream exists, has a leader and is reachable.
func ensureStream(ctx context.Context, js jetstream.JetStream, bucket string, replicas int) error {
	find := func(ctx context.Context) (jetstream.Stream, error) { return js.Stream(ctx, StreamName(bucket)) }
	_, err := Ask(ctx, find)
	ctx, cancel := context.WithTimeout(ctx, createTimeout)
	defer cancel()
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		_, err = js.CreateStream(ctx, NewStreamConfig(bucket, replicas))
	}
	if err != nil && !errors.Is(err, jetstream.ErrStreamNameAlreadyInUse) {
		return err
	}
	// This is also needed for a stream that was found, because another process may have just created it.
	return AwaitStream(ctx, js, bucket)
}

// createError reports a failure as unavailable, unless the server has rejected the configuration.
func createError(bucket string, err error) error {
	kind := kvsync.ErrUnavailable
	if api, ok := errors.AsType[*jetstream.APIError](err); ok {
		switch api.ErrorCode {
		case codeInvalidConfig, codeSubjectsOverlap, codeReplicasNotSupported:
			kind = nil
		}
	}
	return &Error{Op: "create", Bucket: bucket, Kind: kind, Err: err}
}

// NewStreamConfig returns [StreamConfig] with the first sequence for a stream that is created now: the time in
// microseconds. No stream takes a million writes a second, so that is above every revision of an earlier one, unless
// the clock is behind by more than that stream's age.
func NewStreamConfig(bucket string, replicas int) jetstream.StreamConfig {
	config := StreamConfig(bucket, replicas)
	config.FirstSeq = uint64(time.Now().UnixMicro())
	return config
}

// AwaitStream waits until writes reach the stream of a new bucket. In a cluster, the connected server learns about the
// stream shortly after its creation.
func AwaitStream(ctx context.Context, js jetstream.JetStream, bucket string) error {
	for {
		// The stream rejects this write, because no key of a new bucket is at revision 1.
		probe, cancel := context.WithTimeout(ctx, awaitStreamProbe)
		_, err := js.Publish(probe, subjectPrefix+bucket+"."+BarrierKey, nil,
			jetstream.WithExpectLastSequencePerSubject(1), jetstream.WithRetryAttempts(0))
		cancel()
		if !errors.Is(err, jetstream.ErrNoStreamResponse) { // even a timeout shows that the server knows the stream
			return nil
		}
		select {
		case <-time.After(awaitStreamPoll):
		case <-ctx.Done():
			return cause(ctx)
		}
	}
}
