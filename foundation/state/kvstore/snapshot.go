package kvstore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
)

const (
	// snapshotChunk is how much of a snapshot one message carries, in bytes.
	snapshotChunk = 256 << 10
	// snapshotPause bounds the time between two messages of a snapshot.
	snapshotPause = 30 * time.Second
	// listTries is how often the streams are asked for.
	listTries = 5
	// apiPrefix begins the subjects of JetStream's API.
	apiPrefix = "$JS.API."
)

// StreamSnapshot is the metadata of a stream snapshot. [RestoreStream] needs it along with the content.
type StreamSnapshot struct {
	Stream string `json:"stream"`
	// Config and State are the stream's configuration and state as reported by the server.
	Config json.RawMessage `json:"config"`
	State  json.RawMessage `json:"state"`
}

// apiFault is the error in an answer of JetStream's API.
type apiFault struct {
	Error *jetstream.APIError `json:"error"`
}

// SnapshotStream returns the metadata of a stream and its content in chunks. The content is in the server's own format
// and includes all sequences and times, but no consumers. It is not from one moment: a key that is overwritten
// meanwhile is missing, so package backup appends the later messages. The caller must iterate over the content exactly
// once. An error ends the iteration and invalidates the chunks before it.
func SnapshotStream(ctx context.Context, js jetstream.JetStream, stream string) (*StreamSnapshot, iter.Seq2[[]byte, error], error) {
	conn := js.Conn()
	inbox := conn.NewInbox()
	chunks, err := conn.SubscribeSync(inbox)
	if err != nil {
		return nil, nil, fmt.Errorf("snapshot of stream %s: %w", stream, err)
	}
	release, err := holdLog(conn, stream)
	if err != nil {
		return nil, nil, fmt.Errorf("snapshot of stream %s: %w", stream, errors.Join(err, chunks.Unsubscribe()))
	}
	snapshot := &StreamSnapshot{Stream: stream}
	answer, err := call(ctx, conn, apiPrefix+"STREAM.SNAPSHOT."+stream, map[string]any{
		"deliver_subject": inbox, "no_consumers": true, "jsck": true, "chunk_size": snapshotChunk,
	})
	if err == nil {
		err = json.Unmarshal(answer, snapshot)
	}
	if err != nil {
		release()
		return nil, nil, fmt.Errorf("snapshot of stream %s: %w", stream, errors.Join(err, chunks.Unsubscribe()))
	}
	return snapshot, func(yield func([]byte, error) bool) {
		defer release()
		defer func() { _ = chunks.Unsubscribe() }() // fails only when the connection is gone
		for {
			data, err := nextChunk(ctx, chunks)
			if err != nil {
				yield(nil, fmt.Errorf("snapshot of stream %s: %w", stream, err))
				return
			}
			if data == nil || !yield(data, nil) {
				return
			}
		}
	}, nil
}

// nextChunk returns the next piece of a snapshot, nil at its end.
func nextChunk(ctx context.Context, chunks *nats.Subscription) ([]byte, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, snapshotPause, fmt.Errorf("no data received for %v", snapshotPause))
	defer cancel()
	m, err := chunks.NextMsgWithContext(ctx)
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case err != nil:
		return nil, err
	case len(m.Data) > 0 && m.Reply != "":
		return m.Data, m.Respond(nil) // asks for more
	case len(m.Data) > 0:
		return m.Data, nil
	}
	if status := m.Header.Get("Status"); status != "" && status != "204" {
		return nil, fmt.Errorf("the server aborted: %s %s", status, m.Header.Get("Description"))
	}
	return nil, nil
}

// call asks JetStream's API.
func call(ctx context.Context, conn *nats.Conn, subject string, request any) ([]byte, error) {
	body, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, snapshotPause, fmt.Errorf("no response within %v", snapshotPause))
	defer cancel()
	m, err := conn.RequestWithContext(ctx, subject, body)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		return nil, err
	}
	return m.Data, faultOf(m.Data)
}

func faultOf(answer []byte) error {
	var fault apiFault
	if len(answer) == 0 {
		return nil
	}
	if err := json.Unmarshal(answer, &fault); err != nil {
		return err
	}
	if fault.Error != nil {
		return fault.Error
	}
	return nil
}

// StreamNames lists all streams, both buckets and event streams. It retries on timeout, because JetStream never
// responds to a request that arrives while it has no leader.
func StreamNames(ctx context.Context, js jetstream.JetStream) ([]string, error) {
	var err error
	for range listTries {
		var names []string
		if names, err = streamNames(ctx, js); err == nil || ctx.Err() != nil {
			return names, err
		}
	}
	return nil, err
}

func streamNames(ctx context.Context, js jetstream.JetStream) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	lister := js.StreamNames(ctx)
	var names []string
	for name := range lister.Name() {
		names = append(names, name)
	}
	if err := lister.Err(); err != nil {
		return nil, fmt.Errorf("list streams: %w", err)
	}
	return names, nil
}

// BucketStream returns the name of the stream that holds a bucket.
func BucketStream(bucket string) string { return natskv.StreamName(bucket) }

// StreamBucket returns the bucket that a stream holds, or false if the stream is not a bucket.
func StreamBucket(stream string) (string, bool) { return natskv.BucketName(stream) }

// Exists reports whether a bucket exists. Unlike opening it, Exists never creates the bucket.
func Exists(ctx context.Context, js jetstream.JetStream, bucket string) (bool, error) {
	_, err := FindStream(ctx, js, natskv.StreamName(bucket))
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return false, nil
	}
	return err == nil, err
}
