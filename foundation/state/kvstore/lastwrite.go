package kvstore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
)

// LastWrite returns the most recently written key in a bucket, with its value and the server's time of the write. It
// ignores deleted keys. It creates and changes nothing, accepts a bucket of any configuration, and treats a missing
// bucket as empty.
func LastWrite(ctx context.Context, js jetstream.JetStream, bucket string) (key string, value []byte, at time.Time, found bool, err error) {
	if err := natskv.CheckBucket(bucket); err != nil {
		return "", nil, time.Time{}, false, err
	}
	last, err := lastHeld(ctx, js, bucket)
	if err != nil {
		return "", nil, time.Time{}, false, fmt.Errorf("last write of %s: %w", bucket, err)
	}
	if last == nil {
		return "", nil, time.Time{}, false, nil
	}
	return strings.TrimPrefix(last.Subject, "$KV."+bucket+"."), last.Data, last.Time, true, nil
}

// Activity describes the last write to a bucket.
type Activity struct {
	// Idle is the time since the last write by the server's clock, even if that key has since expired.
	Idle time.Duration
	// Released is true when that write deleted a key.
	Released bool
}

// LastActivity describes the last write to a bucket. found is false if the bucket was never written to or does not
// exist. It creates and changes nothing, and accepts a bucket of any configuration.
func LastActivity(ctx context.Context, js jetstream.JetStream, bucket string) (a Activity, found bool, err error) {
	if err := natskv.CheckBucket(bucket); err != nil {
		return a, false, err
	}
	stream, err := FindStream(ctx, js, natskv.StreamName(bucket))
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return a, false, nil
	}
	if err != nil {
		return a, false, fmt.Errorf("last activity of %s: %w", bucket, err)
	}
	info := stream.CachedInfo()
	if info.State.LastSeq == 0 || info.State.LastTime.Unix() <= 0 {
		return a, false, nil
	}
	a.Idle = max(0, info.TimeStamp.Sub(info.State.LastTime))
	m, err := stream.GetMsg(ctx, info.State.LastSeq)
	if err != nil && !errors.Is(err, jetstream.ErrMsgNotFound) {
		return a, false, fmt.Errorf("last activity of %s: %w", bucket, err)
	}
	a.Released = err == nil && natskv.IsMarker(m.Header)
	return a, true, nil
}

// lastHeld returns the newest message of a bucket that is no delete marker, nil when there is none.
func lastHeld(ctx context.Context, js jetstream.JetStream, bucket string) (*jetstream.RawStreamMsg, error) {
	stream, err := FindStream(ctx, js, natskv.StreamName(bucket))
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	info, err := natskv.Subjects(ctx, js, natskv.StreamName(bucket), keySubject(bucket, ">"))
	if err != nil {
		return nil, err
	}
	// A live key is usually the newest message of all; only behind a marker are all looked at.
	if m, err := stream.GetMsg(ctx, info.State.LastSeq); err == nil && !natskv.IsMarker(m.Header) {
		return m, nil
	}
	var last *jetstream.RawStreamMsg
	for subject := range info.State.Subjects {
		m, err := stream.GetLastMsgForSubject(ctx, subject)
		switch {
		case errors.Is(err, jetstream.ErrMsgNotFound):
			continue // deleted by its age meanwhile
		case err != nil:
			return nil, err
		}
		if !natskv.IsMarker(m.Header) && (last == nil || m.Sequence > last.Sequence) {
			last = m
		}
	}
	return last, nil
}
